/** What a connection may claim, receive and do before and between its logins. */
import assert from "node:assert/strict";
import { optionsFrom, withConfigured } from "../../../tests/support/nats/configured_nats.ts";
import { eventually } from "../../../tests/support/deadline.ts";
import { startEmbedded, withEmbedded, withStillTime } from "../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafOptions, leafPort } from "../../../tests/support/nats/leaves.ts";
import { bytes, closeAll, meshed, routePort, startMember } from "../../../tests/support/nats/mesh.ts";
import { quietConnect, RawNatsClient } from "../../../tests/support/nats/raw_nats_client.ts";
import type { NatsServer } from "./mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../../tests/support/nats/default_limits.ts";

const HERE = { host: "127.0.0.1", port: 0 };
const VIOLATION = "-ERR 'Authorization Violation'\r\n";

/** Connects, logs in as `user` unless that is empty, and sends `lines`. The server's end closes the client. */
async function open(server: NatsServer, user: string, lines = ""): Promise<RawNatsClient> {
  const client = await RawNatsClient.connect(server.address.port);
  await client.ask(quietConnect({ headers: true, ...(user === "" ? {} : { user, pass: "p" }) }) + lines);
  return client;
}

async function openLeaf(server: NatsServer, user: string): Promise<RawNatsClient> {
  const leaf = await RawNatsClient.connect(leafPort(server));
  await leaf.ask(`CONNECT ${JSON.stringify({ user, pass: "p", name: "edge", headers: true })}\r\n`);
  return leaf;
}

function hubFrom(config: string) {
  const options = optionsFrom(config);
  return { ...options, ...hubOptions({ authorization: options.authorization ?? {} }), ...HERE };
}

function subjectsIn(text: string): string[] {
  return [...text.matchAll(/^MSG (\S+)/gm)].map(([, subject]) => subject ?? "");
}

const FORGED_BLOCKS = [
  'NATS/1.0\r\nNats-Request-Info: {"acc":"X"}\r\n\r\n',
  'NATS/1.0\r\nnats-request-info : {"acc":"X"}\r\nA: b\r\n\r\n',
  'NATS/1.0\r\nA: b\nNats-Request-Info: {"acc":"X"}\nC: d\r\n\r\n',
  'NATS/1.0\r\n Nats-Request-Info: {"acc":"X"}\r\n\r\n\r\n',
  'NATS/1.0\r\nNats-Request-Info: {"acc":"X"}\r\n',
  'Nats-Request-Info: {"acc":"X"}\r\n\r\n',
];

Deno.test("only the server says who has sent a request", async () => {
  const config = `accounts {
    S: { users: [{ user: s, password: p }], exports: [{ service: svc }] }
    A: { users: [{ user: a, password: p }], imports: [{ service: { account: S, subject: svc } }] }
  }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const service = await open(server, "s", "SUB svc 1\r\n");
    const senders = [
      [await open(server, "a"), "HPUB", ["A"]],
      [await openLeaf(server, "a"), "HMSG", ["A"]],
      [await open(server, "s"), "HPUB", []],
      [await openLeaf(server, "s"), "HMSG", ["S"]],
    ] as const;
    for (const [sender, verb, expected] of senders) {
      for (const block of FORGED_BLOCKS) {
        await sender.ask(`${verb} svc ${block.length} ${block.length + 1}\r\n${block}x\r\n`);
        const heard = await service.ask("");
        assert.deepEqual([...heard.matchAll(/"acc":"(\w+)"/g)].map(([, name]) => name), expected, heard);
        assert.match(heard, /^HMSG svc 1 \d+ \d+\r\nNATS\/1\.0\r\n([^\r\n]+\r\n)*\r\nx\r\n$/);
      }
    }
  });
});

Deno.test("a service on a leaf node learns the requester's account from its hub", async () => {
  const config = `no_auth_user: s, accounts {
    S: { users: [{ user: s, password: p }], exports: [{ service: svc }] }
    A: { users: [{ user: a, password: p }], imports: [{ service: { account: S, subject: svc } }] }
  }`;
  await withEmbedded(hubFrom(config), async (hub) => {
    await withEmbedded(leafOptions(leafPort(hub)), async (edge) => {
      const [service, requester] = [await open(edge, "", "SUB svc 1\r\n"), await open(hub, "a")];
      const heard = await eventually(async () => {
        await requester.ask("PUB svc reply 0\r\n\r\n");
        return await service.ask("") || undefined;
      }, "the request");
      assert.match(heard, /Nats-Request-Info: \{"acc":"A"/);
    });
  });
});

Deno.test("a leaf node is told of no allow list that its user lacks", async () => {
  const config = "authorization { users: [{ user: edge, password: p, permissions: { subscribe: { deny: secret } } }] }";
  await withEmbedded(hubFrom(config), async (server) => {
    const leaf = await RawNatsClient.connect(leafPort(server));
    const info = await leaf.ask('CONNECT {"user":"edge","pass":"p","name":"edge"}\r\n');
    assert.match(info, /"import":{"deny":\["secret"/);
    assert.doesNotMatch(info, /"allow"/);
  });
});

Deno.test("a restore reaches no client or leaf node to which some data is denied", async () => {
  const config = `authorization { users: [
    { user: admin, password: p }, { user: denied, password: p, permissions: { subscribe: { deny: secret } } }
  ] }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const [admin, client] = [await open(server, "admin", "SUB > 1\r\n"), await open(server, "denied", "SUB > 1\r\n")];
    const leaf = await openLeaf(server, "denied");
    await leaf.ask("LS+ >\r\n");
    const restores = ["$JS.SNAPSHOT.RESTORE.S.x", "_STAN.admin.c.restore.stream", "_STAN.admin.c.restore.messages"];
    const heard = await admin.ask([...restores, "open"].map((subject) => `PUB ${subject} 0\r\n\r\n`).join(""));
    assert.deepEqual(subjectsIn(heard), [...restores, "open"]);
    for (const reader of [client, leaf]) {
      assert.doesNotMatch(await reader.until((text) => text.includes("open")), /restore/i);
    }
  });
});

