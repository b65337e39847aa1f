import assert from "node:assert/strict";
import { MARKS, type PackedMessages } from "../../protocol/operations.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { Machine } from "../machine.ts";
import type { PublishKeys } from "./publish_keys.ts";
import { RecentPublishes } from "./recent_publishes.ts";

/** Messages with these guids; an empty reply where the guid ends in `-`. */
function messages(...guids: string[]): PackedMessages {
  let text = "";
  const bounds: number[] = [];
  for (const guid of guids) {
    for (const part of ["fields", guid, guid.endsWith("-") ? "" : `reply.${guid}`, "me"]) {
      bounds.push(text.length);
      text += part;
    }
    bounds.push(text.length);
  }
  return { count: guids.length, bytes: new TextEncoder().encode(text), bounds: Int32Array.from(bounds) };
}

/** `guid>reply>client` of each message. */
function texts(packed: readonly PackedMessages[]): string[] {
  const decoder = new TextDecoder();
  return packed.flatMap(({ count, bytes, bounds }) =>
    Array.from(
      { length: count },
      (_, i) =>
        [1, 2, 3].map((mark) =>
          decoder.decode(bytes.subarray(bounds[i * MARKS + mark]!, bounds[i * MARKS + mark + 1]!))
        ).join(">"),
    )
  );
}

function lead(machine: Machine, now: number): void {
  runAtOnce(machine.lead({ now, wall: 1n, timestampOf: () => 0n, unfinished: false }));
}

Deno.test("guid, reply and client of recent publishes are remembered, in order", () => {
  const recent = new RecentPublishes(1_000);
  recent.add(messages("a", "b-", "c"), 0);
  recent.add(messages("d"), 500);
  assert.deepEqual(texts(recent.all(600)), ["a>reply.a>me", "b->>me", "c>reply.c>me", "d>reply.d>me"]);
});

Deno.test("nothing is remembered longer than the span after the newest, or with a span of 0", () => {
  const recent = new RecentPublishes(1_000);
  recent.add(messages("a"), 0);
  assert.deepEqual(texts(recent.all(1_001)), []);
  const none = new RecentPublishes(0);
  none.add(messages("a"), 0);
  assert.deepEqual(texts(none.all(0)), []);
});

Deno.test("the memory of expired publishes is freed", () => {
  const recent = new RecentPublishes(1_000);
  const batch = messages(...Array.from({ length: 1000 }, (_, i) => `${i}`.padStart(2_000, "g")));
  for (let i = 0; i < 10; i++) recent.add(batch, i);
  const held = (now: number) => (runAtOnce(recent.known(now)).keys as PublishKeys).size;
  recent.maintain(1_000);
  assert.equal(held(1_000), 10_000 / 10, "each guid once");
  const slabs = recent.all(1_000).length;
  recent.maintain(1_010);
  assert.ok(slabs > 50 && held(1_010) < 1_000, `${held(1_010)} guids of ${slabs} slabs`);
  recent.add(messages("new"), 1_020);
  assert.equal(texts(recent.all(1_020)).at(-1), "new>reply.new>me");
});

Deno.test("memory is bounded: the oldest are forgotten first", () => {
  const recent = new RecentPublishes(1_000_000);
  const batch = messages(...Array.from({ length: 1000 }, (_, i) => `${i}`.padStart(2_000, "g")));
  for (let i = 0; i < 40; i++) recent.add(batch, i);
  recent.add(messages("newest"), 40);
  const remembered = recent.all(40);
  assert.ok(remembered.length <= 256);
  assert.ok(runAtOnce(recent.known(40)).since > 0, "what was forgotten is told");
  const count = remembered.reduce((sum, each) => sum + each.count, 0);
  assert.ok(count > 15_000 && count < 18_000, `${count} remembered`);
  assert.equal(texts(remembered.slice(-1)).pop(), "newest>reply.newest>me");
});

Deno.test("a new leader acknowledges recent publishes, whichever node was leader then", () => {
  const settings = { heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1, publishMemory: 5_000 };
  const machine = new Machine(settings);
  machine.apply({ kind: "create channel", channel: "foo" }, 1, 0);
  machine.apply({ kind: "publish", channel: "foo", time: 1n, messages: messages("a", "b") }, 2, 0);
  machine.takeEffects();
  lead(machine, 100);
  const again = machine.takeEffects().flatMap((each) => each.kind === "acknowledge" ? texts([each.messages]) : []);
  assert.deepEqual(again, ["a>reply.a>me", "b>reply.b>me"]);
});

/** A machine's snapshot, as one for another node is written. */
function snapshotOf(machine: Machine, now: number): Uint8Array {
  const writing = machine.beginSnapshot(now);
  while (writing.step());
  machine.endSnapshot();
  return writing.finish();
}

