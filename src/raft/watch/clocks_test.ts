import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { type Log, silentLog } from "../../ports/log.ts";
import { Clocks } from "./clocks.ts";

class LogLines {
  readonly lines: string[] = [];
  readonly log: Log = { ...silentLog, warn: (line: string) => void this.lines.push(line) };
}

Deno.test("a clock that is more than a minute off is warned of once", () => {
  const clock = new VirtualClock();
  const { log, lines } = new LogLines();
  const clocks = new Clocks(clock, log);
  const wall = Number(clock.wall() / 1_000_000n);
  clocks.heard("b", wall + 90_000);
  clocks.heard("c", 0);
  clocks.heard("c", wall - 59_000);
  clocks.heard("b", wall + 90_000);
  assert.deepEqual(lines, [`the clock of node "b" is 90 s ahead of this node's: the cluster follows most clocks`]);
});

Deno.test("a jump of the wall clock is logged", () => {
  const clock = new VirtualClock();
  const { log, lines } = new LogLines();
  const clocks = new Clocks(clock, log);
  clock.shiftWall(9_000_000_000n);
  clocks.heard("b", 0);
  clock.shiftWall(-60_000_000_000n);
  clocks.heard("b", 0);
  clocks.heard("b", 0);
  clock.shiftWall(3_600_000_000_000n);
  clocks.heard("b", 0);
  assert.deepEqual(lines, [
    "the wall clock of this node went back by 60 s",
    "the wall clock of this node went forward by 3600 s",
  ]);
});

Deno.test("disagreeing clocks are reported while their members respond", async () => {
  const clock = new VirtualClock();
  const clocks = new Clocks(clock, silentLog);
  const wall = Number(clock.wall() / 1_000_000n);
  clocks.heard("b", wall - 600_000);
  clocks.heard("c", wall + 59_000);
  assert.deepEqual(clocks.skewsFrom("a"), ['the clocks of nodes "a" and "b" are 600 s apart: set them right']);
  assert.deepEqual(clocks.skewsFrom("d"), ['the clocks of nodes "b" and "d" are 600 s apart: set them right']);
  await clock.advance(5_000);
  assert.deepEqual(clocks.skewsFrom("a"), []);
});
