/** The embedded NATS server under heavy and hostile clients: its memory stays bounded, and others are served. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { eventually } from "../../support/deadline.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import { withClients, withEmbedded, withStillTime } from "../../support/nats/embedded_nats.ts";
import { ownMemory } from "../../support/own_memory.ts";
import { StepWatch } from "../../support/step_watch.ts";
import { writeWhole } from "../../support/whole_write.ts";

/** Resolves once the server has registered `count` subscriptions. */
async function subscribed(server: NatsServer, count: number): Promise<void> {
  await eventually(() => page(server, "/subsz")["num_subscriptions"] === count || undefined, `${count} subscriptions`);
}

/** The page as an object. */
function page(server: NatsServer, path: string, query = ""): Record<string, unknown> {
  return JSON.parse(server.monitoring(path, new URLSearchParams(query))!.body);
}

/** Small pseudo-random numbers from a seed, so that a failure can be replayed. */
function* numbersFrom(seed: number): Generator<number, never> {
  let state = seed;
  for (;;) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    yield state;
  }
}

Deno.test("client port: random splits of a large mixed script give the same output", async () => {
  const numbers = numbersFrom(7);
  const next = (bound: number) => numbers.next().value % bound;
  let script = quietConnect({ headers: true, no_responders: true }) + "SUB a.> 1\r\nSUB a.b 2\r\nSUB inbox.* 3\r\n";
  for (let i = 0; i < 6_000; i++) {
    const payload = String.fromCharCode(33 + next(90)).repeat(next(400));
    const kind = next(6);
    if (kind === 0) script += `PUB a.b ${payload.length}\r\n${payload}\r\n`;
    else if (kind === 1) script += `pub\ta.c.${next(50)}  r ${payload.length} \n${payload}\r\n`;
    else if (kind === 2) script += `HPUB a.b 12 ${12 + payload.length}\r\nNATS/1.0\r\n\r\n${payload}\r\n`;
    else if (kind === 3) script += `PUB nobody inbox.${i} 0\r\n\r\n`;
    else if (kind === 4) script += `SUB a.${next(9)} s${i}\r\nUNSUB s${i} ${1 + next(3)}\r\n`;
    else script += `PING\r\n`;
  }
  const bytes = bytesOf(script);
  await withEmbedded({}, async (server) => {
    const whole = await RawNatsClient.connect(server.address.port);
    const expected = await whole.ask(bytes);
    assert.ok(expected.length > 1_000_000, `${expected.length} bytes`);
    await whole.close();
    for (let round = 0; round < 20; round++) {
      const client = await RawNatsClient.connect(server.address.port);
      client.repliesToPings = false;
      for (let at = 0; at < bytes.length;) {
        const end = Math.min(bytes.length, at + 1 + next(round < 10 ? 60_000 : 3_000));
        await client.send(bytes.subarray(at, end));
        at = end;
      }
      await client.send("PING\r\n");
      await client.until((text) => text.length >= expected.length + 6);
      assert.equal(client.received, `${expected}PONG\r\n`, `round ${round}`);
      await client.close();
    }
  });
});

Deno.test("client port: random bytes on many connections harm nobody", async () => {
  const noise = fc.oneof(
    fc.uint8Array({ maxLength: 200 }),
    fc.array(
      fc.constantFrom("PUB ", "SUB a 1\r\n", "HPUB a", " 5\r\n", "\r\n", "x", "CONNECT {", "}", "PING\r\n", "999999 "),
    )
      .map((parts) => bytesOf(parts.join(""))),
  );
  await withClients({}, 1, async ([watcher], server) => {
    await watcher!.ask(quietConnect() + "SUB heart.beat 1\r\n");
    const inputs = fc.sample(noise, { numRuns: 2_000, seed: 42 });
    const before = ownMemory();
    for (let at = 0; at < inputs.length; at += 50) {
      await Promise.all(
        inputs.slice(at, at + 50).map(async (input) => {
          const connection = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
          try {
            await connection.write(input);
          } catch {
            // The server may have closed the connection already.
          }
          connection.close();
        }),
      );
      if (at % 200 === 0) {
        assert.equal(await watcher!.ask("PUB heart.beat 1\r\nx\r\n"), "MSG heart.beat 1 1\r\nx\r\n");
      }
    }
    await eventually(() => page(server, "/varz")["connections"] === 1 || undefined, "the end of the others");
    assert.equal(page(server, "/subsz")["num_subscriptions"], 1);
    const grown = ownMemory() - before;
    assert.ok(grown < 20e6, `memory grew by ${grown} bytes`);
  });
});

Deno.test("client port: a payload that is declared but not sent takes no memory", async () => {
  await withClients({}, 0, async (_, server) => {
    const liars: Deno.Conn[] = [];
    const before = ownMemory();
    for (let i = 0; i < 300; i++) {
      const liar = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
      await liar.write(bytesOf(quietConnect() + "PUB a 1048576\r\nx"));
      liars.push(liar);
    }
    const last = await RawNatsClient.connect(server.address.port);
    await last.ask(quietConnect());
    const grown = ownMemory() - before;
    assert.ok(grown < 20e6, `300 announcements took ${grown} bytes`);
    await last.close();
    for (const liar of liars) liar.close();
  });
});

