import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed, type FileFailure } from "../../../ports/files.ts";
import { OutcomeUnknown, type StoreFailed } from "../../../ports/store.ts";
import { DelayedFlush } from "./delayed_flush.ts";
import { DiskWriter, type WriteSteps } from "./disk_writer.ts";
import { type Flushable, FlushQueue } from "./flush_queue.ts";
import { Slots } from "./slots.ts";

const failure = (code: FileFailure) => new FileFailed(code, "path", code);

/** A log whose calls are recorded. `errors` has what the next calls of each kind throw. */
function fixture(probe?: () => void) {
  const clock = Object.assign(new VirtualClock(), { time: 0, now: () => clock.time });
  const writer = new DiskWriter(true, clock, probe);
  const [done, errors] = [[] as string[], {} as Record<string, FileFailure[]>];
  const call = (kind: string) => {
    done.push(kind);
    const code = errors[kind]?.shift();
    if (code !== undefined) throw failure(code);
  };
  const file = { syncNow: () => call("block"), sync: async () => call("sync") };
  const log = {
    ...{ dirty: true, makesFiles: false, unflushed: 0, frees: false, losesMore: false },
    *writeSteps(): WriteSteps {
      try {
        call("write");
        yield [file];
      } finally {
        call("end");
      }
    },
    flushLogged: () => false,
    flushed: () => call("flushed"),
    rollBack: () => (call("roll back"), log.losesMore),
    cut: () => call("cut"),
    reclaimSpace: () => log.frees,
  };
  const queue = new FlushQueue(writer, log as Flushable, "messages");
  const flush = async () => {
    const code = await (async () => await queue.flush())().catch((error: StoreFailed) =>
      error instanceof OutcomeUnknown ? "unknown" : error.code
    );
    return [...done.splice(0), ...code ? [code] : []].join(", ");
  };
  return { clock, writer, queue, log, errors, flush, done, file };
}

Deno.test("an fsync blocks only for the sole dirty log on a quick disk, and for every 50th on a slow one", async () => {
  const { clock, writer, flush } = fixture();
  writer.dirty.messages = 1;
  assert.equal(await flush(), "write, block, end, flushed");
  writer.dirty.messages = 2;
  assert.equal(await flush(), "write, sync, end, flushed");
  const blocksAfter = (latency: number) => {
    writer.measure({ syncNow: () => void (clock.time += latency), sync: async () => {} });
    return Array.from({ length: 100 }).filter(() => writer.mayBlock()).length;
  };
  assert.deepEqual([5, 0.5, 0, 10, 0, 0].map(blocksAfter), [2, 2, 100, 2, 2, 100]);
});

for (const dirty of [1, 2]) {
  Deno.test(`a full disk is tried again after space was freed, and else rolls back, with ${dirty} dirty logs`, async () => {
    const { writer, queue, log, errors, flush } = fixture();
    writer.dirty.messages = dirty;
    errors.write = ["full"];
    assert.equal(await flush(), "write, end, roll back, cut, full");
    [errors.write, log.frees] = [["full"], true];
    assert.match(await flush(), /^write, end, write, \w+, end, flushed$/);
    [errors.write, log.losesMore] = [["full", "full"], true];
    await flush();
    assert.throws(() => queue.check(), { code: "full" });
    assert.match(await flush(), /^write, \w+, end, flushed$/);
  });

  Deno.test(`a rollback that is not cut leaves the outcome unknown, with ${dirty} dirty logs`, async () => {
    const { writer, errors, flush } = fixture();
    writer.dirty.messages = dirty;
    Object.assign(errors, { write: ["full"], cut: ["denied", "denied"] });
    assert.deepEqual([await flush(), await flush()], ["write, end, roll back, cut, unknown", "cut, full"]);
    assert.match(await flush(), /^cut, write/);
    assert.match(await flush(), /^write/);
    Object.assign(errors, { write: ["full"], cut: ["other"] });
    assert.deepEqual([await flush(), await flush()], ["write, end, roll back, cut, io", "io"]);
  });

  Deno.test(`a failed fsync ends one log if the disk still works, and else the store, with ${dirty} dirty logs`, async () => {
    for (const probed of [undefined, "full", "other"] as const) {
      const { writer, log, errors, flush } = fixture(() => {
        if (probed !== undefined) throw failure(probed);
      });
      Object.assign(errors, { block: ["other"], sync: ["other"] });
      [writer.dirty.messages, log.frees] = [dirty, true];
      const isFatal = probed === "other";
      assert.match(await flush(), isFatal ? /^write, \w+, end, io$/ : /^write, \w+, end, roll back, cut, full$/);
      assert.deepEqual([await flush(), writer.failure !== undefined], [isFatal ? "io" : "full", isFatal]);
    }
  });
}

