/** Periodically reports how many messages have been processed. */
import type { Millis } from "../../protocol/units.ts";
import type { Invocation } from "./operator_command.ts";

const INTERVAL: Millis = 2_000;

export class Progress {
  readonly #call: Invocation;
  readonly #total: number;
  #toldAt: Millis;
  done = 0;

  constructor(call: Invocation, total: number) {
    this.#call = call;
    this.#total = total;
    this.#toldAt = call.clock.now();
  }

  add(count: number): void {
    this.done += count;
    const now = this.#call.clock.now();
    if (now - this.#toldAt < INTERVAL) return;
    this.#toldAt = now;
    const percent = Math.floor(100 * this.done / Math.max(this.done, this.#total));
    this.#call.report(`${percent} %: ${this.done} of ${this.#total} messages\n`);
  }
}
