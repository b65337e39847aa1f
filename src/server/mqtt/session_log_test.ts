import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import { SessionLog } from "./session_log.ts";

/** A log whose commits are scheduled, but never run. */
function idleLog(): { log: SessionLog; scheduled: unknown[] } {
  const scheduled: unknown[] = [];
  const clock = { now: () => 0, soon: (run: unknown) => void scheduled.push(run), wakeAt: () => () => {} };
  const channel = { last: 0, stream: { index: { size: 0 } } };
  return {
    log: new SessionLog(
      { clock, memory: ampleMemory(), deliveries: { limit: Infinity } } as never,
      channel as never,
      assert.ifError,
    ),
    scheduled,
  };
}

Deno.test("a batch is full at 2,048 records or a megabyte", () => {
  for (const [size, fitting] of [[1, 2_048], [100_000, 11]] as const) {
    const { log } = idleLog();
    let count = 0;
    for (; count < 3_000 && log.whenReady() === undefined; count++) log.append("s", new Uint8Array(size));
    assert.equal(count, fitting);
  }
});

Deno.test("a batch that deferred records have filled is committed once somebody waits for it", () => {
  const { log, scheduled } = idleLog();
  for (let i = 0; i < 2_048; i++) log.appendDeferred("s", new Uint8Array(0));
  assert.equal(scheduled.length, 0);
  assert.notEqual(log.whenReady(), undefined);
  assert.equal(scheduled.length, 1);
});
