import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { Context } from "./context.ts";
import { countAbove, FilterBatch } from "./filter_batch.ts";
import { LegacyRemovals } from "./legacy_removals.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";

Deno.test("repeated requests and consecutive sequences share an effect, until another effect or a take", () => {
  const driver = new StreamDriver();
  const [a, b] = [driver.named("a"), driver.named("b")];
  const context = new Context(driver.machine.state, {
    heartbeatInterval: 0,
    heartbeatTimeout: 0,
    heartbeatFailCount: 0,
  });
  const taken = () => context.take().map((each) => "sequences" in each ? `${each.kind} ${each.sequences}` : each.kind);
  const ask = () => {
    context.askDispatch(a);
    context.askMore(driver.own);
    context.debug(() => "line");
    context.acked(a.sub, 1);
    context.askDispatch(a);
    context.askDispatch(a);
    context.acked(a.sub, 2);
  };
  ask();
  assert.deepEqual(taken(), ["acked 1,2"]);
  context.leading = true;
  ask();
  assert.deepEqual(taken(), ["dispatch", "more", "acked 1,2", "dispatch"]);
  ask();
  context.acked(b.sub, 3);
  context.sent(b.sub, 4);
  context.log("warn", "line");
  context.sent(b.sub, 5);
  assert.deepEqual(taken(), ["dispatch", "acked 1,2", "acked 3", "sent 4", "log", "sent 5"]);
});

Deno.test("consumers that take no batches are told of 500,000 changes in all, and then count again", () => {
  const batch = new FilterBatch(Array.from({ length: 1_001 }, (_, i) => i), (member) => member === 0);
  const told = Array.from({ length: 501 }, (_, i) => batch.record(i % 2 === 0 ? "added" : "removed", i).length);
  assert.deepEqual([told.slice(-2), batch.skipped.length, batch.batched], [[1_000, 0], 1_000, [0]]);
  assert.deepEqual([0, 1, 3].map((sequence) => countAbove([1, 3], sequence)), [2, 1, 0]);
});

Deno.test("the records of releases without checkpoints remove below their floors, and the listed runs", () => {
  const records = new Map([[STREAM_KEY, "{}"], ["floor/a", "3"], ["floor/b.*", "2"], ["gone", "4 5"]]);
  const removedOn = (subject: string) => {
    const [legacy, bytes] = [new LegacyRemovals(records), new TextEncoder().encode(subject)];
    return [1, 2, 3, 4, 5, 6].filter((sequence) => legacy.has(sequence, { bytes, start: 0, end: bytes.length }));
  };
  assert.deepEqual(["a", "b.c", "c"].map(removedOn), [[1, 2, 4, 5], [1, 4, 5], [4, 5]]);
});
