/** Measures how long this process does not run its event loop, so that a timeout can be told from a pause. */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

const INTERVAL: Millis = 100;

/** Starts measuring. The result stops that, and returns the total delay of the timers. */
export function watchPauses(clock: Clock): () => Millis {
  let [paused, due] = [0, clock.now()];
  let cancel: Cancel = () => {};
  const tick = (): void => {
    paused += Math.max(0, clock.now() - due);
    due = clock.now() + INTERVAL;
    cancel = clock.wakeAt(due, tick);
  };
  tick();
  return () => {
    cancel();
    return paused + Math.max(0, clock.now() - due);
  };
}