Deno.test("a leaf node cannot pass its user's deny list by a stored subject, a mapping or a domain", async () => {
  const config = `jetstream { domain: hub }
    mappings { alias: secret }
    authorization { users: [
      { user: admin, password: p }
      { user: edge, password: p, permissions: { publish: { deny: [secret, "$KV.B.secret"] } } }
    ] }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const watcher = await open(server, "admin", "SUB > 1\r\n");
    const leaf = await openLeaf(server, "edge");
    const stored = (to: string, subject: string) => `${to} $JS.ACK.S.c.1.1.1.1.0@${subject}`;
    const outcomes = [
      ["alias", []],
      ["$JS.hub.API.$KV.B.secret", []],
      ["$JS.hub.API.$KV.B.open", ["$KV.B.open"]],
      [stored("feed", "secret"), []],
      [stored("feed", "open"), ["open"]],
      [stored("$JS.hub.API.INFO", "$JS.hub.API.STREAM.DELETE.S"), []],
      [stored("_INBOX.source", "secret"), ["secret"]],
    ] as const;
    for (const [line, expected] of outcomes) {
      await leaf.ask(`LMSG ${line} 0\r\n\r\n`);
      assert.deepEqual(subjectsIn(await watcher.ask("")), expected, line);
    }
  });
});

for (const direction of ["import", "export"]) {
  Deno.test(`a route's ${direction} deny list holds for wildcard subscribers`, async () => {
    const permissions = { [direction]: { deny: ["pay.secret"] } };
    const from = await startMember("from", [], direction === "export" ? { permissions } : {});
    const to = await startMember("to", [routePort(from)], direction === "import" ? { permissions } : {});
    await meshed(from, to);
    const reader = await open(to, "", "SUB pay.* 1\r\n");
    const bus = from.openBus("publisher");
    await eventually(() => bus.isHeard?.(bytes("pay.open")) || undefined, "the interest");
    for (const subject of ["pay.secret", "pay.open"]) bus.publish(bytes(subject), bytes(""));
    assert.deepEqual(subjectsIn(await reader.until((text) => text.includes("pay.open"))), ["pay.open"]);
    await closeAll(from, to);
  });
}

/** Returns the stored subjects that a client of `to` sees of deliveries to `destination`, which enter at `from`. */
async function deliveredAcross(from: NatsServer, to: NatsServer, destination: string): Promise<string[]> {
  const reader = await open(to, "", `SUB ${destination} 1\r\n`);
  const bus = from.openBus("probe");
  await eventually(() => bus.isHeard?.(bytes(destination)) || undefined, "the interest");
  const consumer = await openLeaf(from, "");
  for (const subject of ["pay.secret", "pay.open"]) {
    await consumer.ask(`LMSG ${destination} $JS.ACK.S.c.1.1.1.1.0@${subject} 0\r\n\r\n`);
  }
  return subjectsIn(await reader.until((text) => text.includes("pay.open")));
}

const DESTINATIONS = ["feed", "_INBOX.pull", "$JS.M.mirror", "$JS.S.source"];

