import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import type { Clock } from "../../ports/clock.ts";
import { FileFailed, type FileFailure } from "../../ports/files.ts";
import { PostponableWrites } from "./postponable_writes.ts";

Deno.test("a write that finds no space is attempted every 250 ms, and each shortage is logged once", () => {
  let now = 0;
  const log = new RecordingLog();
  const writes = new PostponableWrites({ now: () => now } as Clock, log);
  const attemptAt = (at: number, code?: FileFailure) => {
    now = at;
    return writes.attempt(() => code && assert.fail(new FileFailed(code, "member", "no space")));
  };
  assert.deepEqual([attemptAt(0, "full"), attemptAt(249), attemptAt(250, "full")], [false, false, false]);
  assert.deepEqual([attemptAt(499), attemptAt(500), attemptAt(500, "full")], [false, true, false]);
  assert.deepEqual(log.lines, Array(2).fill("WRN cluster log: no space. It is written later"));
  assert.throws(() => attemptAt(750, "other"), FileFailed);
});
