import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import { type Log, silentLog } from "../../ports/log.ts";
import { Clocks } from "./clocks.ts";

class LogLines {
  readonly lines: string[] = [];
  readonly log: Log = { ...silentLog, warn: (line: string) => void this.lines.push(line) };
}

const VOTERS = ["a", "b", "c"];

Deno.test("clocks agree while a majority's recent readings do, and a jump of the local clock counts at once", async () => {
  const clock = new VirtualClock();
  const clocks = new Clocks(clock, silentLog);
  const wall = () => Number(clock.wall() / 1_000_000n);
  assert.ok(!clocks.agree(VOTERS, "a"), "nobody was heard");
  clocks.heard("b", wall() + 59_000);
  clocks.heard("c", wall() + 3_600_000);
  assert.ok(clocks.agree(VOTERS, "a"));
  await clock.advance(4_000);
  assert.ok(clocks.agree(VOTERS, "a"));
  clock.shiftWall(7_200_000_000_000n);
  assert.ok(!clocks.agree(VOTERS, "a"), "before the others are heard again");
  clock.shiftWall(-7_200_000_000_000n);
  clocks.heard("c", wall());
  clocks.heard("b", wall());
  await clock.advance(4_900);
  assert.ok(!clocks.agree(VOTERS, "a"), "two of them jumped");
  for (let i = 0; i < 12; i++) {
    clocks.heard("b", wall());
    await clock.advance(4_900);
  }
  assert.ok(clocks.agree(VOTERS, "a"), "this one goes evenly again");
  await clock.advance(101);
  assert.ok(!clocks.agree(VOTERS, "a"), "too long ago");
});

Deno.test("a clock that was just corrected does not confirm one that just went wrong", async () => {
  const clock = new VirtualClock();
  const clocks = new Clocks(clock, silentLog);
  const ahead = 600_000;
  const wall = () => Number(clock.wall() / 1_000_000n);
  for (const id of ["b", "c"]) clocks.heard(id, wall());
  await clock.advance(1_000);
  clocks.heard("b", wall() + ahead);
  await clock.advance(4_000);
  clock.shiftWall(BigInt(ahead) * 1_000_000n);
  assert.ok(!clocks.agree(VOTERS, "a"), "what was heard of b is from before it was set right");
  clocks.heard("b", wall());
  assert.ok(!clocks.agree(VOTERS, "a"), "for a moment both were wrong");
  clocks.heard("b", wall() - ahead);
  clocks.heard("c", wall() - ahead);
  assert.ok(!clocks.agree(VOTERS, "a"));
});

Deno.test("a clock that is more than a minute off does not count, and is warned of", async () => {
  const clock = new VirtualClock();
  const { log, lines } = new LogLines();
  const clocks = new Clocks(clock, log);
  const wall = (ahead: number) => Number(clock.wall() / 1_000_000n) + ahead;
  const voters = ["a", "b", "c"];
  assert.equal(clocks.agree(voters, "a"), false);
  assert.equal(clocks.agree(["a"], "a"), true);
  clocks.heard("b", wall(90_000));
  clocks.heard("c", 0);
  assert.equal(clocks.agree(voters, "a"), false);
  clocks.heard("c", wall(-59_000));
  assert.equal(clocks.agree(voters, "a"), true);
  await clock.advance(6_000);
  assert.equal(clocks.agree(voters, "a"), false);
  clocks.heard("b", wall(90_000));
  assert.deepEqual(lines, [`the clock of node "b" is 90 s ahead of this node's: expiry waits until most clocks agree`]);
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
