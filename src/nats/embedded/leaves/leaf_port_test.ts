/** The leaf port at the level of protocol lines. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { eventually } from "../../../../tests/support/deadline.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafPort } from "../../../../tests/support/nats/leaves.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { rounds } from "../../../../tests/support/series.ts";
import type { AuthorizationOptions, EmbeddedNatsOptions, NatsServer } from "../mod.ts";

const connect = (more: object = {}) => `CONNECT ${JSON.stringify({ name: "edge", headers: true, ...more })}\r\n`;

/** Connects a raw leaf node. Returns it with the lines that it got, except the loop detection subject. */
async function joined(server: NatsServer, more: object = {}): Promise<{ leaf: RawNatsClient; told: string[] }> {
  const leaf = await RawNatsClient.connect(leafPort(server));
  return { leaf, told: linesOf(await leaf.ask(connect(more))) };
}

function linesOf(text: string): string[] {
  return text.split("\r\n").filter((line) => line !== "" && !line.startsWith("LS+ $LDS."));
}

async function client(server: NatsServer, more: object = {}): Promise<RawNatsClient> {
  const one = await RawNatsClient.connect(server.address.port);
  await one.ask(quietConnect({ headers: true, no_responders: true, ...more }));
  return one;
}

async function close(...clients: RawNatsClient[]): Promise<void> {
  await Promise.all(clients.map((one) => one.close()));
}

Deno.test("a leaf node is told plain interest once and queue groups with their weight, but not its own interest", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const one = await client(server);
    await one.ask("SUB foo 1\r\nSUB foo 2\r\nSUB bar q 3\r\n");
    const { leaf, told } = await joined(server);
    const [welcome, ...options] = told;
    assert.match(welcome!, /^INFO \{.*"connect_info":true,"remote_account":"\$G"\}$/);
    assert.deepEqual(options.sort(), ["LS+ bar q 1", "LS+ foo"]);
    await leaf.ask("LS+ foo\r\nLS+ own\r\nLS+ bar q 5\r\n");
    await one.ask("UNSUB 1\r\nSUB bar q 4\r\n");
    assert.deepEqual(linesOf(await leaf.ask("")), ["LS+ bar q 2"]);
    await one.ask("UNSUB 2\r\nUNSUB 3\r\nUNSUB 4\r\n");
    assert.deepEqual(linesOf(await leaf.ask("")), ["LS- foo", "LS+ bar q 1", "LS- bar q"]);
    await close(one, leaf);
  });
});

Deno.test("messages cross with their headers, reply subjects and queue groups", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const [one, { leaf }] = await Promise.all([client(server), joined(server)]);
    await leaf.ask("LS+ down\r\nLS+ down q 1\r\n");
    await one.ask("SUB up 1\r\nSUB up q 2\r\nPUB down 2\r\nhi\r\nHPUB down r 12 14\r\nNATS/1.0\r\n\r\nhi\r\n");
    const headers = "NATS/1.0\r\n\r\nhi\r\n";
    assert.equal(
      (await leaf.ask("")).replaceAll(/LS\+ .*\r\n/g, ""),
      `LMSG down | q 2\r\nhi\r\nHMSG down + r q 12 14\r\n${headers}`,
    );
    await leaf.ask(`LMSG up 2\r\nhi\r\nLMSG up r 2\r\nhi\r\nLMSG up | q 2\r\nhi\r\nHMSG up + r q 12 14\r\n${headers}`);
    const seen = (await one.ask("")).replaceAll(/\r\n(?=[HM])/g, "\r\n\n").split("\n\n").length;
    assert.equal(seen, 6);
    await close(one, leaf);
  });
});

