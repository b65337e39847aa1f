/** The machine's clock. */
import type { Cancel, Clock } from "../ports/clock.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../protocol/units.ts";
import { PollingQueue } from "./polling_queue.ts";
import { isCurrentRuntime } from "./runtime_version.ts";
import { wallTime } from "./wall_time.ts";

/** The longest delay of `setTimeout`, in milliseconds. A longer wait takes several timers. */
const longestTimer = 2 ** 31 - 1;
/** The runtime's defaults: see `runtime_environment.ts`. */
const DEFAULT_INTERVALS = { DENO_TOKIO_EVENT_INTERVAL: 61, DENO_TOKIO_GLOBAL_QUEUE_INTERVAL: 31 };

/** All clocks share one queue, because they share one event loop. */
let endOfTurn: ((run: () => void) => void) | undefined;

/** The clock that a running server uses. */
export function systemClock(): Clock {
  return new SystemClock(endOfTurn ??= endOfTurnQueue());
}

function endOfTurnQueue(): (run: () => void) => void {
  // Deno before 2.9 takes over a millisecond for an immediate; a message port is faster there.
  const soon = isCurrentRuntime ? afterThisTurn : messagePortQueue();
  const turnsPerPoll = Math.max(...Object.entries(DEFAULT_INTERVALS).map(([name, usual]) => setting(name) || usual));
  return turnsPerPoll <= 2 ? soon : new PollingQueue({ soon, now: () => performance.now(), turnsPerPoll }).soon;
}

/** Returns 0 if the variable is not set or not readable. */
function setting(variable: string): number {
  const isReadable = Deno.permissions.querySync({ name: "env", variable }).state === "granted";
  return isReadable ? Number(Deno.env.get(variable) ?? 0) : 0;
}

/** Exported for tests. `soon` runs a function at the end of the current turn. */
export class SystemClock implements Clock {
  readonly #soon: (run: () => void) => void;

  constructor(soon: (run: () => void) => void) {
    this.#soon = soon;
  }

  now(): Millis {
    return performance.now();
  }

  wall(): Nanos {
    return nanosFromMillis(wallTime());
  }

  wakeAt(at: Millis, wake: () => void): Cancel {
    const first = at - performance.now();
    if (first <= 0) return this.#wakeSoon(wake);
    const after = (wait: Millis) => setTimeout(check, Math.min(Math.ceil(wait), longestTimer));
    // A timer may fire slightly early, and its delay is limited. In both cases it is set again.
    const check = () => {
      const wait = at - performance.now();
      if (wait <= 0) wake();
      else timer = after(wait);
    };
    let timer = after(first);
    return () => clearTimeout(timer);
  }

  soon(run: () => void): void {
    this.#soon(run);
  }

  #wakeSoon(wake: () => void): Cancel {
    let cancelled = false;
    this.#soon(() => {
      if (!cancelled) wake();
    });
    return () => {
      cancelled = true;
    };
  }
}

function afterThisTurn(run: () => void): void {
  setImmediate(run);
}

/**
 * As {@link afterThisTurn}, using a message port. The port is closed while nothing is queued, so that it does not keep
 * the process alive.
 */
export function messagePortQueue(): (run: () => void) => void {
  let queue: (() => void)[] = [];
  let channel: MessageChannel | undefined;
  const drain = () => {
    const due = queue;
    queue = [];
    try {
      while (due.length > 0) due.shift()!();
    } finally {
      // The functions left after an exception, and those added meanwhile, run in the next turn.
      queue = [...due, ...queue];
      if (queue.length > 0) channel!.port2.postMessage(0);
      else {
        channel!.port1.close();
        channel!.port2.close();
        channel = undefined;
      }
    }
  };
  return (run) => {
    queue.push(run);
    if (channel !== undefined) return;
    channel = new MessageChannel();
    channel.port1.onmessage = drain;
    channel.port2.postMessage(0);
  };
}
