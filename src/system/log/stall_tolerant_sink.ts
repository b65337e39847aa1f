/** A log sink for a file whose disk may stall. Lines are queued in memory meanwhile, so that no caller blocks. */
import type { PendingCall } from "../../ports/files.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import { diskCalls } from "../files/disk_calls.ts";
import type { LogSink } from "./log.ts";

/** How long one line may block the process. */
const TIMEOUT: Millis = 100;
/** How often a stalled disk is checked. */
const LOOK_INTERVAL: Millis = 100;
/** How long closing the log may block. */
const CLOSE_TIMEOUT: Millis = 1000;
const LINES_MAX = 10_000;

type Line = Parameters<LogSink["write"]>;

/** Writes zero bytes to an open file, which blocks whenever a real write would. */
export function tryDiskOf(descriptor: () => number): PendingCall | undefined {
  const calls = diskCalls();
  const known = calls === undefined ? -1 : descriptor();
  const call = known < 0 ? undefined : calls!.ask(known, "write", TIMEOUT);
  return call?.isDone(0) === false ? call : undefined;
}

export class StallTolerantSink implements LogSink {
  readonly #inner: LogSink;
  readonly #tryDisk: () => PendingCall | undefined;
  readonly #lines: Line[] = [];
  #lost = 0;
  /** Whether the file must be reopened. */
  #isMoved = false;
  #probe: PendingCall | undefined;

  /** `tryDisk` returns `undefined` if the disk under `inner` responds. */
  constructor(inner: LogSink, tryDisk: () => PendingCall | undefined) {
    this.#inner = inner;
    this.#tryDisk = tryDisk;
  }

  write(...line: Line): void {
    if (this.#probe === undefined && this.#responds()) return this.#inner.write(...line);
    if (this.#lines.length < LINES_MAX) this.#lines.push(line);
    else this.#lost++;
  }

  reopen(): boolean {
    if (this.#probe === undefined) return this.#inner.reopen();
    this.#isMoved = true;
    return true;
  }

  close(): Awaitable<void> {
    this.#resume(CLOSE_TIMEOUT);
    return this.#probe === undefined ? this.#inner.close() : undefined;
  }

  #responds(): boolean {
    this.#probe = this.#tryDisk();
    if (this.#probe === undefined) return true;
    this.#lookLater();
    return false;
  }

  #lookLater(): void {
    Deno.unrefTimer(setTimeout(() => {
      this.#resume(0);
      if (this.#probe !== undefined) this.#lookLater();
    }, LOOK_INTERVAL));
  }

  /** Writes the queued lines if the disk responds within `limit`. */
  #resume(limit: Millis): void {
    if (this.#probe?.isDone(limit) !== true) return;
    this.#probe = undefined;
    if (this.#isMoved) this.#inner.reopen();
    const [lines, lost] = [this.#lines.splice(0), this.#lost];
    this.#isMoved = false;
    this.#lost = 0;
    for (const line of lines) this.#inner.write(...line);
    if (lost > 0) {
      this.#inner.write(lines.at(-1)![0], "WRN", `${lost} lines are missing here: the disk did not respond`);
    }
  }
}
