/** Detects a silent peer: one that hangs, or whose host has vanished. */
import type { Cancel, Clock } from "../../ports/clock.ts";

/** The interval of the checks. */
const INTERVAL = 5_000;

/** The number of checks without progress after which the peer is given up. Streaming clients wait no longer either. */
const LIMIT = 3;

export interface Watched {
  /** A number that changes with each sign of life. */
  readonly progress: () => number;
  /** Asks for a sign of life. */
  readonly ask: () => void;
  /** Called once, when the peer has been silent for too long. */
  readonly onSilence: () => void;
}

/** Starts the watch, and returns the function that cancels it. */
export function watchForSilence(clock: Clock, { progress, ask, onSilence }: Watched): Cancel {
  let last = progress();
  let silent = 0;
  let cancel: Cancel;
  const look = () => {
    const now = progress();
    silent = now === last ? silent + 1 : 0;
    last = now;
    if (silent === LIMIT) return onSilence();
    wait();
    if (silent > 0) ask();
  };
  const wait = () => cancel = clock.wakeAt(clock.now() + INTERVAL, look);
  wait();
  return () => cancel();
}
