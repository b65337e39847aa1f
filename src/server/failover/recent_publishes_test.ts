import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import { fixedBuffer } from "../../protocol/memory_buffers.ts";
import { recorderOf } from "../../../tests/support/machine/recorder.ts";
import type { Clock } from "../../ports/clock.ts";
import { EvictableMemory } from "../../protocol/evictable_memory.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { openMemoryStore } from "../../store/mod.ts";
import { Machine } from "../../streaming/mod.ts";
import { RequestLedger } from "../publish/mod.ts";
import { Replica } from "../replica/mod.ts";
import { DecisionTracker } from "./decision_tracker.ts";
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

Deno.test("guid, reply and client of recent publishes are remembered, in order", () => {
  const recent = new RecentPublishes(1_000);
  recent.add(messages("a", "b-", "c"), 0);
  recent.add(messages("d"), 500);
  assert.deepEqual(texts(recent.all(600)), ["a>reply.a>me", "b->>me", "c>reply.c>me", "d>reply.d>me"]);
});

Deno.test("nothing is remembered longer than the span after the newest", () => {
  const recent = new RecentPublishes(1_000);
  recent.add(messages("a"), 0);
  assert.deepEqual(texts(recent.all(1_001)), []);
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

const UNLIMITED = { maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: 0n, maxInactivity: 0n };

/** A node's replica with its decisions, at a time that the test sets. */
class Node {
  now = 0;
  #index = 0;
  readonly clock: Clock = {
    now: () => this.now,
    wall: () => 1n,
    soon: (run) => queueMicrotask(run),
    wakeAt: (_at, run) => (queueMicrotask(run), () => {}),
  };
  readonly machine = new Machine({ heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1 });
  readonly decisions = new DecisionTracker(new RequestLedger(), this.clock);
  readonly replica = new Replica({
    memory: ampleMemory(),
    ...{ machine: this.machine, clock: this.clock, recent: this.decisions.publishes, listener: { restored() {} } },
    ...{
      recorder: recorderOf(openMemoryStore({ limits: { maxChannels: 0, global: UNLIMITED } })),
      published() {},
      outbound: { reportNow() {}, perform() {}, takeRefused: () => [] },
    },
  } as never);

  async publish(now: number, guids: string[], channel = "foo"): Promise<void> {
    this.now = now;
    const publish = { kind: "publish", channel, time: 1n, messages: messages(...guids) } as const;
    await this.replica.apply([{ kind: "create channel", channel: "foo" }, publish], ++this.#index);
  }

  restore(snapshot: Uint8Array): Promise<void> {
    return this.replica.restore(snapshot, { fetch: () => Promise.resolve() } as never);
  }

  remembered(now: number): string[] {
    return texts(this.decisions.publishes.all(now));
  }
}

Deno.test("a node remembers the publishes that its log has stored, and not those that it has refused", async () => {
  const node = new Node();
  await node.publish(0, ["a", "b"]);
  await node.publish(0, ["c"], "unknown");
  assert.deepEqual(node.remembered(100), ["a>reply.a>me", "b>reply.b>me"]);
});

Deno.test("a snapshot carries the recent publishes to the node that restores it", async () => {
  const [node, other] = [new Node(), new Node()];
  await node.publish(0, Array.from({ length: 5_000 }, (_, i) => `old ${i}`));
  await node.publish(19_000, ["a", "b-", "c"]);
  await other.publish(100, ["own"]);
  await other.restore(await node.replica.snapshot());
  await other.publish(100, ["d"]);
  const news = ["a>reply.a>me", "b->>me", "c>reply.c>me", "d>reply.d>me"];
  assert.deepEqual(other.remembered(200).filter((each) => !each.startsWith("old")), ["own>reply.own>me", ...news]);
  const { keys } = runAtOnce(other.decisions.publishes.known(200));
  assert.deepEqual([..."abcdef"].filter((guid) => keys.has(text("me"), 0, 2, text(guid), 0, 1)), ["a", "c", "d"]);
  // They are kept as long after the restore as after a publish.
  assert.deepEqual(other.remembered(101 + Windows.recent), []);
});

Deno.test("recent publishes add a bounded size to a snapshot, and are not part of the compared state", async () => {
  const [node, other] = [new Node(), new Node()];
  const guids = Array.from({ length: 1_000 }, (_, i) => `guid-of-22-characters-${i}`);
  for (let i = 0; i < 100; i++) await node.publish(i, guids);
  const snapshot = await node.replica.snapshot();
  assert.ok(snapshot.length > 1_000_000 && snapshot.length < 2.2 * 1024 * 1024, `${snapshot.length} bytes`);
  const bare = node.machine.snapshot();
  assert.ok(bare.length < 100);
  // Compatibility in both directions with releases whose snapshots lack this field.
  await other.restore(bare);
  assert.deepEqual([other.machine.snapshot(), other.remembered(0)], [bare, []]);
  await other.restore(snapshot);
  assert.deepEqual(other.machine.snapshot(), bare);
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

Deno.test("publishes beyond the memory count as forgotten, and a new leader adds a limited number of keys", () => {
  const memory = new EvictableMemory(fixedBuffer(2 ** 21));
  const recent = new RecentPublishes(1_000, memory);
  const add = (time: number) => recent.add(messages(...Array.from({ length: 4_096 }, (_, i) => `${time}.${i}`)), time);
  for (let time = 0; time < 10; time++) add(time);
  assert.deepEqual(recent.all(10).map((slab) => texts([slab])[0]![0]), [..."6789"]);
  const { since, keys } = runAtOnce(recent.known(10));
  assert.equal(since, 5);
  for (let time = 10; time < 20; time++) add(time);
  assert.equal((keys as PublishKeys).size, 6 * 4_096);
});
