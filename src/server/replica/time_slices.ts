/** Splits long work into slices, one per turn, so that it does not block other work. */
import { type Clock, Pauses, SLICE_TIME } from "../../ports/clock.ts";
import type { Awaitable } from "../../protocol/units.ts";

/** A slice also ends after this many steps. */
const STEPS_MAX = 64;

/** Calls `step` until it returns `false`. The first slice runs synchronously. */
export function doInSlices(step: () => boolean, clock: Clock): Awaitable<void> {
  if (runSlice(step, clock)) return goOn(step, clock);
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