for (const direction of ["import", "export"]) {
  Deno.test(`a route's ${direction} deny list holds for the stored subject of a delivery`, async () => {
    const permissions = { [direction]: { deny: ["pay.secret"] } };
    const from = await startMember("from", [], direction === "export" ? { permissions } : {}, hubOptions());
    const to = await startMember("to", [routePort(from)], direction === "import" ? { permissions } : {});
    await meshed(from, to);
    for (const each of DESTINATIONS) assert.deepEqual(await deliveredAcross(from, to, each), ["pay.open"], each);
    await closeAll(from, to);
  });
}

for (const list of ["denyImports", "denyExports"]) {
  Deno.test(`a remote's ${list} holds for the stored subject of a delivery`, async () => {
    const hub = await startEmbedded(hubOptions());
    const { leafNodes } = leafOptions(leafPort(hub), { [list]: ["pay.secret"] });
    const edge = await startEmbedded({ leafNodes: { ...leafNodes, ...hubOptions().leafNodes } });
    await leafed(edge);
    const [from, to] = list === "denyImports" ? [hub, edge] : [edge, hub];
    for (const each of DESTINATIONS) assert.deepEqual(await deliveredAcross(from, to, each), ["pay.open"], each);
    await closeAll(edge, hub);
  });
}

Deno.test("a reply that deny_imports denies reaches the cluster's own subscriptions, and no client or leaf", async () => {
  const hub = await startEmbedded(hubOptions());
  const remote = { denyImports: ["pay.secret"], isHub: true };
  const edge = await startMember("edge", [], {}, leafOptions(leafPort(hub), remote));
  const other = await startMember("other", [routePort(edge)], {}, hubOptions());
  await Promise.all([leafed(edge), meshed(edge, other)]);
  const readers = [await open(other, "", "SUB _INBOX.* 1\r\n"), await openLeaf(other, "")];
  await readers[1]!.ask("LS+ _INBOX.*\r\n");
  let copied = 0;
  other.openBus("mirror").subscribe("_INBOX.*", () => void copied++);
  const probe = hub.openBus("probe");
  await eventually(() => probe.isHeard?.(bytes("_INBOX.get")) || undefined, "the interest");
  readers.push(await open(edge, "", "SUB _INBOX.* 1\r\n"));
  const get = (source: string, text: string) => `PROV reply ${source}\r\nLMSG _INBOX.get 3\r\n${text}\r\n`;
  const delivery = "LMSG _INBOX.pull $JS.ACK.S.c.1.1.1.1.0@pay.secret 3\r\npin\r\n";
  await (await openLeaf(hub, "")).ask(
    get("pay.secret", "pin") + get("a pay.>", "pin") + delivery + get("pay.open", "end"),
  );
  for (const reader of readers) assert.doesNotMatch(await reader.until((text) => text.includes("\nend")), /\npin/);
  await eventually(() => copied === 4 || undefined, "the copies");
  await closeAll(other, edge, hub);
});

Deno.test("a second login keeps only the subscriptions that its user could make", async () => {
  const config = `accounts {
    A: { users: [{ user: guest, password: p }, { user: a, password: p, permissions: { subscribe: open } }] }
    B: { users: [{ user: admin, password: p }, { user: b, password: p, permissions: { subscribe: open } }] }
  }
  no_auth_user: guest`;
  await withConfigured(config, async (server) => {
    for (const [user, publisher, expected] of [["a", "guest", ["open"]], ["b", "admin", []]] as const) {
      const reader = await open(server, "", "SUB > 1\r\nSUB secret 2\r\nSUB open 3\r\n");
      await reader.ask(quietConnect({ user, pass: "p" }));
      await open(server, publisher, "PUB secret 0\r\n\r\nPUB open 0\r\n\r\n");
      assert.deepEqual(subjectsIn(await reader.ask("")), expected, user);
    }
  });
});

Deno.test("a guest without CONNECT has its account's limits and the authentication timeout", async () => {
  const config = `accounts {
    A: { users: [{ user: guest, password: p }], limits: { max_connections: 1, max_payload: 4 } }
    B: { users: [{ user: b, password: p }] }
  }
  no_auth_user: guest`;
  await withStillTime({ ...optionsFrom(config), ...HERE }, async (server, clock) => {
    const connect = () => RawNatsClient.connect(server.address.port);
    const large = await connect();
    await large.send("PUB a 5\r\n12345\r\n");
    assert.match(await large.until((text) => text !== ""), /Maximum Payload Violation/);
    const [silent, first, second] = [await connect(), await connect(), await connect()];
    assert.equal(await first.ask("SUB a 1\r\n"), "+OK\r\n");
    assert.equal(await second.ask("SUB a 1\r\n"), "-ERR 'maximum account active connections exceeded'\r\n");
    const other = await open(server, "b");
    await clock.advance(2_000);
    for (const client of [silent, first]) assert.match(await client.untilClosed(), /Authentication Timeout/);
    assert.equal(await other.ask(""), "");
    assert.equal(other.closed, false);
  });
});

