import assert from "node:assert/strict";
import { eventually } from "../../../../tests/support/deadline.ts";
import { withEmbedded, withStillTime } from "../../../../tests/support/nats/embedded_nats.ts";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { pipeOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { Failure, type FrameParser } from "../../wire/parser.ts";
import { clientVerbs, Verb } from "../../wire/verbs.ts";
import type { NatsServer } from "../mod.ts";
import { CLIENT_BUFFERS, Session } from "./mod.ts";

const PINGS = { first: 60_000, longestInterval: 60_000, roundTripAge: 0 };

/** A minimal kind of session, which handles only PING. */
class PingedSession extends Session {
  protected readonly isUnauthenticated = false;
  readonly accountName = "";
  pinged = 0;
  reason = "";

  constructor(id: number, connection: Session["connection"], server: NatsServer) {
    super(id, connection, server, { verbs: clientVerbs, limits: server.limits, buffers: CLIENT_BUFFERS, pings: PINGS });
  }

  run(): Promise<void> {
    return this.serve();
  }

  override frame(parser: FrameParser): boolean {
    this.pinged++;
    if (parser.verb === Verb.Ping) this.write(new TextEncoder().encode("PONG\r\n"));
    else this.parseFailed(Failure.UnknownOperation);
    return this.isReady;
  }

  override refuse(): void {}
  protected override left(reason: string): void {
    this.reason = reason;
  }
  override toString(): string {
    return `pinged:${this.id}`;
  }
}

Deno.test("a new kind of session needs only one subclass", async () => {
  await withEmbedded({}, async (server) => {
    const network = new MemoryNetwork().host("10.0.0.1");
    const listener = await network.listen({ host: "10.0.0.1", port: 1 });
    const client = new RawNatsClient(pipeOf(await network.dial(listener.address, { timeout: 1_000 })));
    const session = new PingedSession(1, (await listener.accept())!, server);
    const served = session.run();
    await client.send("PING\r\nPING\r\n");
    await client.until((received) => received === "PONG\r\nPONG\r\n");
    client.take();
    await client.send("SUB a 1\r\n");
    await client.until((received) => received === "-ERR 'Unknown Protocol Operation'\r\n");
    await Promise.all([served, session.ended, client.close()]);
    assert.equal(session.closed, true);
    listener.close();
  });
});

Deno.test("an accepted verb without a handler is an error", async () => {
  await withEmbedded({}, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect());
    const [session] = server.sessions.values();
    session!.frame({ verb: Verb.RouteMessage } as FrameParser);
    await client.until((received) => received === "-ERR 'Unknown Protocol Operation'\r\n");
    await client.close();
  });
});

Deno.test("an oversized message is read to its end, unless it is many times too large", async () => {
  await withStillTime({ maxPayload: 100_000 }, async (server, clock) => {
    const network = new MemoryNetwork().host("10.0.0.1");
    const listener = await network.listen({ host: "10.0.0.1", port: 1 });
    for (const [size, isRead] of [[300_000, true], [1_000_000, false]] as const) {
      const client = new RawNatsClient(pipeOf(await network.dial(listener.address, { timeout: 1_000 })));
      const connection = await listener.accept();
      assert.ok(connection);
      const session = new PingedSession(1, connection, server);
      session.write(new TextEncoder().encode("PONG\r\n"));
      await client.send(`PUB a ${size}\r\n${"x".repeat(size)}\r\n`);
      await session.run();
      await client.until((received) => received !== "");
      await clock.advance(100);
      await session.ended;
      assert.equal(await connection.read(new Uint8Array(1)) === 0, isRead, `${size} bytes`);
    }
    listener.close();
  });
});

for (const isEnded of [true, false]) {
  Deno.test(`input is handled after a failed write until ${isEnded ? "its end" : "a timeout"}`, async () => {
    await withStillTime({}, async (server, clock) => {
      const network = new MemoryNetwork().host("10.0.0.1");
      const listener = await network.listen({ host: "10.0.0.1", port: 1 });
      const client = new RawNatsClient(pipeOf(await network.dial(listener.address, { timeout: 1_000 })));
      const raw = (await listener.accept())!;
      const broken: Connection = {
        ...{ local: raw.local, remote: raw.remote, read: (into) => raw.read(into), close: () => raw.close() },
        write: () => Promise.reject(new NetworkFailed("EPIPE", "broken pipe")),
      };
      const session = new PingedSession(1, broken, server);
      const served = session.run();
      for (let i = 1; i <= 3; i++) {
        await client.send("PING\r\n");
        await eventually(() => session.pinged === i && session.outbox.pending === 0 || undefined, "a discarded PONG");
      }
      assert.equal(session.closed, false);
      await (isEnded ? client.close() : clock.advance(10_000));
      await Promise.all([served, session.ended]);
      assert.equal(session.reason, "Write Error");
      listener.close();
    });
  });
}

Deno.test("slow changes of interest are spread over turns", async () => {
  await withStillTime({}, async (server, clock) => {
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect());
    let now = clock.now(), inThisTurn = 0, most = 0;
    clock.now = () => now;
    server.account("$G")?.watchers.add({
      changed() {
        now++;
        if (inThisTurn === 0) clock.soon(() => inThisTurn = 0);
        most = Math.max(most, ++inThisTurn);
      },
    });
    await client.ask(Array.from({ length: 100 }, (_, i) => `SUB s.${i} ${i}\r\n`).join(""));
    assert.equal(most, 3);
    await client.close();
  });
});
