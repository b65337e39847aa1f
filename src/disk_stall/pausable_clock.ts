/** The clock of the pausable part. During a stall it still tells the time, but fires no timers. */
import type { Cancel, Clock } from "../ports/clock.ts";
import type { Millis, Nanos } from "../protocol/units.ts";
import type { DiskStall } from "./disk_stall.ts";

export class PausableClock implements Clock {
  readonly #inner: Clock;
  readonly #stall: DiskStall;

  constructor(inner: Clock, stall: DiskStall) {
    this.#inner = inner;
    this.#stall = stall;
  }

  now(): Millis {
    return this.#inner.now();
  }

  wall(): Nanos {
    return this.#inner.wall();
  }

  wakeAt(at: Millis, wake: () => void): Cancel {
    let isCancelled = false;
    const cancel = this.#inner.wakeAt(at, () => {
      this.#stall.enter(() => {
        if (!isCancelled) wake();
      });
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  soon(run: () => void): void {
    this.#inner.soon(() => this.#stall.enter(run));
  }
}