Deno.test("JetStream subjects without a domain do not cross, whatever is subscribed to", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const [one, { leaf }] = await Promise.all([client(server), joined(server)]);
    assert.deepEqual(linesOf(await leaf.ask("LS+ >\r\nLS+ $JS.API.>\r\n")), []);
    await one.ask("SUB $JS.API.INFO 1\r\nSUB $KV.b.k 2\r\nSUB $JS.edge.API.INFO 3\r\nSUB r 4\r\n");
    assert.deepEqual(linesOf(await leaf.ask("LMSG $KV.b.k 0\r\n\r\n")), ["LS+ $JS.edge.API.INFO", "LS+ r"]);
    await one.ask("UNSUB 1\r\nPUB $KV.a 0\r\n\r\nPUB a 0\r\n\r\n");
    assert.deepEqual(linesOf(await leaf.ask("")), ["LMSG a 0"]);
    // A JetStream client learns at once that there is no JetStream.
    assert.match(await one.ask("PUB $JS.API.INFO r 0\r\n\r\n"), /^HMSG r 4 16 16\r\nNATS\/1\.0 503/);
    await close(one, leaf);
  });
});

Deno.test("the permissions of a leaf node's user apply in both directions", async () => {
  const rules = { publish: { allow: ["up.>"], deny: ["up.secret"] }, subscribe: { allow: ["down.*"] } };
  const authorization = { users: [{ user: "u", password: "p", permissions: rules }] };
  await withEmbedded(hubOptions({ authorization }), async (server) => {
    const one = await client(server);
    await one.ask("SUB up.a 1\r\nSUB up.secret 2\r\nSUB > 3\r\nSUB other 4\r\n");
    const { leaf, told } = await joined(server, { user: "u", pass: "p" });
    const info = JSON.parse(told[0]!.slice(5)) as Record<string, unknown>;
    assert.deepEqual([info["export"], info["import"]], [rules.publish, rules.subscribe]);
    assert.deepEqual(told.slice(1).sort(), ["LS+ >", "LS+ up.a"]);
    await leaf.ask("LS+ >\r\nLMSG up.a 0\r\n\r\nLMSG up.secret 0\r\n\r\nLMSG other 0\r\n\r\n");
    assert.equal(
      await one.ask("PUB down.a 0\r\n\r\nPUB up.b 0\r\n\r\n"),
      [
        "MSG up.a 3 0\r\n\r\nMSG up.a 1 0\r\n\r\n",
        "MSG down.a 3 0\r\n\r\nMSG up.b 3 0\r\n\r\n",
      ].join(""),
    );
    assert.equal(await leaf.ask(""), "LMSG down.a 0\r\n\r\n");
    await close(one, leaf);
  });
});

Deno.test("a denied JetStream request is also denied under the server's domain", async () => {
  const permissions = { publish: { deny: ["$JS.API.STREAM.DELETE.*"] } };
  const authorization = { users: [{ user: "u", permissions }], noAuthUser: "u" };
  await withEmbedded({ ...hubOptions({ authorization }), authorization, jetstreamDomain: "hub" }, async (server) => {
    const [one, { leaf }] = await Promise.all([client(server), joined(server)]);
    assert.match(
      await one.ask("SUB $JS.> 1\r\nPUB $JS.hub.API.STREAM.DELETE.S 0\r\n\r\n"),
      /^-ERR 'Permissions Violation/,
    );
    await leaf.ask("LMSG $JS.hub.API.STREAM.DELETE.S 0\r\n\r\nLMSG $JS.hub.API.INFO 0\r\n\r\n");
    assert.equal(await one.ask(""), "MSG $JS.hub.API.INFO 1 0\r\n\r\n");
    await close(one, leaf);
  });
});

Deno.test("a reply subject carries the shown subject only if that differs from the destination", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const { leaf } = await joined(server);
    await leaf.ask("LS+ in\r\n");
    const bus = server.openBus("test");
    bus.publishAs!(bytesOf("in"), bytesOf("in"), bytesOf("$JS.FC.x"), bytesOf(""), 0, 0, 0);
    bus.publishAs!(bytesOf("in"), bytesOf("a"), bytesOf("$JS.ACK.x"), bytesOf(""), 0, 0, 0);
    assert.equal(await leaf.ask(""), "LMSG in $JS.FC.x 0\r\n\r\nLMSG in $JS.ACK.x@a 0\r\n\r\n");
    await close(leaf);
  });
});

