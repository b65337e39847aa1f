import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { pipeOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { silentLog } from "../../../ports/log.ts";
import { type NatsServer, startNatsServer } from "../mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";

const MINUTE = 60_000;

interface Fixture {
  readonly clock: VirtualClock;
  readonly server: NatsServer;
  connect(): Promise<RawNatsClient>;
  /** The client's idle time in `/connz`, in seconds. */
  idle(client: RawNatsClient): number;
}

/** Runs a server on an in-memory network with a virtual clock. The server pings every two minutes. */
async function withFixture(test: (fixture: Fixture) => Promise<void>): Promise<void> {
  const clock = new VirtualClock();
  const network = new MemoryNetwork().host("10.0.0.1");
  const ports = { network, clock, random: new SeededRandom(1), log: silentLog };
  const server = await startNatsServer({ ...DEFAULT_NATS_LIMITS, host: "10.0.0.1", port: 4222 }, ports);
  const clients: RawNatsClient[] = [];
  await test({
    clock,
    server,
    async connect() {
      const client = new RawNatsClient(pipeOf(await network.dial(server.address, { timeout: 1 })));
      clients.push(client);
      await clock.settle();
      await client.readInfo();
      await client.send(quietConnect() + "PING\r\n");
      await clock.settle();
      return client;
    },
    idle(client) {
      const query = new URLSearchParams({ cid: String(client.info["client_id"]) });
      const page = JSON.parse(server.monitoring("/connz", query)!.body);
      const { last_activity } = page.connections[0];
      return (Date.parse(page.now) - Date.parse(last_activity)) / 1_000;
    },
  });
  for (const client of clients) await client.close();
  const closing = server.close();
  await clock.advance(2_000);
  await closing;
}

/** Advances the clock while clients reply to pings. Returns the number of pings that this client got. */
async function pingsIn(minutes: number, { clock }: Fixture, client: RawNatsClient): Promise<number> {
  const before = client.pings;
  await clock.advance(minutes * MINUTE);
  return client.pings - before;
}

Deno.test("a client that only replies to pings is pinged at every interval and counts as idle", async () => {
  await withFixture(async (fixture) => {
    const client = await fixture.connect();
    assert.equal(await pingsIn(21, fixture, client), 11);
    assert.equal(fixture.idle(client), 21 * 60);
  });
});

Deno.test("an active client is pinged only once an hour, to measure the round trip", async () => {
  for (const command of ["PUB a 0\r\n\r\n", "SUB a 1\r\n", "UNSUB 1\r\n", "PING\r\n"]) {
    await withFixture(async (fixture) => {
      const client = await fixture.connect();
      let pings = 0;
      for (let minute = 0; minute < 119; minute++) {
        pings += await pingsIn(1, fixture, client);
        await client.send(command);
      }
      assert.equal(pings, 2, command);
      assert.equal(fixture.idle(client), command === "PING\r\n" ? 119 * 60 : 0, command);
    });
  }
});

Deno.test("a client that only receives messages is not idle, but is still pinged", async () => {
  await withFixture(async (fixture) => {
    const [client, publisher] = [await fixture.connect(), await fixture.connect()];
    await client.send("SUB a 1\r\n");
    let pings = 0;
    for (let minute = 0; minute < 21; minute++) {
      pings += await pingsIn(1, fixture, client);
      await publisher.send("PUB a 0\r\n\r\n");
      await fixture.clock.settle();
    }
    assert.equal(pings, 11);
    assert.equal(fixture.idle(client), 0);
    await fixture.clock.advance(MINUTE);
    assert.equal(fixture.idle(client), 60);
  });
});
