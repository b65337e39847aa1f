import assert from "node:assert/strict";
import { TurnClock } from "../../tests/support/virtual/turn_clock.ts";
import { NotCommitted, type Replica } from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import type { Awaitable } from "../protocol/units.ts";
import { SoloJournal } from "./solo_journal.ts";

/** A replica that records its calls and applies as the test specifies. */
class Noting {
  readonly told: string[] = [];
  /** The results of the next calls of apply. Without one, a call completes at once. */
  readonly responses: (() => Awaitable<readonly Outcome[]>)[] = [];

  apply(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]> {
    this.told.push(`${index}: ${operations.map((each) => each.kind).join()}`);
    return this.responses.shift()?.() ?? operations.map((): Outcome => ({ kind: "done" }));
  }

  lead(): void {
    this.told.push("lead");
  }

  follow(): void {
    this.told.push("follow");
  }
}

const create: Operation = { kind: "create channel", channel: "foo" };
const leave: Operation = { kind: "disconnect", clientId: "me" };

async function started(replica: Noting, fatal: StoreFailed[] = [], batchesPublishes = false, clock = new TurnClock()) {
  const onFatal = (failure: StoreFailed) => fatal.push(failure);
  const journal = new SoloJournal({ clock, firstIndex: 100, batchesPublishes, onFatal });
  assert.equal(journal.mayServe, false);
  await journal.start(replica as unknown as Replica);
  return journal;
}

Deno.test("it leads from the start and applies at once, under indexes that grow", async () => {
  const replica = new Noting();
  const journal = await started(replica);
  assert.deepEqual([journal.role, journal.mayServe], ["Leader", true]);
  assert.deepEqual(journal.commit([create, leave]), [{ kind: "done" }, { kind: "done" }]);
  journal.commit([leave]);
  assert.deepEqual(replica.told, ["lead", "100: create channel,disconnect", "101: disconnect"]);
});

Deno.test("a burst of slow commits is spread over turns, and a publish does not overtake it", async () => {
  const [replica, clock] = [new Noting(), new TurnClock()];
  const journal = await started(replica, [], false, clock);
  const turns = new Set<number>();
  const slow = () => (turns.add(clock.spend(3)), []);
  replica.responses.push(slow, slow, slow, slow, slow, slow);
  const commits = [create, leave, create, leave, create, leave, { kind: "publish" } as Operation];
  await clock.finish(Promise.all(commits.map((operation) => journal.commit([operation]))));
  assert.deepEqual(replica.told.slice(1), commits.map(({ kind }, i) => `${100 + i}: ${kind}`));
  assert.equal(turns.size, 3);
});

Deno.test("batches that take time are applied one after the other", async () => {
  const replica = new Noting();
  const journal = await started(replica);
  const first = Promise.withResolvers<readonly Outcome[]>();
  replica.responses.push(() => first.promise);
  const responses = [journal.commit([create]), journal.commit([leave]), journal.commit([create])];
  await Promise.resolve();
  assert.deepEqual(replica.told, ["lead", "100: create channel"]);
  first.resolve([{ kind: "channel created", incarnation: 100 }]);
  assert.deepEqual(await Promise.all(responses), [
    [{ kind: "channel created", incarnation: 100 }],
    [{ kind: "done" }],
    [{ kind: "done" }],
  ]);
  assert.deepEqual(replica.told.slice(1), ["100: create channel", "101: disconnect", "102: create channel"]);
  assert.deepEqual(journal.commit([leave]), [{ kind: "done" }], "afterwards at once again");
});

Deno.test("where writes are slow, messages that wait are applied together, and nothing overtakes them", async () => {
  const replica = new Noting();
  const journal = await started(replica, [], true);
  const publish = (bytes: number): Operation => {
    const messages = { count: 1, bytes: new Uint8Array(bytes), bounds: new Int32Array(6) };
    return { kind: "publish", channel: "foo", time: 1n, messages };
  };
  const first = Promise.withResolvers<readonly Outcome[]>();
  replica.responses.push(
    () => first.promise,
    () => [1, 2, 3].map((first): Outcome => ({ kind: "published", first, count: 1 })),
  );
  const large = 4 * 1024 * 1024;
  const commits = [[publish(1)], [publish(1), publish(1)], [publish(large)], [publish(1)], [leave], [publish(1)]];
  const responses = commits.map((operations) => journal.commit(operations));
  first.resolve([{ kind: "published", first: 0, count: 1 }]);
  const firsts = (await Promise.all(responses.slice(0, 3))).map((outcomes) =>
    outcomes.map((outcome) => outcome.kind === "published" && outcome.first)
  );
  assert.deepEqual(firsts, [[0], [1, 2], [3]]);
  await Promise.all(responses);
  assert.deepEqual(replica.told.slice(1), [
    "100: publish",
    "101: publish,publish,publish",
    "102: publish",
    "103: disconnect",
    "104: publish",
  ]);
});

Deno.test("a full store refuses its batch and the next one goes on", async () => {
  const replica = new Noting();
  const fatal: StoreFailed[] = [];
  const journal = await started(replica, fatal);
  const full = new StoreFailed("full", "no room");
  replica.responses.push(() => {
    throw full;
  }, () => Promise.reject(full));
  const refusal = { name: "NotCommitted", code: "store", message: "no room", cause: full };
  assert.throws(() => journal.commit([create]), refusal);
  const later = journal.commit([create]);
  const next = journal.commit([leave]);
  await assert.rejects(later as Promise<unknown>, refusal);
  assert.deepEqual(await next, [{ kind: "done" }]);
  assert.deepEqual(fatal, []);
});

Deno.test("a disk failure leaves the outcome unknown and is reported as fatal", async () => {
  for (const code of ["io", "corrupt"] as const) {
    const replica = new Noting();
    const fatal: StoreFailed[] = [];
    const journal = await started(replica, fatal);
    const failure = new StoreFailed(code, "broken");
    replica.responses.push(() => Promise.reject(failure));
    await assert.rejects(journal.commit([create]) as Promise<unknown>, { name: "NotCommitted", code: "unknown" });
    assert.deepEqual(fatal, [failure]);
  }
});

Deno.test("an error that is not a store failure is rethrown", async () => {
  const replica = new Noting();
  const fatal: StoreFailed[] = [];
  const journal = await started(replica, fatal);
  const bug = new TypeError("a bug");
  replica.responses.push(() => {
    throw bug;
  });
  assert.throws(() => journal.commit([create]), bug);
  assert.deepEqual(fatal, []);
});

Deno.test("stop finishes the commit in flight, refuses the rest and then steps down", async () => {
  const replica = new Noting();
  const journal = await started(replica);
  const slow = Promise.withResolvers<readonly Outcome[]>();
  replica.responses.push(() => slow.promise);
  const inFlight = journal.commit([create]);
  const queued = journal.commit([leave]) as Promise<unknown>;
  const queuedFails = assert.rejects(queued, { name: "NotCommitted", code: "stopped" });
  const stopped = journal.stop();
  assert.deepEqual([journal.role, journal.mayServe], ["Shutdown", false]);
  slow.resolve([{ kind: "done" }]);
  assert.deepEqual(await inFlight, [{ kind: "done" }]);
  await queuedFails;
  await stopped;
  assert.equal(replica.told.at(-1), "follow");
  assert.throws(() => journal.commit([leave]), NotCommitted);
});
