import assert from "node:assert/strict";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { ListReplica } from "../../../tests/support/raft/raft_cluster.ts";
import { countRetained } from "../../../tests/support/retention.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { StoreFailed } from "../../ports/store.ts";
import { encodeOperations } from "../../protocol/operations/operation_codec.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { EntryApplier } from "./entry_applier.ts";
import type { Entry } from "../core/mod.ts";
import { PendingCommit, Proposals } from "./proposals.ts";

const NOBODY = { index: 0, membership: { members: [] } };

function entry(index: number): Entry {
  const payload = encodeOperations([{ kind: "disconnect", clientId: `c${index}` }]);
  return { kind: "operations", index, term: 1, payload };
}

function messages(index: number): Entry {
  const nothing = { count: 0, bytes: new Uint8Array(0), bounds: new Int32Array(0) };
  const payload = encodeOperations([{ kind: "publish", channel: "foo", time: 1n, messages: nothing }]);
  return { kind: "operations", index, term: 1, payload };
}

/** Returns the last index of each run. The entries begin at `first`, and have these messages and this size each. */
async function runsOf(first: number, entries: number, count: number, size: number): Promise<number[]> {
  const [clock, proposals, ends] = [new VirtualClock(), new Proposals(), [] as number[]];
  const events = { applied: ({ index }: Entry) => ends.push(index), failed: assert.ifError };
  const applier = new EntryApplier({ apply: () => [] } as never, proposals, clock, NOBODY, events as never);
  const payload = new Uint8Array(size - 32);
  for (let index = first; index < first + entries; index++) {
    proposals.add(index, 1, [{ kind: "publish", messages: { count } } as Operation], new PendingCommit(1));
    applier.push([{ kind: "operations", index, term: 1, payload }]);
  }
  applier.release();
  await clock.advance(100);
  return ends;
}

/** A replica that applies slowly. */
class SlowReplica extends ListReplica {
  finish: () => void = () => {};

  override apply(operations: readonly Operation[], index: number): never {
    return this.#later(operations, index) as never;
  }

  #later(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]> {
    return new Promise((resolve) => this.finish = () => resolve(super.apply(operations, index)));
  }
}

function applyingOf(replica: ListReplica) {
  const clock = new VirtualClock();
  const applied: number[] = [];
  const full: boolean[] = [];
  const applier = new EntryApplier(replica, new Proposals(), clock, NOBODY, {
    applied: ({ index }) => applied.push(index),
    deleting() {},
    inherit: () => Promise.resolve(true),
    full: (reason) => full.push(reason !== undefined),
    failed: (error) => {
      throw error;
    },
  });
  return { applier, clock, applied, full };
}

Deno.test("queued entries that a snapshot covers are not applied on top of it", async () => {
  const replica = new SlowReplica();
  const { applier, clock, applied } = applyingOf(replica);
  applier.release();
  applier.push([1, 2, 3, 4, 5, 6].map(entry));
  const held = applier.hold();
  replica.finish();
  await held;
  assert.deepEqual(applied, [1]);
  applier.replaced({ index: 4, term: 1, membership: NOBODY, identity: "" });
  applier.release();
  for (let i = 0; i < 2; i++) {
    replica.finish();
    await clock.advance(1);
  }
  assert.deepEqual(replica.applied, ["1:c1", "5:c5", "6:c6"]);
  assert.deepEqual(applied, [1, 5, 6]);
});

Deno.test("a wait for an entry ends when a snapshot covers it", async () => {
  const { applier, clock } = applyingOf(new ListReplica());
  let reached = false;
  void applier.reached(4).then(() => reached = true);
  applier.replaced({ index: 4, term: 1, membership: NOBODY, identity: "" });
  await clock.advance(1);
  assert.ok(reached);
});

Deno.test("later entries are not added to a run that is retried", async () => {
  const replica = new ListReplica();
  const { applier, clock, full } = applyingOf(replica);
  const tried: number[] = [];
  const apply = replica.apply.bind(replica);
  replica.apply = (operations, index) => {
    tried.push(index);
    if (tried.length < 3) throw new StoreFailed("full", "no room");
    return apply(operations, index);
  };
  applier.release();
  applier.push([messages(1)]);
  applier.push([messages(2)]);
  await clock.advance(2000);
  assert.deepEqual(tried, [1, 1, 1, 2]);
  assert.deepEqual(full, [true, false]);
});

Deno.test("a follower applies at most eight entries at once, and the rest within 50 ms", async () => {
  const { applier, clock, applied } = applyingOf(new ListReplica());
  applier.release();
  for (let index = 1; index <= 19; index++) applier.enqueue([messages(index)]);
  assert.deepEqual(applied, [8, 16]);
  await clock.advance(50);
  applier.enqueue([messages(20)]);
  await clock.advance(50);
  assert.deepEqual(applied, [8, 16, 19, 20]);
});

testInOwnProcess(import.meta.url, "applied entries are released although the queue never empties", async () => {
  const replica = new SlowReplica();
  const { applier, clock, applied } = applyingOf(replica);
  const payloads: WeakRef<Uint8Array>[] = [];
  const push = () => {
    const next = entry(payloads.length + 1) as Entry & { payload: Uint8Array };
    payloads.push(new WeakRef(next.payload));
    applier.push([next]);
  };
  applier.release();
  for (let i = 0; i < 4; i++) push();
  for (let i = 0; i < 200; i++) {
    push();
    replica.finish();
    await clock.advance(1);
  }
  assert.equal(applied.length, 200);
  const retained = await countRetained(payloads);
  assert.ok(retained <= 10, `${retained} entries are retained`);
  applier.stop();
});

Deno.test("publishes share a flush up to 256 messages, a mebibyte, or an index at which digests are compared", async () => {
  assert.deepEqual([await runsOf(1, 5, 128, 32), await runsOf(1, 5, 127, 32)], [[2, 4, 5], [3, 5]]);
  assert.deepEqual([await runsOf(1, 5, 1, 2 ** 19), await runsOf(1, 5, 1, 2 ** 19 - 1)], [[2, 4, 5], [3, 5]]);
  assert.deepEqual(await runsOf(255, 4, 1, 32), [256, 258]);
});

Deno.test("a follower does not batch a change of the members, or entries that a read waits for", async () => {
  const { applier, applied } = applyingOf(new ListReplica());
  assert.equal(applier.idleAt, undefined);
  applier.release();
  applier.enqueue([entry(1), { kind: "membership", index: 2, term: 1, membership: NOBODY.membership }]);
  assert.deepEqual([applied, applier.idleAt, applier.membership.index], [[1, 2], 2, 2]);
  const [third, never] = [applier.reached(3), applier.reached(9)];
  applier.enqueue([entry(3)]);
  await third;
  applier.stop();
  await Promise.all([never, applier.reached(9)]);
  applier.push([entry(4)]);
  assert.deepEqual([applied, applier.idleAt], [[1, 2, 3], undefined]);
});
