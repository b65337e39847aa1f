/**
 * Measures how long the requests of an open status page stall another client, with 5,000 streams, 10,000 consumers and
 * a million keys. Usage: `deno run -A tests/bench/status_page_bench.ts [fraction of that size]`. Exits with 1 above 100 ms.
 */
import assert from "node:assert/strict";
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { TEST_TIMEOUT } from "../support/deadline.ts";
import { pageSession } from "../support/monitoring/page_session.ts";
import { Scenario } from "../support/scenario.ts";

const SCALE = Number(Deno.args[0] ?? 1);
const STALL_MAX = 100;
const sleep = (millis: number) => new Promise((resolve) => setTimeout(resolve, millis));

async function populate(nats: NatsConnection): Promise<void> {
  const { streams, consumers } = await jetstreamManager(nats, { timeout: TEST_TIMEOUT });
  for (let from = 0; from < 5_000 * SCALE; from += 100) {
    await Promise.all(Array.from({ length: 100 }, async (_, i) => {
      const name = `stream${from + i}`;
      await streams.add({ name, subjects: [`${name}.*`] });
      for (const each of ["a", "b"]) {
        await consumers.add(name, { durable_name: each, ack_policy: "explicit", filter_subject: `${name}.${each}` });
      }
      nats.publish(`${name}.a`, "message");
    }));
  }
  await new Kvm(nats).create("keys");
  for (let i = 1; i <= 1_000_000 * SCALE; i++) {
    if (i % 5_000 === 0) await nats.request(`$KV.keys.key.${i}`, `value ${i}`, { timeout: TEST_TIMEOUT });
    else nats.publish(`$KV.keys.key.${i}`, `value ${i}`);
  }
}

/** Returns the longest round trip of a ping while `work` runs. */
async function stallOf(nats: NatsConnection, work: () => Promise<unknown>): Promise<number> {
  let [longest, isDone] = [0, false];
  const done = work().finally(() => isDone = true);
  while (!isDone) {
    const begun = performance.now();
    await nats.flush();
    longest = Math.max(longest, performance.now() - begun);
    await sleep(1);
  }
  await done;
  return longest;
}

async function viewsOf(base: string): Promise<[name: string, load: () => Promise<unknown>][]> {
  const session = await pageSession(base, "op", "p");
  const post = async (path: string, body: object) => assert.equal((await session(path, body)).status, 200);
  const lists = [
    ...["streams", "streams&sort=bytes&offset=4900", "streams&search=99", "buckets", "connections"],
    ...["consumers", "consumers&offset=9900", "consumers&search=99", "consumers&stream=stream1&consumer=a"],
  ];
  const searches = [{ view: "keys" }, { view: "keys", filter: "999" }, { text: "absent" }, { filter: "*.*.absent.>" }];
  type View = [string, () => Promise<unknown>];
  return [
    ["no page, one sample of the history", () => sleep(5_500)],
    ...lists.map((
      list,
    ): View => [list, async () => await (await fetch(`${base}/streaming/statusz?list=${list}`)).json()]),
    ...searches.map((search): View => [
      `search ${JSON.stringify(search)}`,
      () =>
        post("order", { order: "channel.messages", request: { channel: "$JS.KV_keys", view: "messages", ...search } }),
    ]),
    ["settings of the bucket", () => post("publish", { subject: "$JS.API.STREAM.INFO.KV_keys", replies: 1 })],
    ["sign-in", () => pageSession(base, "op", "p")],
  ];
}

const fixture = new Scenario();
try {
  const { server, url } = await fixture.server([
    "-js",
    "-sd",
    "data",
    "-m",
    "-1",
    "-page_login",
    "-user",
    "op",
    "-pass",
    "p",
  ]);
  const nats = await connect({ servers: url, user: "op", pass: "p" });
  fixture.closeAtEnd(nats);
  await populate(nats);
  console.log(`populated after ${Math.round(performance.now() / 1_000)} s; the longest ping during three requests:`);
  const base = await server.monitorUrl();
  const views: Awaited<ReturnType<typeof viewsOf>> = [];
  const report = (name: string, stall: number) => {
    console.log(`${stall.toFixed(0).padStart(5)} ms  ${name}`);
    if (stall > STALL_MAX) Deno.exitCode = 1;
  };
  await sleep(5_000);
  report("first sign-in", await stallOf(nats, async () => views.push(...await viewsOf(base))));
  for (const [name, load] of views) report(name, await stallOf(nats, () => load().then(load).then(load)));
} finally {
  await fixture.end(false);
}
