/** Tests of the embedded NATS server that need several clients or more than one probe. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { eventually } from "../support/deadline.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../support/raw_nats_client.ts";
import type { NatsServer } from "../../src/nats/embedded/mod.ts";
import { withConfigured } from "../support/configured_nats.ts";
import { startEmbedded, withEmbedded, withStillTime } from "../support/embedded_nats.ts";
import { ownMemory } from "../support/own_memory.ts";
import { StepWatch } from "../support/step_watch.ts";
import { StillClock } from "../support/still_clock.ts";
import { writeWhole } from "../support/whole_write.ts";

async function withClients(
  options: Parameters<typeof withEmbedded>[0],
  count: number,
  test: (clients: RawNatsClient[], server: NatsServer) => Promise<void>,
): Promise<void> {
  await withEmbedded(options, async (server) => {
    const clients: RawNatsClient[] = [];
    try {
      for (let i = 0; i < count; i++) clients.push(await RawNatsClient.connect(server.address.port));
      await test(clients, server);
    } finally {
      for (const client of clients) await client.close();
    }
  });
}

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

Deno.test("client port: a new connection gets one INFO line", async () => {
  await withEmbedded({ serverName: "me" }, async (server) => {
    const client = await RawNatsClient.connect(server.address.port, false);
    const line = await client.until((text) => text !== "");
    assert.match(line, /^INFO \{[^\r\n]*\} \r\n$/);
    const info = JSON.parse(line.slice(5));
    assert.match(info.server_id, /^N[A-Z2-7]{55}$/);
    assert.equal(info.server_name, "me");
    assert.match(info.version, /^\d+\.\d+\.\d+$/);
    const { proto, headers, max_payload, client_ip, client_id, port } = info;
    assert.deepEqual([proto, headers, max_payload, client_ip], [1, true, 1_048_576, "127.0.0.1"]);
    assert.equal(port, server.address.port);
    assert.equal(client_id, 1);
    for (const absent of ["auth_required", "tls_required", "nonce", "jetstream", "connect_urls", "ldm"]) {
      assert.equal(absent in info, false, absent);
    }
    await client.close();
  });
});

Deno.test("client port: without echo, own messages go to others only", async () => {
  await withClients({}, 2, async ([a, b]) => {
    await a!.ask(quietConnect({ echo: false }) + "SUB x 1\r\n");
    await b!.ask(quietConnect() + "SUB x 1\r\n");
    assert.equal(await a!.ask("PUB x 1\r\n1\r\n"), "");
    assert.equal(await b!.ask(""), "MSG x 1 1\r\n1\r\n");
  });
});

Deno.test("client port: a topology change is sent after the first PONG, to protocol 1 only", async () => {
  await withClients({ cluster: { name: "c", host: "127.0.0.1", port: 0 } }, 3, async ([early, modern, old], server) => {
    await modern!.ask(quietConnect({ protocol: 1 }));
    await old!.ask(quietConnect({ protocol: 0 }));
    server.peers.setCluster({
      name: "c",
      peerUrls: ["10.0.0.2:4222"],
      peerWebSocketUrls: [],
      peerLeafUrls: [],
      hadPeers: true,
    });
    const told = await modern!.until((text) => text !== "");
    const info = JSON.parse(told.slice("INFO ".length));
    assert.deepEqual(info.connect_urls, [`127.0.0.1:${server.address.port}`, "10.0.0.2:4222"]);
    assert.equal(info.client_id, modern!.info["client_id"]);
    assert.equal(await old!.ask(""), "");
    await early!.send(quietConnect({ protocol: 1 }) + "PING\r\n");
    const response = await early!.until((text) => text.includes("INFO"));
    assert.match(response, /^PONG\r\nINFO \{/);
    server.peers.setCluster({ name: "c", peerUrls: [], peerWebSocketUrls: [], peerLeafUrls: [], hadPeers: true });
    const shrunk = await early!.until((text) => text.split("INFO").length === 3);
    assert.deepEqual(JSON.parse(shrunk.slice(shrunk.lastIndexOf("INFO ") + 5)).connect_urls.length, 1);
  });
});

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

Deno.test("client port: a message published to a pattern reaches the patterns that match it as a text", async () => {
  await withClients({}, 1, async ([client]) => {
    await client!.ask(quietConnect() + "SUB foo.* 1\r\nSUB foo.> 2\r\nSUB foo.bar 3\r\n");
    const response = await client!.ask("PUB foo.* 1\r\nx\r\n");
    assert.deepEqual(response.match(/MSG \S+ \d/g)!.sort(), ["MSG foo.* 1", "MSG foo.* 2"]);
  });
});

Deno.test("client port: a client without header support gets the message without headers", async () => {
  await withClients({}, 2, async ([knows, not]) => {
    await not!.ask(quietConnect() + "SUB a 1\r\n");
    await knows!.ask(quietConnect({ headers: true }) + "SUB a 9\r\n");
    const sent = "HPUB a 12 14\r\nNATS/1.0\r\n\r\nhi\r\nHPUB a rr 12 12\r\nNATS/1.0\r\n\r\n\r\n";
    const full = "HMSG a 9 12 14\r\nNATS/1.0\r\n\r\nhi\r\nHMSG a 9 rr 12 12\r\nNATS/1.0\r\n\r\n\r\n";
    assert.equal(await knows!.ask(sent), full);
    assert.equal(await not!.ask(""), "MSG a 1 2\r\nhi\r\nMSG a 1 rr 0\r\n\r\n");
  });
});

Deno.test("client port: a connection above the limit gets an error", async () => {
  await withClients({ maxConnections: 2 }, 2, async ([first], server) => {
    const third = await RawNatsClient.connect(server.address.port);
    assert.equal(third.info["client_id"], 3);
    assert.equal(await third.untilClosed(), "-ERR 'maximum connections exceeded'\r\n");
    await third.close();
    await first!.close();
    await eventually(() => server.sessions.size === 1 || undefined, "the end of two sessions");
    const fourth = await RawNatsClient.connect(server.address.port);
    assert.equal(await fourth.ask(quietConnect()), "");
    await fourth.close();
  });
});

Deno.test("client port: subscriptions are limited per connection", async () => {
  await withClients({ maxSubscriptions: 3 }, 2, async ([client, other]) => {
    await client!.ask(quietConnect());
    const full = "-ERR 'maximum subscriptions exceeded'\r\n";
    assert.equal(await client!.ask("SUB a 1\r\nSUB b 2\r\nSUB c 3\r\nSUB d 4\r\n"), full);
    assert.equal(await client!.ask("UNSUB 2\r\nSUB d 4\r\n"), "");
    assert.equal(await other!.ask(quietConnect() + "SUB a 1\r\n"), "");
  });
});

Deno.test("client port: subjects of too many tokens are refused where that is limited", async () => {
  await withClients({ maxSubTokens: 2 }, 1, async ([client]) => {
    const text = `-ERR 'Permissions Violation for Subscription to "a.b.c", too many tokens'\r\n`;
    assert.equal(await client!.ask(quietConnect() + "SUB a.b 1\r\nSUB a.b.c 2\r\n"), text);
  });
});

Deno.test("client port: a client that ignores pings is stale; one that sends data is not pinged", async () => {
  await withStillTime({ pingInterval: 1_000, pingMax: 2 }, async (server, clock) => {
    const [silent, busy] = [
      await RawNatsClient.connect(server.address.port),
      await RawNatsClient.connect(server.address.port),
    ];
    silent.repliesToPings = false;
    for (const client of [silent, busy]) await client.ask(quietConnect());
    for (let half = 0; half < 6; half++) {
      assert.equal(silent.closed, false);
      await busy.ask("PUB a 1\r\nx\r\n");
      await clock.advance(500);
    }
    await busy.ask("PUB a 1\r\nx\r\n");
    await clock.advance(500);
    assert.equal(await silent.untilClosed(), "-ERR 'Stale Connection'\r\n");
    assert.equal(await busy.ask(""), "");
    // The first ping measures the round-trip time.
    assert.deepEqual([silent.pings, busy.pings], [2, 1]);
    for (const client of [silent, busy]) await client.close();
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

Deno.test("client port: a lame duck refuses new clients, notifies the others, and closes them gradually", async () => {
  const clock = new StillClock();
  const server = await startEmbedded({
    lameDuckGracePeriod: 50,
    lameDuckDuration: 60_000,
    cluster: { name: "c", host: "127.0.0.1", port: 0 },
  }, { clock });
  const clients: RawNatsClient[] = [];
  for (let i = 0; i < 3; i++) clients.push(await RawNatsClient.connect(server.address.port));
  for (const client of clients) await client.ask(quietConnect({ protocol: 1 }));
  const left = server.lameDuck();
  await assert.rejects(Deno.connect({ hostname: "127.0.0.1", port: server.address.port }));
  for (const client of clients) {
    const info = JSON.parse((await client.until((text) => text !== "")).slice(5));
    assert.equal(info.ldm, true);
    assert.equal("connect_urls" in info, false);
  }
  assert.equal(server.monitoring("/healthz", new URLSearchParams())!.status, 503);
  await clock.advance(60_000);
  const texts = await Promise.all(clients.map((client) => client.untilClosed()));
  assert.ok(texts.every((text) => !text.includes("-ERR")));
  await left;
  for (const client of clients) await client.close();
  await server.close();
});

Deno.test("client port: clients can query their identity and permissions", async () => {
  const permissions = '{ publish: "$SYS.REQ.USER.INFO", subscribe: ["q.>", "_INBOX.>"], allow_responses: true }';
  const config = `accounts { S { users: [{ user: s, password: s, permissions: ${permissions} }] } }`;
  await withConfigured(config, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect({ user: "s", pass: "s" }) + "SUB _INBOX.a 1\r\n");
    const response = await client.ask("PUB $SYS.REQ.USER.INFO _INBOX.a 0\r\n\r\n");
    const { server: asked, data } = JSON.parse(/^MSG _INBOX\.a 1 \d+\r\n(.*)\r\n$/.exec(response)![1]!);
    assert.equal(asked.id, server.serverId);
    assert.deepEqual(data, {
      ...{ user: "s", account: "S" },
      permissions: {
        publish: { allow: ["$SYS.REQ.USER.INFO"], deny: ["_STAN.admin.>"] },
        subscribe: { allow: ["q.>", "_INBOX.>"] },
        responses: { max: 1, ttl: 120_000_000_000 },
      },
    });
    await client.close();
  });
});

Deno.test("client port: closing a connection with 200,000 subscriptions does not block others", async () => {
  await withClients({}, 1, async ([watcher], server) => {
    await watcher!.ask(quietConnect() + "SUB alive 1\r\n");
    const heavy = await RawNatsClient.connect(server.address.port);
    await heavy.ask(quietConnect());
    for (let from = 0; from < 200_000; from += 50_000) {
      let lines = "";
      for (let i = from; i < from + 50_000; i++) lines += `SUB ${i % 2 === 0 ? "one.subject" : `many.${i}`} ${i}\r\n`;
      await heavy.ask(lines);
    }
    assert.equal(page(server, "/subsz")["num_subscriptions"], 200_001);
    const { tree } = server.globalAccount;
    const removed = new StepWatch(() => tree.localCount);
    await heavy.close();
    await eventually(() => tree.localCount === 1 || undefined, "the end of its subscriptions");
    const most = await removed.end();
    assert.ok(most <= 5_000, `${most} were removed in one turn`);
    assert.equal(await watcher!.ask("PUB one.subject 1\r\nx\r\nPUB many.1 1\r\nx\r\n"), "");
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

Deno.test("queue groups: each message goes to one member of each group, whatever the pattern; shares are even", async () => {
  await withClients({}, 3, async ([a, b, publisher]) => {
    await a!.ask(quietConnect() + "SUB work.* q 1\r\n");
    await b!.ask(quietConnect() + "SUB work.> q 1\r\nSUB work.x other 2\r\nSUB work.x 3\r\n");
    await publisher!.ask(quietConnect() + "PUB work.x 1\r\nx\r\n".repeat(1_000));
    const first = (await a!.ask("")).split("MSG work.x 1 ").length - 1;
    const response = await b!.ask("");
    const second = response.split("MSG work.x 1 ").length - 1;
    assert.equal(first + second, 1_000);
    assert.ok(first > 400 && first < 600, `${first} of 1000`);
    assert.equal(response.split("MSG work.x 2 ").length - 1, 1_000);
    assert.equal(response.split("MSG work.x 3 ").length - 1, 1_000);
  });
});

Deno.test("queue groups: a member without echo is skipped for its own messages", async () => {
  await withClients({}, 2, async ([a, b]) => {
    await a!.ask(quietConnect({ echo: false }) + "SUB work q 1\r\n");
    await b!.ask(quietConnect() + "SUB work q 1\r\n");
    await a!.ask("PUB work 1\r\nx\r\n".repeat(100));
    assert.equal((await b!.ask("")).split("MSG").length - 1, 100);
  });
});

Deno.test("a closing server sends nothing to its clients", async () => {
  const server = await startEmbedded();
  const client = await RawNatsClient.connect(server.address.port);
  await client.ask(quietConnect());
  await server.close();
  assert.equal(await client.untilClosed(), "");
  await client.close();
});
