import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { ClockSteps, EARLIEST_NOW } from "./clock_steps.ts";

Deno.test("no age exceeds the time that has passed, however the clock steps, and the cutoff agrees with the ages", () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = new SeededRandom(seed);
    let [now, elapsed] = [EARLIEST_NOW * 2n, 0n];
    let steps = new ClockSteps("", now);
    const stamps: { time: bigint; elapsed: bigint }[] = [];
    for (let i = 0; i < 30; i++) {
      const by = BigInt(random.between(1, 1_000));
      const event = random.pick(["pass", "pass", "forward", "back", "restart"]);
      if (event === "pass") [now, elapsed] = [now + by, elapsed + by];
      if (event === "forward") steps.skip(now, now += by);
      if (event === "back") steps.rewind(by), now -= by;
      if (event === "restart") steps = new ClockSteps(steps.toString(), now);
      stamps.push({ time: now, elapsed });
      for (const stamp of stamps) {
        const age = now - steps.movedPast(stamp.time);
        assert.ok(age <= elapsed - stamp.elapsed, `seed ${seed}`);
        assert.equal(stamp.time <= steps.cutoff(by, now), age >= by, `seed ${seed}`);
      }
    }
  }
});

Deno.test("a step that is undone leaves no trace, also if that happens between two processes", () => {
  const steps = new ClockSteps("100-5000", 5_010n);
  assert.equal(steps.movedPast(90n), 4_990n);
  steps.rewind(4_900n);
  assert.equal(steps.toString(), "");
  assert.equal(new ClockSteps("100-5000", 110n).movedPast(90n), 100n);
});
