/** The JetStream data behind the status page, `/jsz` and `/healthz`. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { MsgWithHeaders } from "../../../src/protocol/messages/client_messages.ts";
import { messagesIn } from "../../../src/protocol/messages/copied_messages.ts";
import { jsonPage } from "../../../src/protocol/json/json_page.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

async function started(fixture: Scenario) {
  const { url, server } = await fixture.server(["-js", "-m", "-1"]);
  const base = await server.monitorUrl();
  const nats = await connect({ servers: url });
  fixture.finally(() => nats.close());
  const get = async (path: string) => await (await fetch(base + path)).json();
  const options = { timeout: TEST_TIMEOUT };
  return { base, nats, get, manager: await jetstreamManager(nats, options), client: jetstream(nats, options) };
}

scenario("monitoring agrees with the API on sizes, and reports mirror lag and missed messages", async (fixture) => {
  const { base, nats, get, manager, client } = await started(fixture);
  await manager.streams.add({ name: "indexed", subjects: ["a.*"], max_msgs: 20 });
  await manager.streams.add({ name: "literal", subjects: ["b"], max_msgs: 20 });
  const consumer = (durable_name: string) => ({ durable_name, ack_policy: AckPolicy.Explicit });
  for (const stream of ["indexed", "literal"]) await manager.consumers.add(stream, consumer("early"));
  await Promise.all(Array.from({ length: 100 }).flatMap(() => [client.publish("a.x", "1"), client.publish("b", "1")]));
  const missed = async () => {
    const { rows } = await get("/streaming/statusz?list=consumers&sort=channel");
    return rows.map((row: Record<string, unknown>) => `${row.stream} ${row.consumer} ${row.missed ?? 0}`);
  };
  assert.deepEqual(await missed(), ["indexed early 80", "literal early 80"]);
  assert.match((await get("/streaming/subsz?channel=b")).subscriptions[0].condition.reason, /80 messages removed/);

  const sizes = (await manager.streams.list().next()).map(({ state }) => state.bytes);
  const status = await get("/streaming/statusz?list=default");
  assert.deepEqual(status.rows.map(({ bytes }: { bytes: number }) => bytes), sizes);
  assert.deepEqual([status.bytes, (await get("/jsz")).bytes], Array(2).fill(sizes[0]! + sizes[1]!));

  await manager.streams.add({ name: "mirror", mirror: { name: "indexed" } });
  await eventually(async () => {
    const { state, mirror } = (await get("/jsz?streams=1")).account_details[0].stream_detail.at(-1);
    return state.messages === 20 && mirror.name === "indexed" && mirror.lag === 0 || undefined;
  }, "the mirror");
  assert.deepEqual((await get("/streaming/statusz?list=live&stream=indexed")).stream.copies, ["mirror"]);

  const bucket = await new Kvm(nats).create("secrets");
  await bucket.put("hidden", "1");
  const watch = await bucket.watch({ key: "hidden" });
  for (const query of ["list=buckets", "list=consumers", "list=consumers&stream=KV_secrets"]) {
    const page = await get(`/streaming/statusz?${query}`);
    assert.ok(page.total > 0 && !JSON.stringify(page).includes("hidden"), query);
  }
  watch.stop();

  const health = {
    "account=$G&stream=indexed&consumer=early": 200,
    "account=$G&stream=indexed&consumer=none": 404,
    "account=$G&stream=none": 404,
    "account=$G&stream=none&js-server-only=1": 200,
    "account=other": 404,
    "stream=indexed": 400,
    "account=$G&consumer=early": 400,
  };
  for (const [query, code] of Object.entries(health)) {
    const response = await fetch(`${base}/healthz?${query}`);
    assert.deepEqual([response.status, (await response.json()).status === "ok"], [code, code === 200], query);
  }
});

scenario("the views of channel.messages page through messages and subjects without gaps", async (fixture) => {
  const { nats, manager, client } = await started(fixture);
  const view = async (request: object) => {
    const subject = "_STAN.admin.test-cluster.channel.messages";
    const { data } = await nats.request(subject, JSON.stringify(request), { timeout: TEST_TIMEOUT });
    const mark = data.indexOf(0x0a);
    const head = JSON.parse(new TextDecoder().decode(mark < 0 ? data : data.subarray(0, mark)));
    const messages = mark < 0 ? [] : [...messagesIn(data.subarray(mark + 1))];
    return { ...head, rows: messages.map((each) => MsgWithHeaders.decode(each)) };
  };
  const sequences = async (channel: string, filter?: string) => {
    const found: number[] = [];
    let to: number | undefined;
    do {
      const page = await view({ channel, view: "messages", filter, to });
      found.push(...page.rows.map(({ sequence }: MsgWithHeaders) => sequence));
      to = page.older;
    } while (to !== undefined);
    return found;
  };
  await manager.streams.add({ name: "s", subjects: ["s.>"] });
  const subjects = Array.from({ length: 9_000 }, (_, i) => i % 150 === 0 ? `s.rare.${i % 7}` : `s.common.${i % 61}`);
  for (const subject of subjects.slice(0, -1)) nats.publish(subject);
  await client.publish(subjects.at(-1)!, new Uint8Array(500_000));
  await manager.streams.deleteMessage("s", 151);
  for (const [filter, prefix] of [["s.rare.*", "s.rare."], ["s.common.59", "s.common.59"], ["s.none.>", "-"]]) {
    const expected = subjects.flatMap((subject, i) => subject.startsWith(prefix!) && i !== 150 ? [i + 1] : []);
    assert.deepEqual(await sequences("$JS.s", filter), expected.reverse(), filter);
  }
  const newest = await view({ channel: "$JS.s", view: "messages" });
  assert.deepEqual([newest.sizes[0], newest.rows[0].data.length], [500_000, 32 * 1024]);

  const listed: string[] = [];
  for (let hasNext = true; hasNext;) {
    const page = await view({ channel: "$JS.s", view: "subjects", after: listed.at(-1) });
    listed.push(...page.rows.map(({ subject }: MsgWithHeaders) => subject));
    hasNext = page.has_next;
  }
  assert.deepEqual(listed, [...new Set(subjects)].sort());

  await manager.streams.add({ name: "literal" });
  for (let i = 0; i < 3; i++) await client.publish("literal");
  await manager.streams.deleteMessage("literal", 2);
  assert.deepEqual(await sequences("literal"), [3, 1]);
  assert.match((await view({ channel: "$JS.s", view: "constructor" })).error, /has no view "constructor"/);
});

scenario("/jsz serializes many streams in slices without changing the page", async (fixture) => {
  const { base, manager } = await started(fixture);
  const names = Array.from({ length: 201 }, (_, i) => `s${i}`);
  await Promise.all(names.map((name) => manager.streams.add({ name, description: `"stream_detail": []\n<` })));
  const text = await (await fetch(`${base}/jsz?streams=1&config=1`)).text();
  const page = JSON.parse(text);
  assert.deepEqual(
    page.account_details[0].stream_detail.map(({ name }: { name: string }) => name).sort(),
    names.sort(),
  );
  assert.equal(text, jsonPage(page, null).body);
});