Deno.test("client port: a consumer that does not read is dropped at max_pending; others lose nothing", async () => {
  await withClients({ maxPending: 1_048_576, maxPayload: 65_536 }, 2, async ([publisher, other], server) => {
    await other!.ask(quietConnect() + "SUB flood 1\r\n");
    const stuck = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    await stuck.write(bytesOf(quietConnect() + "SUB flood 1\r\n"));
    await subscribed(server, 2);
    const message = bytesOf(`PUB flood 65536\r\n${"x".repeat(65_536)}\r\n`);
    await publisher!.ask(quietConnect());
    const count = 400;
    for (let i = 0; i < count; i++) await publisher!.send(message);
    const size = "MSG flood 1 65536\r\n".length + 65_538;
    await other!.until((text) => text.length >= count * size);
    assert.equal((await other!.ask("")).length, count * size);
    assert.equal(await publisher!.ask(""), "");
    assert.equal(page(server, "/varz")["slow_consumers"], 1);
    const closed = page(server, "/connz", "state=closed")["connections"] as { reason: string }[];
    assert.deepEqual(closed.map(({ reason }) => reason), ["Slow Consumer (Pending Bytes)"]);
    // The socket holds messages that are truncated at some point, and no error line.
    const rest = new Uint8Array(65_536);
    let tail = "";
    for (let n: number | null = 1; n !== null;) {
      n = await stuck.read(rest).catch(() => null);
      if (n !== null) tail = new TextDecoder().decode(rest.subarray(Math.max(0, n - 100), n));
    }
    assert.equal(tail.includes("-ERR"), false);
    stuck.close();
  });
});

Deno.test("client port: a client that never reads its replies is dropped at max_pending", async () => {
  for (const question of ["PING\r\n", "SUB a..b 2\r\n", "PUB nobody inbox.with.a.long.name 0\r\n\r\n"]) {
    await withClients({ maxPending: 100_000 }, 0, async (_, server) => {
      const deaf = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
      await deaf.write(bytesOf(quietConnect({ headers: true, no_responders: true }) + "SUB inbox.> 1\r\n"));
      const questions = bytesOf(question.repeat(20_000));
      let highest = 0;
      // The socket buffers take some megabytes before the server has to buffer anything.
      for (let i = 0; i < 400 && page(server, "/varz")["slow_consumers"] === 0; i++) {
        await writeWhole(deaf, questions).catch(() => {});
        for (const session of server.sessions.values()) highest = Math.max(highest, session.outbox.pending);
      }
      assert.equal(page(server, "/varz")["slow_consumers"], 1, question);
      assert.ok(highest <= 100_000, `${highest} bytes pending`);
      deaf.close();
    });
  }
});

Deno.test("client port: a message that disconnects its own publisher reaches the others intact", async () => {
  await withClients({ maxPending: 100_000, maxPayload: 65_536 }, 1, async ([other], server) => {
    // `self` gets each message twice before `other` does, and never reads.
    const self = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    await self.write(bytesOf(quietConnect({ headers: true, no_responders: true }) + "SUB flood 1\r\nSUB flood 2\r\n"));
    await subscribed(server, 2);
    await other!.ask(quietConnect() + "SUB flood 3\r\n");
    const payload = "y".repeat(60_000);
    const message = `PUB flood back 60000\r\n${payload}\r\n`;
    // Its session's queue is not drained: the publisher's bytes arrive in one read, together with its close.
    await writeWhole(self, bytesOf(message)).catch(() => {});
    await writeWhole(self, bytesOf(message)).catch(() => {});
    const whole = `MSG flood 3 back 60000\r\n${payload}\r\n`;
    await other!.until((text) => text.length >= whole.length);
    assert.ok((await other!.ask("")).startsWith(whole));
    self.close();
  });
});

Deno.test("client port: a write that is stuck for too long ends the connection", async () => {
  await withStillTime({ writeDeadline: 300 }, async (server, clock) => {
    const publisher = await RawNatsClient.connect(server.address.port);
    await publisher.ask(quietConnect());
    const stuck = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    await stuck.write(bytesOf(quietConnect() + "SUB flood 1\r\n"));
    await subscribed(server, 1);
    const message = bytesOf(`PUB flood 1000000\r\n${"x".repeat(1_000_000)}\r\n`);
    for (let i = 0; i < 20; i++) void publisher.send(message);
    const [session] = [...server.sessions.values()].slice(-1);
    await eventually(() => session!.outbox.pending > 1e6 || undefined, "more than the sockets take");
    await clock.advance(200);
    assert.equal(server.sessions.size, 2);
    // The sockets may have accepted more data meanwhile, which starts another write.
    await eventually(async () => {
      await clock.advance(200);
      return server.sessions.size === 1 || undefined;
    }, "the end of the connection");
    assert.equal(await publisher.ask(""), "");
    const closed = page(server, "/connz", "state=closed")["connections"] as { reason: string }[];
    assert.deepEqual(closed.map(({ reason }) => reason), ["Slow Consumer (Write Deadline)"]);
    assert.equal(page(server, "/varz")["slow_consumers"], 1);
    stuck.close();
    await publisher.close();
  });
});

