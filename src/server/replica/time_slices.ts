/** Splits long work into slices, one per turn, so that it does not block other work. */
import { type Clock, Pauses } from "../../ports/clock.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";

/** The limits of one slice, in steps and in time. */
const STEPS_MAX = 64;
const SLICE_TIME: Millis = 5;

/** Calls `step` until it returns `false`. The first slice runs synchronously. */
export function doInSlices(step: () => boolean, clock: Clock): Awaitable<void> {
  if (runSlice(step, clock)) return goOn(step, clock);
}

/** Returns whether there is more to do. */
function runSlice(step: () => boolean, clock: Clock): boolean {
  const begun = clock.now();
  for (let i = 0; i < STEPS_MAX && clock.now() - begun < SLICE_TIME; i++) if (!step()) return false;
  return true;
}

async function goOn(step: () => boolean, clock: Clock): Promise<void> {
  const pauses = new Pauses(clock);
  do await pauses.pause(); while (runSlice(step, clock));
}
