/** Reports how far a long step has come, at most every few seconds. */
import type { Clock } from "../../ports/clock.ts";
import { formatBytes } from "../../protocol/measures.ts";
import type { Millis } from "../../protocol/units.ts";

const INTERVAL: Millis = 3_000;

export class Progress {
  readonly #clock: Pick<Clock, "now">;
  readonly #report: (text: string) => void;
  #verb = "";
  #total = 0;
  #done = 0;
  #began: Millis = 0;
  #reported: Millis = 0;

  constructor(clock: Pick<Clock, "now">, report: (text: string) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** `verb` is a past participle, such as `verified`; `total` is in bytes. */
  begin(verb: string, total: number): void {
    this.#verb = verb;
    this.#total = total;
    this.#done = 0;
    this.#began = this.#reported = this.#clock.now();
  }

  add(bytes: number): void {
    this.#done = Math.min(this.#total, this.#done + bytes);
    const now = this.#clock.now();
    if (now - this.#reported < INTERVAL || this.#done === 0) return;
    this.#reported = now;
    const left = Math.ceil((now - this.#began) * (this.#total / this.#done - 1) / 1_000);
    this.#report(`${this.#verb} ${formatBytes(this.#done)} of ${formatBytes(this.#total)}, about ${left} s left`);
  }
}