Deno.test("a leaf connection that sends a second INFO before CONNECT is refused", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const leaf = await RawNatsClient.connect(leafPort(server));
    await leaf.send("INFO {}\r\nINFO {}\r\n");
    assert.equal(await leaf.untilClosed(), VIOLATION);
  });
});

Deno.test("a reload leaves a connection its time to log in, and repeats a login that is in flight", async () => {
  const HASH = `$2a$04$${"x".repeat(53)}`;
  const users = (...names: string[]) => ({ users: names.map((user) => ({ user, password: HASH })) });
  const [asked, compared] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
  const compare = () => {
    asked.resolve();
    return compared.promise;
  };
  const server = await startEmbedded({ authorization: users("a", "b") }, { passwords: { compare, close() {} } });
  const [early, late] = [
    await RawNatsClient.connect(server.address.port),
    await RawNatsClient.connect(server.address.port),
  ];
  const removed = early.ask(quietConnect({ user: "a", pass: "p" }));
  await asked.promise;
  server.reload({ ...DEFAULT_NATS_LIMITS, ...HERE, authorization: users("b") });
  compared.resolve(true);
  assert.equal(await removed, VIOLATION);
  assert.equal(await late.ask(quietConnect({ user: "b", pass: "p" })), "");
  assert.equal(late.closed, false);
  await server.close();
});

Deno.test("a reload can close and refuse all clients", async () => {
  await withEmbedded({}, async (server) => {
    const client = await open(server, "");
    server.reload({ ...DEFAULT_NATS_LIMITS, ...HERE, refusesClients: true });
    for (const each of [client, await RawNatsClient.connect(server.address.port)]) {
      assert.equal(await each.untilClosed(), "-ERR 'maximum connections exceeded'\r\n");
    }
  });
});

Deno.test("the server replies to a user info request that others hear, but not on a reserved subject", async () => {
  const config = "accounts { A: { users: [{ user: a, password: p }] } }";
  await withConfigured(config, async (server) => {
    const client = await open(server, "a", "SUB > 1\r\n");
    const ask = (reply: string) => client.ask(`PUB $SYS.REQ.USER.INFO ${reply} 0\r\n\r\n`);
    assert.match(await ask("inbox"), /MSG inbox 1 .*"user":"a","account":"A","account_name":"A"/s);
    assert.deepEqual(subjectsIn(await ask("$JS.API.STREAM.PURGE.S")), ["$SYS.REQ.USER.INFO"]);
  });
});

Deno.test("the system account hears of clients of the global account, whatever they send as a JWT", async () => {
  const config = `accounts { SYS: { users: [{ user: sys, password: p }] } }
    authorization { users: [{ user: a, password: p }] }
    system_account: SYS`;
  await withConfigured(config, async (server) => {
    const system = await open(server, "sys", "SUB $SYS.ACCOUNT.$G.CONNECT 1\r\n");
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect({ user: "a", pass: "p", jwt: "none" }));
    assert.deepEqual(subjectsIn(await system.ask("")), ["$SYS.ACCOUNT.$G.CONNECT"]);
  });
});

Deno.test("a denied ack is denied in the form that names the domain too", async () => {
  const config = `jetstream { domain: hub }
    authorization { users: [
      { user: admin, password: p }
      { user: a, password: p, permissions: { publish: { deny: ["$JS.ACK.S.>", "$JS.ACK.T.c.*.*.*.*.*"] } } }
    ] }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const watcher = await open(server, "admin", "SUB $JS.ACK.> 1\r\n");
    const acks = ["S", "T", "U"].map((stream) => `$JS.ACK.hub._.${stream}.c.1.1.1.1.0.x`);
    for (const [sender, verb] of [[await open(server, "a"), "PUB"], [await openLeaf(server, "a"), "LMSG"]] as const) {
      await sender.ask(acks.map((subject) => `${verb} ${subject} 0\r\n\r\n`).join(""));
      assert.deepEqual(subjectsIn(await watcher.ask("")), acks.slice(2), verb);
    }
  });
});
