/** What the applier reports for each kind of entry, and how it handles a full or failing store. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { StoreFailed } from "../../ports/store.ts";
import { encodeOperations } from "../../protocol/operations/operation_codec.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Entry } from "../core/mod.ts";
import { EntryApplier, fullStoreText } from "./entry_applier.ts";
import { PendingCommit, Proposals } from "./proposals.ts";
import { encodeReplies } from "./reply_records.ts";

const NOBODY = { index: 0, membership: { members: [] } };
const PUBLISH = { kind: "publish", messages: { count: 1 } } as Operation;
const FULL = new StoreFailed("full", "no room");

const data = (kind: string, index: number, payload: Uint8Array = new Uint8Array(0)) =>
  ({ kind, index, term: 1, payload }) as Entry;

function setUp() {
  const [clock, proposals, calls] = [new VirtualClock(), new Proposals(), [] as string[]];
  let outcomes = 0;
  const replica = {
    apply: (operations: readonly Operation[]): unknown => operations.map(() => ++outcomes),
    learn: () => calls.push("learn"),
  };
  const events = {
    applied: ({ index }: Entry, count: number, bytes: number) => calls.push(`applied ${index} ${count} ${bytes}`),
    decided: ({ index }: Entry, _: unknown, own: unknown) => calls.push(`decided ${index}: ${own}`),
    replied: (_: Entry, keys: unknown) => calls.push(`replied ${keys}`),
    deleting: (index: number) => calls.push(`deleting ${index}`),
    inherit: () => Promise.resolve(true),
    freeSpace: () => false,
    full: (reason?: StoreFailed) => calls.push(reason === undefined ? "space" : fullStoreText(reason)),
    failed: (error: Error) => calls.push(`failed ${error.message}`),
  };
  const applier = new EntryApplier(replica as never, proposals, clock, NOBODY, events as never);
  applier.release();
  /** Returns an entry whose proposer's result is recorded. */
  const proposed = (index: number, operations: Operation[], kind = "operations") => {
    const commit = new PendingCommit(1);
    commit.promise.then((own) => calls.push(`got ${index}: ${own}`), () => calls.push(`lost ${index}`));
    proposals.add(index, 1, operations, commit);
    return data(kind, index);
  };
  const taken = async (pattern = /./) => (await clock.settle(), calls.splice(0).filter((call) => pattern.test(call)));
  return { clock, applier, replica, events, proposals, proposed, taken };
}

Deno.test("each entry of a run gets its own outcomes, and other operations are applied alone", async () => {
  const { applier, proposed, taken } = setUp();
  const deletion = data("operations", 3, encodeOperations([{ kind: "delete channel", channel: "" } as Operation]));
  applier.push([proposed(1, [PUBLISH, PUBLISH]), proposed(2, [PUBLISH]), deletion, proposed(4, [PUBLISH])]);
  assert.deepEqual((await taken()).map((call) => call.replace(/^(applied 3 1) .*/, "$1")), [
    ...["decided 1: 1,2", "decided 2: 3", "applied 2 2 64", "deleting 3", "decided 3: 4", "applied 3 1"],
    ...["decided 4: 5", "applied 4 1 32", "got 1: 1,2", "got 2: 3", "got 4: 5"],
  ]);
  assert.equal(applier.applied, 4);
});

Deno.test("a node learns the delivery reports of others, but not its own or a record of replies", async () => {
  const { applier, proposals, taken } = setUp();
  proposals.addReport(1, 1);
  proposals.addReport(3, 2);
  applier.push([data("facts", 1), data("facts", 2, encodeReplies([7, 8] as never)), data("facts", 3)]);
  assert.deepEqual(await taken(/learn|replied/), ["replied 7,8", "learn"]);
});