Deno.test("a background fsync is fatal unless the file could not be opened, and waits for the others", async () => {
  for (const [code, expected] of [["too-many-open", "full"], ["full", "io"], ["other", "io"]] as const) {
    const { writer, errors, file, done } = fixture(() => {});
    errors.sync = [code];
    const steps = function* (): WriteSteps {
      yield [file, file];
    };
    await assert.rejects(writer.runBeside(steps()), { code: expected });
    assert.deepEqual([done, writer.failure?.code], [["sync", "sync"], expected === "io" ? "io" : undefined]);
  }
});

Deno.test("flushes during a flush share the next one", async () => {
  const { writer, queue, done } = fixture();
  writer.dirty.messages = 2;
  for (let round = 0; round < 2; round++) {
    await Promise.all([queue.flush(), queue.flush(), queue.flush()]);
    assert.equal(done.splice(0).filter((each) => each === "flushed").length, 2);
  }
  void queue.flush();
  await queue.whenIdle();
  assert.equal(done.at(-1), "flushed");
});

Deno.test("a deferred flush starts at its lag or above 1 MiB, and is waited for above 4 MiB or after a full disk", async () => {
  const { clock, writer, queue, log, errors, done } = fixture();
  const delayed = new DelayedFlush(queue, log, 50, clock);
  writer.dirty.messages = 2;
  const kindOf = async (wait: number, unflushed = 0) => {
    [clock.time, log.unflushed] = [clock.time + wait, unflushed];
    const result = delayed.flush();
    await result;
    await clock.settle();
    return done.splice(0).length === 0 ? "deferred" : result === undefined ? "started" : "awaited";
  };
  const cases = [[0, 0], [49, 2 ** 20], [1, 0], [0, 0], [0, 2 ** 20 + 1], [0, 2 ** 22], [0, 2 ** 22 + 1]] as const;
  const kinds = [];
  for (const [wait, unflushed] of cases) kinds.push(await kindOf(wait, unflushed));
  assert.deepEqual(kinds, ["deferred", "deferred", "started", "deferred", "started", "started", "awaited"]);
  errors.write = ["full"];
  assert.deepEqual([await kindOf(0, 2 ** 21), await kindOf(0), await kindOf(0)], ["started", "awaited", "deferred"]);
  [writer.dirty.messages, errors.write] = [1, ["full"]];
  assert.equal(await kindOf(50), "started");
  errors.write = ["other"];
  for (let i = 0; i < 2; i++, log.dirty = false) assert.throws(() => delayed.flush(), { code: "io" });
});

Deno.test("slots limit the running jobs, also after a failure", async () => {
  const slots = new Slots(2);
  for (let round = 0; round < 2; round++) {
    let [running, most] = [0, 0];
    const job = async () => {
      most = Math.max(most, ++running);
      await Promise.resolve();
      if (running-- === 2) throw new Error("failed");
    };
    await Promise.allSettled(Array.from({ length: 5 }, () => slots.run(job)));
    assert.equal(most, 2);
  }
});
