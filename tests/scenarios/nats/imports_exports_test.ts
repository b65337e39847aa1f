/** Imports and exports between configured accounts: on one server, in a mesh and after a reload. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { startEmbedded, withEmbedded } from "../../support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafOptions, leafPort } from "../../support/nats/leaves.ts";
import { bytes, closeAll, collect, meshed, responds, routePort, serve, startMember } from "../../support/nats/mesh.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { TRIED_ACCOUNTS, tryAccounts } from "../../support/nats/account_trials.ts";
import { blocksOf } from "../docs/page.ts";
import { scenario } from "../../support/scenario.ts";
import { StillClock } from "../../support/virtual/still_clock.ts";
import { TRIED_MAPPINGS, tryMappings } from "../../support/nats/mapping_trials.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";

async function client({ address }: NatsServer, user: string, more: object = {}): Promise<RawNatsClient> {
  const connected = await RawNatsClient.connect(address.port);
  await connected.ask(quietConnect({ user, pass: user, headers: true, no_responders: true, ...more }));
  return connected;
}

Deno.test("accounts share only what they export and import", async () => {
  const one = await startEmbedded({
    ...{ ...optionsFrom(TRIED_ACCOUNTS), host: "127.0.0.1", port: 0 },
    cluster: { name: "c1", host: "127.0.0.1", port: 0 },
  });
  const two = await startEmbedded({
    ...{ ...optionsFrom(TRIED_ACCOUNTS), host: "127.0.0.1", port: 0 },
    cluster: { name: "c1", host: "127.0.0.1", port: 0, routes: [`nats-route://127.0.0.1:${routePort(one)}`] },
  });
  try {
    await meshed(one, two);
    await tryAccounts({ senders: one.address.port, listeners: one.address.port }, "one server");
    await tryAccounts({ senders: one.address.port, listeners: two.address.port }, "two servers");
  } finally {
    await closeAll(one, two);
  }
});

scenario("streaming serves clients of other accounts, as the documentation says", async (fixture) => {
  const config = blocksOf("docs/security.md").find(({ section }) => section === "Accounts that share");
  await Deno.writeTextFile(`${fixture.folder}/x.conf`, config!.text);
  const { url } = await fixture.server(["-c", "x.conf", "-hbi", "100ms", "-hbf", "1"]);
  const as = (user: string, pass: string) => fixture.client(url, user, { user, pass });
  const [office, shop] = [await as("office", "the office's secret"), await as("stan", "the server's secret")];
  const [here, there] = [await office.subscribe("orders"), await shop.subscribe("orders")];
  await office.publishMany("orders", 3);
  for (const subscription of [here, there]) {
    assert.deepEqual((await subscription.take(3)).map(({ text }) => text), ["1", "2", "3"]);
  }
  // Long enough for missed heartbeats and ack timeouts to show.
  await shop.publishMany("orders", 50, 4);
  await new Promise((resolve) => setTimeout(resolve, 500));
  await office.publishMany("orders", 1, 54);
  const rest = await here.take(51);
  assert.deepEqual([rest.length, rest.at(-1)!.text, rest.some(({ redelivered }) => redelivered)], [51, "54", false]);
  await Promise.all([office.close(), shop.close()]);
});

Deno.test("a leaf node gets the imports of its account", async () => {
  const { accounts = [] } = optionsFrom(`accounts {
    A { users: [{ user: a, password: a }], exports: [{ stream: "news.>" }, { service: ask }] }
    B { imports: [
      { stream: { account: A, subject: "news.>" }, prefix: a }, { service: { account: A, subject: ask }, to: a.ask }
    ] }
  }`);
  await withEmbedded({ ...hubOptions({ account: "B" }), accounts }, async (hub) => {
    await withEmbedded(leafOptions(leafPort(hub)), async (leaf) => {
      await Promise.all([leafed(hub), leafed(leaf)]);
      const below = leaf.openBus("below");
      const [news, all] = [collect(below, "a.news.x"), collect(below, "a.>")];
      hub.localBuses.own = { account: hub.account("A"), user: "" };
      const above = hub.openBus("above");
      await eventually(() => hub.account("A").tree.localCount === 2 || undefined, "the leaf's interest");
      for (const subject of ["news.x", "news.y.z", "other"]) above.publish(bytes(subject), bytes(subject));
      await eventually(() => all.length >= 2 || undefined, "the news");
      assert.deepEqual([news, all], [["news.x"], ["news.x", "news.y.z"]]);
      let headers = "";
      const asked = above.subscribe("ask", ({ buffer, headersStart, payloadStart }) => {
        headers = new TextDecoder().decode(buffer.subarray(headersStart, payloadStart));
      });
      await eventually(() => below.publish(bytes("a.ask"), bytes("x")) && headers !== "" || undefined, "a request");
      assert.match(headers, /Nats-Request-Info: \{"acc":"B"/);
      asked.unsubscribe();
      serve(above, "ask", "here");
      await responds(below, "a.ask");
    });
  });
});

const SERVICE = (more = "") =>
  `accounts {
  A { users: [{ user: a, password: a }], exports: [{ service: ask${more} }, { stream: news }] }
  B { users: [{ user: b, password: b }], imports: [{ service: { account: A, subject: ask } }] }
}`;

Deno.test("a request to another account without a responder fails at once", async () => {
  await withConfigured(SERVICE(), async (server) => {
    const b = await client(server, "b");
    assert.match(await b.ask("SUB in 1\r\nPUB ask in 0\r\n\r\n"), /HMSG in 1 16 16\r\nNATS\/1\.0 503/);
    await b.close();
  });
});

Deno.test("replies arrive on the request's reply subject, unless another subject is to be shown", async () => {
  const options = optionsFrom(`accounts {
    A { exports: [{ service: "s", response_type: stream }], users: [{ user: a, password: a }] }
    B { imports: [{ service: { account: A, subject: "s" } }], users: [{ user: b, password: b }] }
  }`);
  await withEmbedded(options, async (server) => {
    const bus = server.openBus("service");
    bus.subscribe("s", ({ buffer, replyStart, replyEnd }) => {
      const to = buffer.slice(replyStart, replyEnd);
      for (const shown of [to, bytes("other")]) bus.publishAs!(to, shown, new Uint8Array(0), bytes("hi"), 0, 0, 2);
    });
    await server.logIn({ respond: () => ({ user: "a", password: "a" }) });
    const asker = await client(server, "b");
    const seen = await asker.ask("SUB in 1\r\nPUB s in 0\r\n\r\n");
    assert.equal(seen, "MSG in 1 2\r\nhi\r\nMSG other 1 2\r\nhi\r\n");
    await asker.close();
  });
});

Deno.test("members of a queue group in two accounts share a stream's messages", async () => {
  const text = `accounts {
    A { users: [{ user: a, password: a }], exports: [{ stream: jobs }] }
    B { users: [{ user: b, password: b }], imports: [{ stream: { account: A, subject: jobs } }] }
  }`;
  await withConfigured(text, async (server) => {
    const [a, b] = [await client(server, "a"), await client(server, "b")];
    await a.ask("SUB jobs q 1\r\n");
    await b.ask("SUB jobs q 1\r\n");
    const here = (await a.ask("PUB jobs 0\r\n\r\n".repeat(200))).split("MSG jobs 1 0").length - 1;
    const there = (await b.ask("")).split("MSG jobs 1 0").length - 1;
    assert.equal(here + there, 200);
    assert.ok(here > 50 && there > 50, `${here} and ${there}`);
    await Promise.all([a.close(), b.close()]);
  });
});

Deno.test("a subscription to another account's stream honours the client's unsubscribe", async () => {
  const text = `accounts {
    A { users: [{ user: a, password: a }], exports: [{ stream: news }] }
    B { users: [{ user: b, password: b }], imports: [{ stream: { account: A, subject: news } }] }
  }`;
  await withConfigured(text, async (server) => {
    const [a, b] = [await client(server, "a"), await client(server, "b")];
    const { tree } = server.account("A");
    const before = tree.localCount;
    await b.ask("SUB news 1\r\nUNSUB 1 2\r\nSUB news 2\r\nUNSUB 2\r\n");
    await a.ask("PUB news 0\r\n\r\n".repeat(3));
    assert.equal(await b.ask(""), "MSG news 1 0\r\n\r\n".repeat(2));
    assert.equal(tree.localCount, before);
    await b.ask("SUB news 3\r\n");
    await b.close();
    await eventually(() => tree.localCount === before || undefined, "the end of the subscription");
    await a.close();
  });
});

Deno.test("a reload adds and removes imports while clients stay connected", async () => {
  const imports = (what: string) =>
    `accounts {
    A { users: [{ user: a, password: a }], exports: [{ stream: "news.*" }, { service: ask }] }
    B { users: [{ user: b, password: b }], imports: [${what}] }
  }`;
  const stream = '{ stream: { account: A, subject: "news.*" } }';
  const service = "{ service: { account: A, subject: ask } }";
  await withConfigured(imports(""), async (server) => {
    const [a, b] = [await client(server, "a"), await client(server, "b")];
    await b.ask("SUB news.x 1\r\n");
    await a.ask("SUB ask 1\r\n");
    const heard = async () => {
      await a.ask("PUB news.x 0\r\n\r\n");
      return [await b.ask("PUB ask 0\r\n\r\n") !== "", await a.ask("") !== ""];
    };
    assert.deepEqual(await heard(), [false, false]);
    for (const what of [stream, `${stream}, ${service}`, service, ""]) {
      const { host, port } = server.options;
      server.reload({ ...optionsFrom(imports(what)), host, port });
      assert.deepEqual(await heard(), [what.includes("stream"), what.includes("service")], what);
    }
    await Promise.all([a.close(), b.close()]);
  });
});

Deno.test("weighted mappings apply to publishes, and to requests from other accounts", async () => {
  await withConfigured(TRIED_MAPPINGS, (server) => tryMappings(server.address.port));
  const text = (weight: number) =>
    `accounts {
    A {
      users: [{ user: a, password: a, permissions: { publish: { deny: "new" } } }, { user: free, password: free }]
      exports: [{ service: old }]
      mappings { old: [{ destination: new, weight: ${weight} }] }
    }
    B { users: [{ user: b, password: b }], imports: [{ service: { account: A, subject: old } }] }
  }`;
  await withConfigured(text(30), async (server) => {
    const [a, b] = [await client(server, "a"), await client(server, "b")];
    const [free, listener] = [await client(server, "free"), await client(server, "free")];
    await listener.ask("SUB new 1\r\n");
    const shareOf = async (publisher: RawNatsClient) => {
      await publisher.ask("PUB old 0\r\n\r\n".repeat(1_000));
      return ((await listener.ask("")).split("MSG new 1 ").length - 1) / 1_000;
    };
    for (const share of [await shareOf(free), await shareOf(b)]) assert.ok(share > 0.2 && share < 0.4, `${share}`);
    const { host, port } = server.options;
    server.reload({ ...optionsFrom(text(100)), host, port });
    assert.deepEqual([await shareOf(free), await shareOf(b)], [1, 1]);
    assert.match(await a.ask("PUB old 0\r\n\r\n"), /Permissions Violation for Publish to "new"/);
    await Promise.all([a, b, free, listener].map((each) => each.close()));
  });
});

Deno.test("a service gets the requester's identity and latency reports, which clients cannot spoof", async () => {
  const text = `accounts {
    A { users: [{ user: a, password: a }], exports: [{ service: ask, latency: { subject: took, sampling: "100%" } }, { service: own }] }
    B {
      users: [{ user: b, password: b }]
      imports: [{ service: { account: A, subject: ask }, share: true }, { service: { account: A, subject: own } }]
      exports: [{ service: own }]
    }
    C { users: [{ user: c, password: c }], imports: [{ service: { account: B, subject: own } }] }
  }`;
  await withConfigured(text, async (server) => {
    const [a, b, c] = [
      await client(server, "a"),
      await client(server, "b", { name: "bea" }),
      await client(server, "c"),
    ];
    await a.ask("SUB ask 1\r\nSUB own 3\r\nSUB took 2\r\n");
    await b.ask("SUB in 1\r\n");
    const heard = async () => JSON.parse(/Nats-Request-Info: (.*)\r\n/.exec(await a.ask(""))![1]!);
    const header = 'NATS/1.0\r\nNats-Request-Info: {"acc":"X"}\r\nKept: yes\r\n\r\n';
    await b.ask(`HPUB own in ${header.length} ${header.length + 1}\r\n${header}x\r\n`);
    const raw = await a.ask("");
    assert.match(
      raw,
      /^HMSG own 3 \S+ (\d+) (\d+)\r\nNATS\/1\.0\r\nKept: yes\r\nNats-Request-Info: \{"acc":"B".*\}\r\n\r\nx\r\n$/,
    );
    await c.ask("PUB own 0\r\n\r\n");
    const { acc, svc, name } = await heard();
    assert.deepEqual([acc, svc, name], ["C", "B", undefined]);

    const replied = await b.ask("PUB ask in 0\r\n\r\n").then(() => a.ask(""));
    const asker = JSON.parse(/Nats-Request-Info: (.*)\r\n/.exec(replied)![1]!);
    assert.deepEqual([asker.acc, asker.name, asker.user, asker.kind], ["B", "bea", "b", "Client"]);
    const report = await a.ask(`PUB ${/_R_\S+/.exec(replied)![0]} 2\r\nok\r\n`);
    const { type, status, requestor, responder, total } = JSON.parse(/\r\n(\{.*\})\r\n/.exec(report)![1]!);
    assert.deepEqual([type, status, requestor.name, responder.acc], [
      ...["io.nats.server.metric.v1.service_latency", 200, "bea", "A"],
    ]);
    assert.ok(total > 0);
    await a.ask("UNSUB 1\r\n");
    await Promise.all([a, b, c].map((each) => each.close()));
  });
});

Deno.test("latency reports include why a request got no reply, and the headers that requested them", async () => {
  const text = `accounts {
    A { users: [{ user: a, password: a }], exports: [
      { service: ask, latency: { subject: took, sampling: headers }, response_threshold: "50ms" }
      { service: slow, latency: took }
    ] }
    B { users: [{ user: b, password: b }], imports: [
      { service: { account: A, subject: ask } }, { service: { account: A, subject: slow } }
    ] }
  }`;
  await withConfigured(text, async (server) => {
    const [a, b] = [await client(server, "a"), await client(server, "b")];
    const header = "NATS/1.0\r\nB3: 1\r\nSecret: x\r\n\r\n";
    const request = (reply: string) => `HPUB ask ${reply}${header.length} ${header.length}\r\n${header}\r\n`;
    const reportOf = async (description: string) => {
      const heard = await a.until((received) => received.includes(description));
      const { status, header } = JSON.parse(/\r\n(\{"type".*\})\r\n/.exec(heard)![1]!);
      assert.deepEqual(header, { B3: ["1"] });
      a.take();
      return status;
    };
    await a.ask("SUB took 1\r\n");
    await b.ask(request("in "));
    assert.equal(await reportOf("Service Unavailable"), 503);
    await a.ask("SUB ask 2\r\n");
    await b.ask(request(""));
    assert.equal(await reportOf("Bad Request"), 400);
    await b.ask(request("in "));
    assert.equal(await reportOf("Service Timeout"), 504);
    await b.ask("PUB ask in 0\r\n\r\n");
    assert.doesNotMatch(await a.ask(""), /"type"/);
    await a.ask("SUB slow 3\r\n");
    await b.ask("PUB slow nobody.listens 0\r\n\r\n");
    const replied = await a.ask(`PUB ${/_R_\S+/.exec(await a.ask(""))![0]} 0\r\n\r\n`);
    assert.match(replied, /"status":408,"description":"Request Timeout"/);
    await Promise.all([a.close(), b.close()]);
  });
});

Deno.test("the latency report of a remote reply names the responder and its service time", async () => {
  const text = `accounts {
    A { users: [{ user: a, password: a }], exports: [{ service: ask, latency: took }] }
    B { users: [{ user: b, password: b }], imports: [{ service: { account: A, subject: ask } }] }
  }`;
  const options = { ...optionsFrom(text), host: "127.0.0.1", port: 0 };
  const clock = new StillClock();
  const one = await startMember("one", [], {}, options, { clock });
  const two = await startMember("two", [routePort(one)], {}, options, { clock });
  await meshed(one, two);
  const [asker, listener, service] = [await client(one, "b"), await client(one, "a"), await client(two, "a")];
  await service.ask("SUB ask 1\r\n");
  await asker.ask("SUB in 1\r\n");
  await listener.ask("SUB took 1\r\n");
  await eventually(async () => !(await asker.ask("PUB ask in 0\r\n\r\n")).includes("503") || undefined, "the service");
  const request = await service.until((heard) => /_R_\S+/.test(heard));
  await clock.advance(5);
  await service.ask(`PUB ${/_R_\S+/.exec(request)![0]} 2\r\nok\r\n`);
  const heard = await listener.until((heard) => heard.includes('"status":200'));
  const { responder, requestor, service: took, total } = JSON.parse(/\r\n(\{.*\})\r\n/.exec(heard)![1]!);
  assert.deepEqual([responder.server, responder.user, requestor.acc], ["two", "a", "B"]);
  assert.deepEqual([took, total], [5_000_000, 5_000_000]);
  await Promise.all([asker, listener, service].map((each) => each.close()));
  await closeAll(one, two);
});
