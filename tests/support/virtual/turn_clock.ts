/** A clock for tests of time slices: work advances it within a turn, which a virtual clock never does. */
import type { Cancel, Clock } from "../../../src/ports/clock.ts";
import { VirtualClock } from "./virtual_clock.ts";

export class TurnClock implements Clock {
  #now = 0;
  #turn = 0;
  readonly #due: (() => void)[] = [];

  now(): number {
    return this.#now;
  }

  wall(): bigint {
    return 0n;
  }

  wakeAt(): Cancel {
    throw new Error("a TurnClock has no timers");
  }

  soon(run: () => void): void {
    this.#due.push(run);
  }

  /** Lets time pass within the current turn, and returns the turn's number. */
  spend(time: number): number {
    this.#now += time;
    return this.#turn;
  }

  /** Runs turns until nothing is scheduled, and returns `result`. */
  async finish<T>(result: Promise<T>): Promise<T> {
    const microtasks = new VirtualClock();
    for (await microtasks.settle(); this.#due.length > 0; await microtasks.settle()) {
      this.#turn++;
      for (const run of this.#due.splice(0)) run();
    }
    return result;
  }
}