const REMEMBERING = { heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1, publishMemory: 5_000 };

function publishing(machine: Machine, index: number, now: number, ...guids: string[]): void {
  machine.apply({ kind: "publish", channel: "foo", time: 1n, messages: messages(...guids) }, index, now);
}

Deno.test("a snapshot carries the recent publishes to the node that restores it", () => {
  const machine = new Machine(REMEMBERING);
  machine.apply({ kind: "create channel", channel: "foo" }, 1, 0);
  publishing(machine, 2, 0, ...Array.from({ length: 5_000 }, (_, i) => `old ${i}`));
  publishing(machine, 3, 9_000, "a", "b-", "c");
  const other = new Machine(REMEMBERING);
  other.apply({ kind: "create channel", channel: "foo" }, 1, 0);
  publishing(other, 2, 0, "own");
  other.restore(snapshotOf(machine, 10_000), 100);
  publishing(other, 4, 100, "d");
  other.takeEffects();
  lead(other, 200);
  const again = other.takeEffects().flatMap((each) => each.kind === "acknowledge" ? texts([each.messages]) : []);
  const news = ["a>reply.a>me", "b->>me", "c>reply.c>me", "d>reply.d>me"];
  assert.deepEqual(again.filter((each) => !each.startsWith("old")), ["own>reply.own>me", ...news]);
  const { keys } = runAtOnce(other.knownPublishes(200));
  const known = () => [..."abcdef"].filter((guid) => keys.has(text("me"), 0, 2, text(guid), 0, 1));
  assert.deepEqual(known(), ["a", "c", "d"]);
  // They are kept as long after the restore as after a publish.
  other.follow();
  lead(other, 5_101);
  assert.ok(other.takeEffects().every(({ kind }) => kind !== "acknowledge"));
});

Deno.test("recent publishes add a bounded size to a snapshot, and are not part of the compared state", () => {
  const [machine, other] = [new Machine(REMEMBERING), new Machine(REMEMBERING)];
  for (const each of [machine, other]) each.apply({ kind: "create channel", channel: "foo" }, 1, 0);
  const guids = Array.from({ length: 1_000 }, (_, i) => `guid-of-22-characters-${i}`);
  for (let i = 0; i < 100; i++) for (const each of [machine, other]) publishing(each, 2 + i, i, ...guids);
  const snapshot = snapshotOf(machine, 100);
  assert.ok(snapshot.length > 1_000_000 && snapshot.length < 2.2 * 1024 * 1024, `${snapshot.length} bytes`);
  const bare = machine.snapshot();
  assert.ok(bare.length < 100);
  // Compatibility in both directions with releases whose snapshots lack this field.
  const restored = new Machine(REMEMBERING);
  restored.restore(bare, 0);
  assert.deepEqual([
    restored.snapshot(),
    runAtOnce(restored.knownPublishes(0)).keys.has(text("me"), 0, 2, text("a"), 0, 1),
  ], [
    bare,
    false,
  ]);
  restored.restore(snapshot, 0);
  assert.deepEqual(restored.snapshot(), bare);
  assert.deepEqual(other.snapshot(), bare);
});

Deno.test("publishes are known by client and guid, those that are applied later too, for a while", () => {
  const recent = new RecentPublishes(1_000);
  recent.add(messages("a", "b-"), 0);
  const { keys, until } = runAtOnce(recent.known(100));
  const known = () => [..."abcdef"].filter((guid) => keys.has(text("me"), 0, 2, text(guid), 0, 1));
  assert.deepEqual(known(), ["a"]);
  recent.add(messages("c", "d-"), 900);
  assert.deepEqual(known(), ["a", "c"]);
  assert.ok(until >= 600_000);
  recent.add(messages("e"), 1_101);
  recent.add(messages("f"), 900);
  assert.deepEqual(known(), ["a", "c"]);
});

Deno.test("publishes applied shortly before a leader change stay known for minutes, whatever follows", () => {
  for (const changes of [true, false]) {
    const recent = new RecentPublishes(1_000);
    const flood = messages(...Array.from({ length: 4_000 }, (_, i) => `${i}`));
    recent.add(messages("a"), 0);
    if (changes) recent.keep(500);
    for (let now = 1_000; now < 500_000; now += 5_000) recent.add(flood, now);
    const isKnown = (now: number) => runAtOnce(recent.known(now)).keys.has(text("me"), 0, 2, text("a"), 0, 1);
    assert.deepEqual([isKnown(500_000), isKnown(700_000)], [changes, false]);
    assert.ok(recent.all(500_000).length < 3, "nobody waits for these any more");
  }
});

function text(ascii: string): Uint8Array {
  return new TextEncoder().encode(ascii);
}