Deno.test("client port: closing a connection with 200,000 subscriptions does not block others", async () => {
  await withClients({}, 1, async ([watcher], server) => {
    await watcher!.ask(quietConnect() + "SUB alive 1\r\n");
    const heavy = await RawNatsClient.connect(server.address.port);
    await heavy.ask(quietConnect());
    const { tree } = server.globalAccount;
    const added = new StepWatch(() => tree.localCount);
    for (let from = 0; from < 200_000; from += 50_000) {
      let lines = "";
      for (let i = from; i < from + 50_000; i++) lines += `SUB ${i % 2 === 0 ? "one.subject" : `many.${i}`} ${i}\r\n`;
      await heavy.ask(lines);
    }
    const mostAdded = await added.end();
    assert.ok(mostAdded <= 2_000, `${mostAdded} were added in one turn`);
    assert.equal(page(server, "/subsz")["num_subscriptions"], 200_001);
    const query = "subs=1&offset=150000&limit=3";
    const pieces = [...server.monitoringPieces("/subsz", new URLSearchParams(query))!];
    assert.ok(pieces.filter((piece) => piece === "").length > 500, "the list is searched in steps");
    const { total, subscriptions_list: list } = JSON.parse(pieces.join(""));
    assert.deepEqual([total, list.length, list], [200_001, 3, page(server, "/subsz", query)["subscriptions_list"]]);
    const removed = new StepWatch(() => tree.localCount);
    await heavy.close();
    await eventually(() => tree.localCount === 1 || undefined, "the end of its subscriptions");
    const most = await removed.end();
    assert.ok(most <= 5_000, `${most} were removed in one turn`);
    assert.equal(await watcher!.ask("PUB one.subject 1\r\nx\r\nPUB many.1 1\r\nx\r\n"), "");
  });
});

Deno.test("client port: many connections are sorted in steps", async () => {
  await withClients({}, 300, async (clients, server) => {
    const subscriptions = (count: number) => Array.from({ length: count }, (_, i) => `SUB s ${i}\r\n`).join("");
    await Promise.all(clients.map((client, i) => client.ask(quietConnect() + subscriptions(i % 100))));
    const pieces = [...server.monitoringPieces("/connz", new URLSearchParams("sort=subs&limit=4"))!];
    assert.ok(pieces.includes(""));
    const { total, connections } = JSON.parse(pieces.join(""));
    assert.equal(total, 300);
    assert.deepEqual(connections.map((each: { subscriptions: number }) => each.subscriptions), [99, 99, 99, 98]);
  });
});

Deno.test("client port: a million subjects used once leave nothing behind", async () => {
  await withClients({}, 1, async ([client], server) => {
    await client!.ask(quietConnect() + "SUB once.> 1\r\n");
    let before = 0;
    for (let round = 0; round < 50; round++) {
      let batch = "";
      for (let i = 0; i < 20_000; i++) batch += `PUB once.${round}.${i} 0\r\n\r\n`;
      const response = await client!.ask(batch);
      assert.equal(response.split("MSG once.").length - 1, 20_000);
      if (round === 9) before = ownMemory();
    }
    const grown = ownMemory() - before;
    assert.ok(grown < 5e6, `800,000 subjects left ${grown} bytes`);
    assert.ok((page(server, "/subsz")["num_cache"] as number) <= 4_096);
    assert.equal(page(server, "/varz")["in_msgs"], 1_000_000);
  });
});

Deno.test("client port: with write_timeout retry, a client outlasts the write deadline", async () => {
  await withStillTime({ writeDeadline: 1_000, retriesWrites: true }, async (server, clock) => {
    const stuck = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    await stuck.write(new TextEncoder().encode(`${quietConnect()}SUB flood 1\r\n`));
    await eventually(() => server.globalAccount.tree.localCount === 1 || undefined, "the subscription");
    const [session] = server.sessions.values();
    const publisher = await RawNatsClient.connect(server.address.port);
    await publisher.ask(quietConnect());
    for (let i = 0; i < 20; i++) void publisher.send(`PUB flood 1000000\r\n${"x".repeat(1e6)}\r\n`);
    await eventually(() => session!.outbox.pending > 1e6 || undefined, "more than the sockets take");
    await eventually(async () => {
      await clock.advance(200);
      const since = session!.outbox.writingSince;
      return session!.closed || (since > 0 && clock.now() - since > 3_000) || undefined;
    }, "a write that lasts three deadlines");
    assert.equal(session!.closed, false);
    stuck.close();
    await publisher.close();
  });
});
