import assert from "node:assert/strict";
import { byteTextOf } from "../../protocol/bytes/byte_text.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { SubjectIndex } from "../contents/mod.ts";
import { HeldMessages, HeldOfKey } from "./held_messages.ts";
import { KeyOrder } from "./key_order.ts";

/** Drives a {@link KeyOrder}, and compares it with the list of unfinished messages. */
class Model {
  readonly index = new SubjectIndex();
  /** The key of every message that is in the stream and not finished, ascending. */
  readonly unfinished = new Map<number, string>();
  readonly pending = new Set<number>();
  readonly inFlight = new Set<number>();
  /** The keys with a release that no commit covers. */
  uncommitted = new Set<string>();
  cursor = 0;
  last = 0;
  keys: KeyOrder;

  constructor(readonly positions: readonly number[]) {
    this.keys = this.#newKeys();
    this.index.watchers.add({
      added() {},
      removing: (sequence, subject) => this.keys.removing(sequence, subject.bytes),
      restored: () => this.keys.invalidate(),
    });
  }

  #newKeys(): KeyOrder {
    const { index, positions } = this;
    return new KeyOrder({ index, positions, wants: () => true, cursor: () => this.cursor, queuedMax: 10 }, false);
  }

  publish(subject: string): void {
    this.index.add(++this.last, subject, 1);
    const tokens = subject.split(".");
    this.unfinished.set(this.last, this.positions.map((at) => tokens[at - 1]).join() || subject);
  }

  dispatch(count: number): void {
    for (const sequence of this.index.sequences().filter((each) => each > this.cursor).slice(0, count)) {
      if (this.keys.pass(sequence, this.index.subjectAt(sequence)!.bytes)) this.pending.add(sequence);
      this.cursor = sequence;
    }
    for (const sequence of this.keys.takeReady()) {
      const key = this.unfinished.get(sequence)!;
      assert.equal([...this.unfinished].find(([, each]) => each === key)![0], sequence, "it is its key's oldest");
      assert.ok(!this.uncommitted.has(key) && !this.inFlight.has(sequence));
      this.keys.unsent.delete(sequence);
      this.inFlight.add(sequence);
    }
  }

  finish(sequence: number): void {
    if (this.inFlight.delete(sequence)) this.uncommitted.add(this.unfinished.get(sequence)!);
    this.unfinished.delete(sequence);
    if (this.pending.delete(sequence)) this.reserve(this.keys.release(sequence));
  }

  reserve(sequence: number): void {
    if (sequence > 0) this.pending.add(sequence);
  }

  commit(): void {
    this.keys.endCommit(this.keys.beginCommit());
    this.uncommitted = new Set();
  }

  /** A new leader knows only the cursor and the pending messages, and offers all of those. */
  takeOver(): void {
    this.keys = this.#newKeys();
    const { added, removed } = this.keys.restore([...this.pending].sort((a, b) => a - b), () => false);
    assert.deepEqual(added, []);
    for (const sequence of removed) this.pending.delete(sequence);
    for (const sequence of this.pending) this.inFlight.add(sequence);
    this.uncommitted = new Set();
  }

  check(): void {
    const passed = [...this.unfinished.keys()].filter((sequence) => sequence <= this.cursor);
    assert.equal(this.keys.undelivered, passed.length - this.inFlight.size);
    const held = this.index.sequences().filter((each) => this.keys.isHeld(each, this.index.subjectAt(each)!.bytes));
    assert.deepEqual(held, passed.filter((sequence) => !this.pending.has(sequence)));
  }
}

for (const positions of [[], [2], [1, 3]]) {
  Deno.test(`each key is delivered in order and completely, with key tokens [${positions}]`, () => {
    for (let seed = 1; seed <= rounds(3, 40); seed++) {
      const random = new SeededRandom(seed);
      const model = new Model(positions);
      const subject = () => `é.${random.pick(["a", "a", "a", "b", "c"])}.${random.pick([1, 1, 1, 2])}`;
      for (let i = 0; i < 150; i++) model.publish(subject());
      for (let step = 0; step < 300; step++) {
        const inFlight = random.pick([0, ...model.inFlight]);
        const kind = random.below(20);
        if (kind < 3) model.publish(subject());
        else if (kind < 8) model.dispatch(random.below(40));
        else if (kind < 12) model.finish(inFlight);
        else if (kind < 15) model.commit();
        else if (kind < 16) model.reserve(model.keys.beginDeadLetter(inFlight));
        else if (kind < 17) random.chance(0.5) ? model.takeOver() : model.keys.invalidate();
        else {
          const sequence = random.pick([...model.pending, random.between(1, model.last)]);
          model.index.remove(sequence);
          model.finish(sequence);
        }
        model.check();
      }
      for (let left = model.unfinished.size + 1; model.unfinished.size > 0; left--) {
        assert.ok(left > 0, `seed ${seed} leaves messages undelivered`);
        model.commit();
        model.dispatch(Infinity);
        for (const sequence of [...model.inFlight]) model.finish(sequence);
      }
    }
  });
}

Deno.test("if a pending message has left the stream before a takeover, every idle key resumes after it", () => {
  const index = new SubjectIndex();
  ["done", "lost", "done", "lost", "busy", "lost", "busy"].forEach((subject, i) => index.add(i + 1, subject, 1));
  index.remove(2);
  const keys = new KeyOrder({ index, positions: [], wants: () => true, cursor: () => 7 }, true);
  assert.deepEqual(keys.restore([2, 5], () => false), { added: [3, 4], removed: [] });
  assert.equal(keys.undelivered, 4);
});

Deno.test("the memory for the held messages of a stuck key is bounded", () => {
  for (const [positions, most] of [[[], 0], [[1], 100]] as const) {
    const index = new SubjectIndex();
    const held = new HeldMessages({ index, positions, wants: () => true, cursor: () => index.last, queuedMax: 100 });
    const key = new HeldOfKey(byteTextOf("a"), 0);
    for (let sequence = 1; sequence <= 1_000; sequence++) {
      index.add(sequence, "a", 1);
      held.add(key, sequence);
    }
    for (let sequence = 1; sequence <= 1_000; sequence++) {
      assert.ok(held.queued <= most);
      assert.equal(held.take(key), sequence);
    }
    assert.deepEqual([held.take(key), held.count], [0, 0]);
  }
});
