/**
 * Collects what a start has read, which inconsistencies it found and how it handled them, and logs that as one block. A
 * failed start logs it too.
 */
import type { Log } from "../../ports/log.ts";

type Part = "read" | "disagreed" | "done";

/** Further losses are logged but not retained. */
const MAX_LOSSES = 100;

export class StartReport {
  /** The data that no node has any more. Monitoring shows it for the life of the process. */
  readonly losses: string[] = [];
  readonly #lines: { readonly part: Part; readonly text: string }[] = [];
  #told = false;

  /** Records what was found on disk. */
  read(text: string): void {
    this.#add("read", text);
  }

  /** Records an inconsistency. */
  disagreed(text: string): void {
    this.#add("disagreed", text);
  }

  /** Records a permanent loss. */
  lost(text: string): void {
    this.disagreed(text);
    if (this.losses.length < MAX_LOSSES) this.losses.push(text);
  }

  done(text: string): void {
    this.#add("done", text);
  }

  #all(refused: boolean): readonly string[] {
    const lines = this.#lines.map(({ part, text }) => `${part}: ${text}`);
    const firstDone = this.#lines.findIndex(({ part }) => part === "done");
    const isDone = firstDone >= 0;
    if (!this.#lines.some(({ part }) => part === "disagreed")) {
      lines.splice(isDone ? firstDone : lines.length, 0, "disagreed: nothing");
    }
    if (refused) lines.push("done: nothing more, this node does not start");
    else if (!isDone) lines.push("done: nothing, this node goes on where it was");
    return lines;
  }

  /** Logs the report. Only the first call has an effect. */
  tell(log: Log, refused = false): void {
    if (this.#told) return;
    this.#told = true;
    log.notice("cluster start report:");
    for (const line of this.#all(refused)) {
      if (line.startsWith("disagreed: ") && line !== "disagreed: nothing") log.warn(`  ${line}`);
      else log.notice(`  ${line}`);
    }
  }

  #add(part: Part, text: string): void {
    this.#lines.push({ part, text });
  }
}
