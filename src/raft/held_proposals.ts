/**
 * The proposals that arrive during a leadership transfer. If it succeeds, the next leader executes their requests. If it
 * fails, no other node does, so this leader proposes them after all, in their order.
 */
import type { Cancel, Clock } from "../ports/clock.ts";
import type { Millis } from "../protocol/units.ts";

interface Held {
  readonly propose: () => void;
  readonly reject: (error: Error) => void;
}

export class HeldProposals {
  readonly #clock: Clock;
  readonly #timeout: Millis;
  readonly #held: Held[] = [];
  #cancelRelease: Cancel | undefined;

  /** `timeout` limits the wait if one transfer follows another. */
  constructor(clock: Clock, timeout: Millis) {
    this.#clock = clock;
    this.#timeout = timeout;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** Calls `propose` when the proposals are released, and returns its result. */
  hold<T>(propose: () => Promise<T>): Promise<T> {
    this.#cancelRelease ??= this.#clock.wakeAt(this.#clock.now() + this.#timeout, () => this.#release());
    return new Promise((resolve, reject) => this.#held.push({ propose: () => resolve(propose()), reject }));
  }

  /** The transfer has failed. The proposals wait until the node's turn has returned. */
  releaseSoon(): void {
    this.#clock.soon(() => this.#release());
  }

  /** This node no longer leads. */
  refuse(error: Error): void {
    for (const { reject } of this.#take()) reject(error);
  }

  #release(): void {
    for (const { propose } of this.#take()) propose();
  }

  #take(): Held[] {
    this.#cancelRelease?.();
    this.#cancelRelease = undefined;
    return this.#held.splice(0);
  }
}