Deno.test("a reconnect replaces the old connection, and a loop is refused", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    const first = await joined(server);
    const second = await joined(server);
    assert.match(await first.leaf.untilClosed(), /-ERR 'Duplicate Remote LeafNode Connection'/);
    assert.equal(server.leaves.list().length, 1);
    const other = await RawNatsClient.connect(leafPort(server));
    const mark = /LS\+ (\$LDS\.\S+)/.exec(await other.ask(connect({ name: "other" })))![1];
    await other.send(`LS+ ${mark}\r\n`);
    assert.match(await other.untilClosed(), /-ERR 'Loop detected for leafnode account="\$G"/);
    await close(first.leaf, second.leaf, other);
  });
});

Deno.test("a leaf node that does not read blocks no publisher; messages beyond the limit are dropped", async () => {
  const log = new RecordingLog();
  await withEmbedded({ ...hubOptions(), maxPending: 1 << 20, writeDeadline: 600_000 }, async (server) => {
    const [publisher, listener] = await Promise.all([client(server), client(server)]);
    await listener.ask("SUB news 1\r\n");
    const leaf = await Deno.connect({ port: leafPort(server) });
    await leaf.write(new TextEncoder().encode(`${connect()}LS+ news\r\n`));
    await eventually(() => server.leaves.list()[0]?.interests.length || undefined, "the wish");
    const message = `PUB news 100000\r\n${"x".repeat(100_000)}\r\n`;
    // This is more than the two socket buffers hold.
    for (let i = 0; i < 300; i++) await publisher.ask(message);
    const heard = await listener.ask("");
    assert.equal(heard.split("MSG news 1 100000").length - 1, 300);
    assert.equal(log.count(/Slow Consumer/), 1);
    leaf.close();
    await close(publisher, listener);
  }, { log });
});

const strict: Partial<EmbeddedNatsOptions> = hubOptions({
  ...{ authorization: { users: [{ user: "u", password: "p" }] }, minVersion: "2.9.10" },
});

Deno.test("a refused leaf node is told why", async (t) => {
  await withEmbedded({ cluster: { name: "c1", host: "127.0.0.1", port: 0 }, ...strict }, async (server) => {
    const known = { version: "2.9.10", user: "u", pass: "p" };
    const cases: readonly (readonly [string, string])[] = [
      [connect({ ...known, pass: "q" }), "Authorization Violation"],
      [connect({ version: "2.9.10" }), "Authorization Violation"],
      ["LS+ foo\r\n", "Authorization Violation"],
      [connect({ ...known, lang: "node" }), "attempted to connect to leaf node port"],
      [connect({ ...known, gateway: "g" }), 'Rejecting connection from gateway "g" on the leafnode port'],
      [connect({ ...known, cluster: "c1" }), "remote leafnode has same cluster name"],
      [connect({ ...known, cluster: "c2 $G x\r\nRMSG B note 0\r\n" }), "cluster name cannot contain spaces"],
      [connect({ ...known, version: "2.9.9" }), 'connection rejected since minimum version required is "2.9.10"'],
    ];
    for (const [said, response] of cases) {
      await t.step(`${said.trim()}: ${response}`, async () => {
        const leaf = await RawNatsClient.connect(leafPort(server));
        await leaf.send(said);
        assert.equal(await leaf.untilClosed(), `-ERR '${response}'\r\n`);
        await leaf.close();
      });
    }
    const welcome = await joined(server, known);
    assert.equal(server.leaves.list().length, 1);
    await close(welcome.leaf);
  });
});

