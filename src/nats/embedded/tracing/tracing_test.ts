import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { optionsFrom } from "../../../../tests/support/nats/configured_nats.ts";
import { eventually } from "../../../../tests/support/deadline.ts";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import { bytes, closeAll, meshed, routePort, startMember } from "../../../../tests/support/nats/mesh.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { readable, textOf, utf8 } from "../../wire/frames.ts";
import type { EmbeddedNatsOptions, NatsServer } from "../mod.ts";

type Headers = Record<string, string>;

interface Report {
  readonly server: { readonly name: string };
  readonly request: { readonly header: Record<string, string[]>; readonly msgsize: number };
  readonly hops?: number;
  readonly events: readonly Record<string, string | number>[];
}

const DEST: Headers = { "Nats-Trace-Dest": "traces" };
const ONLY: Headers = { ...DEST, "Nats-Trace-Only": "true" };
const PARENT: Headers = { traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01" };

function blockOf(headers: Headers): string {
  return utf8(`NATS/1.0\r\n${Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`);
}

function frame(subject: string, headers: Headers, text = "data", verb = "HPUB"): string {
  const block = blockOf(headers);
  return `${verb} ${subject} ${block.length} ${block.length + text.length}\r\n${block}${text}\r\n`;
}

function hubFrom(config: string): Partial<EmbeddedNatsOptions> {
  const options = optionsFrom(config);
  return { ...options, ...hubOptions({ authorization: options.authorization ?? {} }), host: "127.0.0.1", port: 0 };
}

/** Connects a client that is named after its user. The server's end closes it. */
async function open(server: NatsServer, user: string, ...subjects: string[]): Promise<RawNatsClient> {
  const client = await RawNatsClient.connect(server.address.port);
  const subscriptions = subjects.map((subject, sid) => `SUB ${subject} ${sid}\r\n`).join("");
  await client.ask(utf8(quietConnect({ name: user, user, pass: "p", headers: true }) + subscriptions));
  return client;
}

async function openLeaf(server: NatsServer, user: string, protocol: number): Promise<RawNatsClient> {
  const leaf = await RawNatsClient.connect(leafPort(server));
  await leaf.ask(`CONNECT ${JSON.stringify({ user, pass: "p", name: "edge", headers: true, protocol })}\r\n`);
  return leaf;
}

function reportsIn(response: string): Report[] {
  return [...readable(response as ByteText).matchAll(/^\{"server".*\}$/gm)].map(([text]) => JSON.parse(text));
}

/** Returns each report as one line per event, without times and ids. */
function eventsIn(response: string): string[][] {
  return reportsIn(response).map(({ events }) =>
    events.map(({ ts: _ts, cid: _cid, kind: _kind, ...rest }) => Object.values(rest).join(" "))
  );
}

function deliveriesIn(response: string): number {
  return response.match(/\r\n\r\ndata\r\n/g)?.length ?? 0;
}

Deno.test("a traced message is delivered in order and reported, or only reported", async () => {
  await withEmbedded(hubFrom(`mappings { alias: foo }`), async (server) => {
    const client = await open(server, "Ä", "foo", "foo group", "traces");
    const first = await client.ask(`${frame("alias", { ...DEST, Other: "à" })}PUB foo 4\r\nnext\r\n`);
    assert.deepEqual(first.match(/^(data|next)$/gm), ["data", "data", "next", "next"]);
    assert.deepEqual(eventsIn(first), [["in Ä $G alias", "sm foo", "eg Ä foo", "eg Ä foo group"]]);
    assert.deepEqual(reportsIn(first)[0]?.request.header, { "Nats-Trace-Dest": ["traces"], Other: ["à"] });
    const cases = [
      [ONLY, 0, 1],
      [{ ...ONLY, "Nats-Trace-Dest": "a.*" }, 0, 0],
      [{ "Nats-Trace-Dest": "a b" }, 2, 0],
      [{ ...ONLY, "Nats-Trace-Dest": "trace disabled" }, 2, 0],
      [{ "Nats-Trace-Only": "true" }, 2, 0],
      [PARENT, 2, 0],
    ] as const;
    for (const [headers, ...expected] of cases) {
      const response = await client.ask(frame("foo", headers));
      assert.deepEqual([deliveriesIn(response), reportsIn(response).length], expected, JSON.stringify(headers));
    }
    const zipped = await client.ask(frame("none", { ...DEST, "Accept-Encoding": "gzip" }));
    const body = gunzipSync(bytesOf(zipped.slice(zipped.indexOf("Content-Encoding: gzip\r\n\r\n") + 26, -2)));
    assert.deepEqual(eventsIn(textOf(body, 0, body.length)), [["in Ä $G none"]]);
  });
});

Deno.test("a refused publish is reported, but only where its publisher may publish", async () => {
  const config = `max_payload: 200
    authorization { users: [{ user: all, password: p }, { user: u, password: p, permissions { publish: [foo, traces] } }] }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const all = await open(server, "all", ">");
    const oversized = (headers: Headers) => `HPUB foo ${blockOf(headers).length} 999\r\n${blockOf(headers)}`;
    for (const dest of ["secret", "_GR_.x"]) {
      const headers = { "Nats-Trace-Dest": dest };
      const client = await open(server, "u");
      assert.equal(
        await client.ask(frame("foo", headers)),
        `-ERR 'Permissions Violation for Publish to "${dest}"'\r\n`,
      );
      await client.ask(oversized(headers));
      assert.equal(await all.ask(""), "");
    }
    await all.ask(frame("none", { "Nats-Trace-Dest": "$JS.API.STREAM.PURGE.S", "Nats-Trace-Only": "1" }));
    await (await open(server, "u")).ask(frame("bar", DEST) + oversized(DEST));
    assert.deepEqual(eventsIn(await all.ask("")), [
      ['in u $G bar Permissions Violation for Publish to "bar"'],
      ["in u $G foo maximum payload exceeded"],
    ]);
  });
});

Deno.test("an account's destination gets the traces of sampled trace contexts", async () => {
  const options = hubFrom(`accounts { A {
    msg_trace { dest: traces, sampling: "100%" }
    users: [{ user: a, password: p }, { user: u, password: p, permissions { publish: foo } }]
  } }`);
  for (const isOptional of [false, true]) {
    const accounts = (options.accounts ?? []).map((each) => ({
      ...each,
      ...each.trace && { trace: { ...each.trace, isOptional } },
    }));
    await withEmbedded({ ...options, accounts }, async (server) => {
      const client = await open(server, "a", "foo", "traces");
      const response = await client.ask(frame("foo", PARENT) + frame("foo", { traceparent: "00-a-b-00" }));
      assert.deepEqual([deliveriesIn(response), eventsIn(response)], [2, [["in a A foo", "eg a foo"]]]);
      await (await open(server, "u")).ask(frame("foo", PARENT));
      const restricted = await client.ask("");
      assert.deepEqual([deliveriesIn(restricted), reportsIn(restricted)], [isOptional ? 1 : 0, []]);
    });
  }
});

function accountsWith(allows: boolean): string {
  return `accounts {
    A {
      users: [{ user: a, password: p }], exports: [{ stream: news }]
      imports: [{ service: { account: B, subject: svc }, to: ask }]
    }
    B {
      users: [{ user: b, password: p }], mappings { svc: inner }, exports: [{ service: svc, allow_trace: ${allows} }]
      imports: [{ stream: { account: A, subject: news }, to: heard, allow_trace: ${allows} }]
    }
  }`;
}

for (const allows of [false, true]) {
  Deno.test(`a trace ${allows ? "continues in an account that allows it" : "ends at another account"}`, async () => {
    await withEmbedded(hubFrom(accountsWith(allows)), async (server) => {
      const [a, b] = [await open(server, "a", "traces"), await open(server, "b", ">")];
      const expected = allows
        ? [["in a A ask", "si B ask inner", "eg b B >"], ["in a A news", "se B heard", "eg b B news"]]
        : [["in a A ask", "si B ask svc"], ["in a A news", "se B heard"]];
      for (const [headers, deliveries] of [[ONLY, 0], [DEST, 2]] as const) {
        assert.deepEqual(eventsIn(await a.ask(frame("ask", headers) + frame("news", headers))), expected);
        const heard = await b.ask("");
        assert.deepEqual([deliveriesIn(heard), reportsIn(heard)], [deliveries, []]);
      }
    });
  });

  Deno.test(`the reports of a cluster return from an account that ${allows ? "allows" : "ends"} traces`, async () => {
    const { accounts = [], authorization = {} } = optionsFrom(accountsWith(allows));
    const one = await startMember("one", [], {}, { accounts, authorization });
    const two = await startMember("two", [routePort(one)], {}, { accounts, authorization });
    try {
      await meshed(one, two);
      const [a, b] = [await open(one, "a", "traces", "end"), await open(two, "b", "*")];
      const far = await open(two, "a", "last");
      await eventually(() => one.account("A").cache.find(bytes("last"), 0, 4).remotes[0], "the interest");
      let seen = await a.ask(`${frame("ask", DEST)}${frame("news", ONLY)}PUB last 0\r\n\r\n`);
      await far.until((text) => text.includes("MSG last"));
      await far.ask("PUB end 0\r\n\r\n");
      seen += await a.until((text) => text.includes("MSG end"));
      const heard = await b.ask("");
      assert.deepEqual([deliveriesIn(heard), reportsIn(heard)], [1, []]);
      assert.deepEqual(eventsIn(seen), [
        ["in a A ask", ...allows ? ["si B ask inner", "eg two 1"] : ["si B ask svc"]],
        ["in a A news", "eg two 1"],
        ...allows ? [["in one B inner", "eg b *"]] : [],
        ["in one A news", "se B heard", ...allows ? ["eg b B news"] : []],
      ]);
    } finally {
      await closeAll(one, two);
    }
  });
}

Deno.test("a leaf node traces only if it says that it can, and only to subjects that it may publish to", async () => {
  const config = `authorization {
    users: [{ user: all, password: p }, { user: edge, password: p, permissions { publish { deny: secret } } }]
  }`;
  await withEmbedded(hubFrom(config), async (server) => {
    const all = await open(server, "all", "foo", "traces", "secret");
    const cases = [
      [3, DEST, 1, [["in edge $G foo", "eg all foo"]]],
      [3, ONLY, 0, [["in edge $G foo", "eg all foo"]]],
      [3, { "Nats-Trace-Dest": "secret" }, 1, []],
      [3, { ...ONLY, "Nats-Trace-Dest": "secret" }, 0, []],
      [1, DEST, 1, []],
    ] as const;
    for (const [protocol, headers, ...expected] of cases) {
      const leaf = await openLeaf(server, "edge", protocol);
      await leaf.ask(frame("foo", headers, "data", "HMSG"));
      const heard = await all.ask("");
      assert.deepEqual([deliveriesIn(heard), eventsIn(heard)], expected);
      await leaf.ask("LS+ down\r\n");
      const [report] = reportsIn(await all.ask(frame("down", ONLY)));
      assert.deepEqual([report?.hops, deliveriesIn(await leaf.ask(""))], protocol === 3 ? [1, 1] : [undefined, 0]);
      await leaf.close();
      await eventually(() => server.leaves.list().length === 0 || undefined, "the end of the connection");
    }
  });
});

Deno.test("a hub's trace continues on its leaf node", async () => {
  await withEmbedded({ ...hubOptions(), serverName: "hub" }, async (hub) => {
    await withEmbedded({ ...leafOptions(leafPort(hub)), serverName: "edge" }, async (leaf) => {
      const [above, below] = [await open(hub, "above", "traces"), await open(leaf, "below", "foo")];
      await eventually(() => hub.globalAccount.isHeard(bytes("foo")) || undefined, "the interest");
      await above.send(frame("foo", ONLY));
      const response = await above.until((text) => reportsIn(text).length === 2);
      assert.deepEqual(eventsIn(response), [["in above $G foo", "eg edge 1"], ["in hub $G foo", "eg below foo"]]);
      assert.equal(await below.ask(""), "");
    });
  });
});

Deno.test("a stream gets the same headers on every server, and its deliveries start no trace", async () => {
  await withEmbedded(hubFrom(""), async (server) => {
    const bus = server.openBus("stream");
    const stored: string[] = [];
    bus.subscribe("foo", ({ buffer, headersStart, payloadStart }) => {
      stored.push(textOf(buffer, headersStart, payloadStart));
    }, () => "S");
    const [client, leaf] = [await open(server, "c", "traces"), await openLeaf(server, "", 3)];
    const response = await client.ask(frame("foo", { A: "b", ...DEST }) + frame("foo", ONLY));
    assert.deepEqual(eventsIn(response), [["in c $G foo", "js S foo"], ["in c $G foo", "js S foo"]]);
    await leaf.ask(`LS+ inbox\r\n${frame("foo", { ...DEST, "Nats-Trace-Hop": "1", A: "b" }, "data", "HMSG")}`);
    const disabled = blockOf({ "Nats-Trace-Dest": "trace disabled", A: "b" });
    assert.deepEqual(stored, [disabled, disabled]);
    const old = bytes(blockOf({ A: "b", ...DEST, "Nats-Trace-Hop": "1" }));
    bus.publishAs?.(bytes("inbox"), bytes("foo"), bytes(""), old, 0, old.length, old.length);
    assert.ok((await leaf.ask("")).includes(disabled));
  });
});
