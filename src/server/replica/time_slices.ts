/** Splits long work into slices, one per turn, so that it does not block other work. */
import { type Clock, Pauses, SLICE_TIME } from "../../ports/clock.ts";
import type { Steps } from "../../protocol/steps.ts";
import { type Awaitable, isLater } from "../../protocol/units.ts";

/** A slice also ends after this many steps. */
const STEPS_MAX = 64;

/** Calls `step` until it returns `false`. The first slice runs synchronously. */
export function doInSlices(step: () => boolean, clock: Clock): Awaitable<void> {
  if (runSlice(step, clock)) return goOn(step, clock);
}

/** As {@link doInSlices}, and returns the result of the steps. */
export function runInSlices<Result>(steps: Steps<Result>, clock: Clock): Awaitable<Result> {
  let last: IteratorResult<void, Result>;
  const done = doInSlices(() => (last = steps.next()).done !== true, clock);
  const result = () => last.value as Result;
  return isLater(done) ? done.then(result) : result();
}

/** Runs at least one step. Returns whether there is more to do. */
function runSlice(step: () => boolean, clock: Clock): boolean {
  const begun = clock.now();
  for (let steps = 1; step(); steps++) if (steps === STEPS_MAX || clock.now() - begun >= SLICE_TIME) return true;
  return false;
}

async function goOn(step: () => boolean, clock: Clock): Promise<void> {
  const pauses = new Pauses(clock);
  do await pauses.pause(); while (runSlice(step, clock));
}
