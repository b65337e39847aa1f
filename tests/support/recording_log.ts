/** A log that remembers its lines. */
import type { Log } from "../../src/ports/log.ts";
import { deadline } from "./deadline.ts";

export class RecordingLog implements Log {
  /** Each with its level first: `ERR text`. */
  readonly lines: string[] = [];
  readonly debugging: boolean;
  readonly tracing: boolean;
  onLine: ((line: string) => void) | undefined;
  #waiting: (() => void)[] = [];

  constructor({ debugging = false, tracing = false } = {}) {
    this.debugging = debugging;
    this.tracing = tracing;
  }

  /** Resolves once `count` lines match. */
  async untilLines(fitting: RegExp, count = 1): Promise<void> {
    const problem = () => new Error(`${fitting} was not logged ${count} times:\n${this.lines.slice(-30).join("\n")}`);
    while (this.count(fitting) < count) {
      await deadline(new Promise<void>((resolve) => this.#waiting.push(resolve)), problem);
    }
  }

  /** Returns the number of matching lines. */
  count(fitting: RegExp): number {
    return this.lines.filter((line) => fitting.test(line)).length;
  }

  fatal(text: string): void {
    this.#add(`FTL ${text}`);
  }
  error(text: string): void {
    this.#add(`ERR ${text}`);
  }
  warn(text: string): void {
    this.#add(`WRN ${text}`);
  }
  notice(text: string): void {
    this.#add(`INF ${text}`);
  }
  debug(text: string): void {
    this.#add(`DBG ${text}`);
  }
  trace(text: string): void {
    this.#add(`TRC ${text}`);
  }

  #add(line: string): void {
    this.lines.push(line);
    this.onLine?.(line);
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }
}
