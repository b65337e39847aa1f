/** Tests of the embedded NATS server that need several clients or more than one probe. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { withConfigured } from "../../support/nats/configured_nats.ts";
import { startEmbedded, withClients, withEmbedded, withStillTime } from "../../support/nats/embedded_nats.ts";
import { StillClock } from "../../support/virtual/still_clock.ts";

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
      ...{ user: "s", account: "S", account_name: "S" },
      permissions: {
        publish: { allow: ["$SYS.REQ.USER.INFO"] },
        subscribe: { allow: ["q.>", "_INBOX.>"] },
        responses: { max: 1, ttl: 120_000_000_000 },
      },
    });
    await client.close();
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

Deno.test("client port: a client that closes its sending side gets the pending output", async () => {
  await withStillTime({}, async (server) => {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    const message = `PUB a 1000000\r\n${"x".repeat(1_000_000)}\r\n`;
    const subscriptions = Array.from({ length: 12 }, (_, id) => `SUB a ${id}\r\n`).join("");
    const input = new Blob([quietConnect(), subscriptions, message, "PING\r\n"]);
    await input.stream().pipeTo(socket.writable, { preventClose: true });
    await socket.closeWrite();
    const output = await new Response(socket.readable).text();
    assert.equal(output.split("MSG a").length - 1, 12);
    assert.ok(output.includes("PONG\r\n"));
  });
});