Deno.test("a proposal without operations is resolved, an inheritance only once it is imported", async () => {
  const { applier, events, proposed, taken } = setUp();
  applier.push([proposed(1, [], "no-op"), proposed(2, [], "inheritance")]);
  assert.deepEqual(await taken(/got/), ["got 1: ", "got 2: "]);
  events.inherit = () => (applier.stop(), Promise.resolve(false));
  applier.push([proposed(3, [], "inheritance")]);
  assert.deepEqual(await taken(), []);
});

Deno.test("a full store is retried at once after space was released, and otherwise every 500 ms", async () => {
  const { applier, replica, events, clock, proposed, taken } = setUp();
  const attempts: number[] = [];
  replica.apply = () => attempts.push(clock.now()) < 4 ? Promise.reject(FULL) : Promise.resolve([]);
  events.freeSpace = () => attempts.length === 1;
  applier.push([proposed(1, [PUBLISH]), data("no-op", 2)]);
  await clock.advance(1000);
  assert.deepEqual(attempts, [0, 0, 500, 1000]);
  assert.deepEqual(await taken(/full|space/), ["the store is full or unavailable, retrying: no room", "space"]);
});

Deno.test("a snapshot replaces the run that found the store full, whose proposer learns no outcome", async () => {
  const { applier, replica, clock, proposed, taken } = setUp();
  replica.apply = () => Promise.reject(FULL);
  applier.push([proposed(1, [PUBLISH]), data("no-op", 2)]);
  void applier.hold();
  await clock.advance(500);
  await taken();
  applier.replaced({ index: 1, term: 1, membership: { ...NOBODY, index: 1 }, identity: "" });
  assert.deepEqual([await taken(), applier.membership.index, applier.isHeld], [["space", "lost 1"], 1, true]);
  applier.release();
  assert.deepEqual(await taken(), ["applied 2 1 32"]);
});

Deno.test("any other error stops the applier, and is reported unless it has stopped already", async () => {
  for (const isStopped of [false, true]) {
    const { applier, replica, proposed, taken } = setUp();
    replica.apply = () => Promise.reject(new Error("broken"));
    applier.push([proposed(1, [PUBLISH])]);
    if (isStopped) applier.stop();
    assert.deepEqual([await taken(), applier.idleAt], [isStopped ? [] : ["failed broken"], undefined]);
  }
});

Deno.test("a follower's batch ends at 256 KiB or when a read begins, and a stop cancels its timer", async () => {
  const { applier, proposals, clock } = setUp();
  const enqueue = (index: number, bytes: number) => {
    proposals.addReport(index, 1);
    applier.enqueue([data("facts", index, new Uint8Array(bytes - 32))]);
    return applier.applied;
  };
  assert.deepEqual([enqueue(1, 256 * 1024 - 32), enqueue(2, 32), enqueue(3, 32)], [0, 2, 2]);
  await applier.reached(3);
  assert.equal(clock.nextAt, 50);
  applier.stop();
  assert.equal(clock.nextAt, undefined);
});

Deno.test("waits end in the order of their indexes, after which a follower batches again", async () => {
  const { applier, proposals, clock } = setUp();
  const reached: number[] = [];
  for (const index of [2, 1]) void applier.reached(index).then(() => reached.push(index));
  for (const index of [1, 2, 3]) {
    proposals.addReport(index, 1);
    applier.enqueue([data("facts", index)]);
    await clock.settle();
    assert.deepEqual([reached, applier.applied], index === 1 ? [[1], 1] : [[1, 2], 2]);
  }
});

Deno.test("entries that take longer than a time slice leave the event loop a turn", async () => {
  const { applier, events, clock } = setUp();
  let late = 0;
  const now = clock.now.bind(clock);
  clock.now = () => now() + late;
  events.applied = () => late += 1;
  applier.push([1, 2, 3, 4].map((index) => data("no-op", index)));
  assert.equal(applier.applied, 2);
  await clock.until(() => applier.applied === 4, 100);
  assert.equal(applier.idleAt, 4);
});