Deno.test("a leaf port without users of its own requires the credentials of a client", async () => {
  const users = [{ user: "u", password: "p" }];
  const cases: readonly (readonly [AuthorizationOptions, credentials: object, isAdmitted: boolean])[] = [
    [{}, {}, true],
    [{}, { user: "u", pass: "wrong" }, true],
    [{ user: "u", password: "p" }, {}, false],
    [{ user: "u", password: "p" }, { user: "u", pass: "wrong" }, false],
    [{ user: "u", password: "p" }, { user: "u", pass: "p" }, true],
    [{ token: "t" }, {}, false],
    [{ token: "t" }, { user: "wrong" }, false],
    [{ token: "t" }, { auth_token: "t" }, true],
    [{ token: "t" }, { user: "t" }, true],
    [{ users }, {}, false],
    [{ users }, { user: "u", pass: "p" }, true],
    [{ users, noAuthUser: "u" }, {}, true],
    [{ users, noAuthUser: "u" }, { user: "u", pass: "wrong" }, false],
  ];
  for (const [authorization, credentials, isAdmitted] of cases) {
    const log = new RecordingLog();
    await withEmbedded(hubOptions({ authorization, usesClientCredentials: true }), async (server) => {
      const { leaf } = await joined(server, credentials);
      const refusals = log.count(/Authorization Violation: .* set "authorization" in "leafnodes"/);
      const expected = isAdmitted ? [1, 0] : [0, 1];
      assert.deepEqual([server.leaves.list().length, refusals], expected, JSON.stringify([authorization, credentials]));
      await leaf.close();
    }, { log });
  }
});

const word = fc.oneof(
  fc.constantFrom(
    "foo",
    "foo.*",
    "\xc3\xbc",
    "\xff",
    ">",
    "a..b",
    "q",
    "|",
    "+",
    "0",
    "2",
    "12",
    "999999999",
    "-1",
    "$LDS.x",
    "\0",
  ),
  fc.string({ unit: "binary-ascii", maxLength: 8 }),
);
const verb = fc.constantFrom("LS+", "LS-", "LMSG", "HMSG", "INFO", "CONNECT", "PING", "PONG", "+OK", "-ERR", "SUB", "");
const line = fc.tuple(verb, fc.array(word, { maxLength: 6 }), fc.constantFrom("\r\n", "\n", "", "\r\nhi\r\n"))
  .map(([verb, words, end]) => [verb, ...words].join(" ") + end);
const known = fc.constantFrom(connect(), "LS+ fuzz.>\r\n", "LS+ fuzz q 3\r\n", "LMSG fuzz | q 2\r\nhi\r\n");

Deno.test("no input on the leaf port crashes the server or leaves interest behind", async () => {
  await withEmbedded(hubOptions(), async (server) => {
    await fc.assert(
      fc.asyncProperty(fc.boolean(), fc.array(fc.oneof(line, known), { maxLength: 8 }), async (isKnown, lines) => {
        const leaf = await RawNatsClient.connect(leafPort(server));
        await leaf.send((isKnown ? connect() : "") + lines.join(""));
        await leaf.close();
      }),
      { numRuns: rounds(100, 5_000), seed: 1 },
    );
    const one = await client(server);
    await leafed(server, 0);
    assert.match(await one.ask("SUB r 1\r\nPUB fuzz r 0\r\n\r\n"), /NATS\/1\.0 503/);
    await one.close();
  });
});

Deno.test("only a reply with a stored message may exceed max_payload, by its Base64, and no stream gets it", async () => {
  const reply = '{"type":"io.nats.jetstream.api.v1.stream_msg_get_response"';
  await withEmbedded({ ...hubOptions(), maxPayload: 60_000 }, async (server) => {
    const bus = server.openBus("test");
    const [heard, stored]: [number[], number[]] = [[], []];
    bus.subscribe("*.a", ({ payloadStart, payloadEnd }) => heard.push(payloadEnd - payloadStart));
    bus.subscribe("*.a", ({ payloadStart, payloadEnd }) => stored.push(payloadEnd - payloadStart), () => "S");
    const cases = [["news", "", 60_000, true], ["_INBOX", reply, 80_200, true], ["_INBOX", "", 60_001, false], [
      "news",
      reply,
      60_001,
      true,
    ], ["_INBOX", reply, 90_000, false]] as const;
    for (const [prefix, text, size, isAccepted] of cases) {
      const { leaf } = await joined(server);
      const asked = leaf.ask(`LMSG ${prefix}.a ${size}\r\n${text.padEnd(size)}\r\n`);
      await (isAccepted ? asked : asked.catch(() => {}));
      assert.equal(server.leaves.list().length, Number(isAccepted));
      await close(leaf);
    }
    assert.deepEqual([heard, stored], [[60_000, 80_200, 60_001], [60_000]]);
  });
});
