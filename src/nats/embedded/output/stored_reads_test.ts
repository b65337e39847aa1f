import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection } from "../../../ports/network.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { Outbox, STALLED } from "./outbox.ts";
import { Slabs } from "./slabs.ts";
import { StoredReads } from "./stored_reads.ts";

const LIMIT = 6_400_000, PORTION = 100_000;

async function setUp() {
  const clock = new VirtualClock();
  await clock.advance(1);
  let pause: PromiseWithResolvers<void> | undefined;
  const reads = new StoredReads({ limit: LIMIT, crowded: () => pause?.promise, arePeersCrowded: true }, clock, {
    maxPayload: 400_000,
  });
  const started: string[] = [];
  return {
    clock,
    started,
    crowd: () => void (pause ??= Promise.withResolvers()),
    clear() {
      pause?.resolve();
      pause = undefined;
    },
    /** Returns an outbox with a write of `bytes` in flight. */
    receiver(bytes: number): Outbox & { take(): void } {
      const written = Promise.withResolvers<void>();
      const connection: Pick<Connection, "write"> = { write: () => written.promise };
      const outbox = new Outbox(connection as Connection, new Slabs(), clock, { writeFailed() {} });
      outbox.write(new Uint8Array(bytes));
      outbox.flush();
      return Object.assign(outbox, { take: () => written.resolve() });
    },
    run(name: string, to: Outbox[] = [], read = (bytes: number): Awaitable<number> => bytes): Awaitable<number> {
      return reads.run({ next: () => to.slice(0, 1), all: () => to }, (bytes) => (started.push(name), read(bytes)));
    },
  };
}

Deno.test("a read waits for its own receiver only, until that has taken its portion or has closed", async () => {
  const { clock, started, receiver, run } = await setUp();
  const [slow, leaving] = [receiver(PORTION + 1), receiver(PORTION + 1)];
  const later = [run("a", [slow]), run("b", [slow]), run("c", [leaving])];
  await clock.advance(250);
  assert.equal(run("other", [receiver(PORTION)]), PORTION);
  slow.take();
  leaving.close();
  await clock.settle();
  assert.deepEqual(started.toSorted(), ["a", "b", "c", "other"]);
  assert.deepEqual([await Promise.all(later), clock.nextAt], [[PORTION, PORTION, PORTION], undefined]);
});

Deno.test("a read waits for a stalled receiver only while no other one wants the messages", async () => {
  const { clock, started, receiver, run } = await setUp();
  const stalled = receiver(2 * PORTION);
  const joined = [stalled];
  void run("joined", joined);
  void run("shared", [stalled, receiver(0)]);
  await clock.advance(STALLED - 1);
  assert.deepEqual(started, []);
  await clock.advance(STALLED);
  assert.deepEqual(started, ["shared"]);
  joined.push(receiver(0));
  await clock.advance(100);
  assert.deepEqual(started, ["shared", "joined"]);
});

Deno.test("reads take turns with other traffic that keeps their receiver busy", async () => {
  const { clock, started, run } = await setUp();
  let take = () => {};
  const connection: Pick<Connection, "write"> = { write: () => new Promise((resolve) => take = resolve) };
  const busy = new Outbox(connection as Connection, new Slabs(), clock, { writeFailed() {} });
  for (let i = 0; i < 2; i++) busy.write(new Uint8Array(2 * PORTION));
  busy.flush();
  for (const name of ["a", "b"]) void run(name, [busy]);
  await clock.settle();
  const counts: number[] = [];
  for (let i = 0; i < 4; i++) {
    busy.write(new Uint8Array(2 * PORTION));
    take();
    await clock.advance(300);
    counts.push(started.length);
  }
  assert.deepEqual([counts, started], [[0, 1, 1, 2], ["a", "b"]]);
});

Deno.test("reads get room in the order of their arrival, and one each time that others take it first", async () => {
  const { clock, started, crowd, clear, run } = await setUp();
  crowd();
  for (const name of ["a", "b", "c"]) void run(name);
  await clock.advance(1_000);
  assert.deepEqual(started, []);
  clear();
  crowd();
  await clock.settle();
  assert.deepEqual(started, ["a"]);
  clear();
  void run("d");
  await clock.settle();
  assert.deepEqual(started, ["a", "b", "c", "d"]);
});

Deno.test("portions shrink while many reads wait, and grow again", async () => {
  const { clock, crowd, clear, run } = await setUp();
  crowd();
  const portions = Promise.all(Array.from({ length: 65 }, () => run("")));
  clear();
  await clock.settle();
  assert.deepEqual([(await portions)[0], run("")], [PORTION / 4, PORTION]);
});

Deno.test("only a few reads wait for their store at once, and a failed one frees its place", async () => {
  const { clock, started, run } = await setUp();
  const [failing, hanging] = [Promise.withResolvers<number>(), Promise.withResolvers<number>()];
  const failed = assert.rejects(async () => await run("failing", [], () => failing.promise), /the store/);
  for (let i = 0; i < 3; i++) void run("hanging", [], () => hanging.promise);
  const thrown = assert.rejects(async () => await run("throwing", [], () => assert.fail("a bug")), /a bug/);
  for (let i = 0; i < 3; i++) void run("later", [], () => hanging.promise);
  await clock.settle();
  assert.equal(started.length, 4);
  failing.reject(new Error("the store"));
  await Promise.all([failed, thrown, clock.settle()]);
  assert.deepEqual(started.slice(4), ["throwing", "later"]);
});
