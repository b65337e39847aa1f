import assert from "node:assert/strict";
import type { StoredConsumer } from "../nats_store/mod.ts";
import type { Inventory, StreamCopy } from "./inventory.ts";
import { type ExistingData, planImport } from "./plan.ts";

const MINUTE = 60_000_000_000n;
const EMPTY: ExistingData = { account: "$G", channels: [], streams: [], storageLimit: -1 };

function copy(name: string, changes: Partial<NonNullable<StreamCopy["content"]>> = {}, account = "$G"): StreamCopy {
  const config = { name, subjects: [`${name}.*`], ...changes.config };
  const state = { first: 1, last: 10, lastTimestamp: MINUTE, count: 10, bytes: 1_000 };
  const content = { name, created: 1n, consumers: [], corruption: [], warnings: [], ...state, ...changes, config };
  return { account, name, path: name, content };
}

function node(name: string, streams: readonly StreamCopy[], changes: Partial<Inventory> = {}): Inventory {
  return { node: name, root: "", skip: [], isPartial: false, servers: 0, freeSpace: undefined, streams, ...changes };
}

function consumer(delivered: number, created = 1n): StoredConsumer {
  const position = { consumer: delivered, stream: delivered };
  const state = { delivered: position, ackFloor: position, pending: [], redelivered: [] };
  return { name: "c", created, config: { durable_name: "c", ack_policy: "explicit" }, state };
}

Deno.test("the highest sequence wins, then the intact copy, then the one with the most deletions", () => {
  const chosen = (...copies: StreamCopy[]) =>
    planImport(copies.map((each, i) => node(`n${i}`, [each])), EMPTY).streams[0]!.node;
  assert.equal(chosen(copy("A", { last: 9, count: 1 }), copy("A")), "n1");
  assert.equal(chosen(copy("A", { count: 9, corruption: ["msgs/1.blk: corrupt"] }), copy("A")), "n1");
  assert.equal(chosen(copy("A"), copy("A", { count: 9 })), "n1");
});

Deno.test("a corrupt copy is a problem if no other has the newest messages", () => {
  const corrupt = copy("A", { corruption: ["msgs/1.blk: corrupt"] });
  const { problems } = planImport([node("a", [copy("A", { last: 9 })]), node("b", [corrupt])], EMPTY);
  assert.match(problems.join(), /corrupt: node b: A\/msgs\/1.blk/);
});

Deno.test("an intact copy that is chosen over an unreadable one is named", () => {
  const unreadable = { ...copy("A"), content: undefined, failure: "meta.inf: its checksum is wrong" };
  const { problems, warnings } = planImport([node("a", [unreadable]), node("b", [copy("A")])], EMPTY);
  assert.deepEqual(problems, []);
  assert.match(warnings.join(), /node a: A: meta.inf: its checksum is wrong/);
});

Deno.test("the copy of a stream that was recreated while its server was down is not preferred silently", () => {
  const recreated = copy("A", { last: 2, lastTimestamp: 2n * MINUTE });
  const { problems } = planImport([node("stale", [copy("A")]), node("b", [recreated])], EMPTY);
  assert.match(problems.join(), /different histories: node stale: A has the higher sequence/);
});

Deno.test("a consumer comes from its most advanced copy, unless it was recreated since", () => {
  const delivered = (...consumers: StoredConsumer[]) =>
    planImport(consumers.map((each, i) => node(`n${i}`, [copy("A", { consumers: [each] })])), EMPTY)
      .streams[0]!.consumers.map(({ state }) => state!.delivered.stream);
  assert.deepEqual(delivered(consumer(3), consumer(7, 5n), consumer(5)), [7]);
  assert.deepEqual(delivered(consumer(9), consumer(2, 10n * MINUTE)), [2]);
});

Deno.test("streams and channels conflict only within one account", () => {
  const same = { config: { subjects: ["x.>"] } };
  const existing = { ...EMPTY, channels: ["x", "x.y"] };
  assert.deepEqual(planImport([node("", [copy("A", same, "ONE"), copy("B", same, "TWO")])], existing).problems, []);
  assert.match(planImport([node("", [copy("A", same)])], existing).problems.join(), /STAN channel "x.y", and/);
  assert.match(
    planImport([node("a", [copy("A", same)]), node("b", [copy("B", same)])], EMPTY).problems.join(),
    /overlapping/,
  );
});

Deno.test("a resumed import keeps its own streams, unless nats-server has stored more since", () => {
  const resumed = (last: number) =>
    planImport([node("", [copy("A"), copy("B")])], {
      ...EMPTY,
      streams: [{ account: "$G", name: "A", created: 1n, last }],
    });
  assert.deepEqual([resumed(10).problems, resumed(10).streams.map(({ isImported }) => isImported)], [[], [
    true,
    false,
  ]]);
  assert.match(resumed(9).problems.join(), /imported up to message 9, but nats-server has since stored more/);
});

Deno.test("every node needs space for the streams of all nodes", () => {
  const nodes = [node("a", [copy("A")], { freeSpace: 2_000 }), node("b", [copy("B")], { freeSpace: 5_000 })];
  assert.deepEqual(planImport(nodes, EMPTY).problems.map((text) => /on node (\w)/.exec(text)?.[1]), ["a"]);
});
