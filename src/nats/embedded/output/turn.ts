/**
 * Decides when a batch ends, at which point listeners are called and output is flushed. With one busy connection a
 * batch ends after each read. With several it ends with the event loop's turn, so that their work shares writes.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Outbox } from "./outbox.ts";

/** After this many consecutive reads from one connection, it counts as the only busy one. */
const CHUNKS_WHEN_ALONE = 2;

/** A connection whose input is being processed. */
export interface Source {
  /** Defers its next frame until `ready`, or for as long as a publisher waits at most. */
  holdNextFrame(ready: Promise<void>): void;
}

export class Turn {
  readonly #clock: Clock;
  #dirty: Outbox[] = [];
  #listeners: (() => void)[] = [];
  #scheduled = false;
  #reading = false;
  /** Whether there is work for the end of the batch. */
  #work = false;
  #lastSource: object | undefined;
  #source: Source | undefined;
  #inARow = 0;
  readonly #end = () => {
    this.#scheduled = false;
    this.#finish();
  };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get source(): Source | undefined {
    return this.#source;
  }

  /** Calls `listener` at the end of every batch, before output is flushed. */
  onEnd(listener: () => void): void {
    this.#listeners.push(listener);
  }

  offEnd(listener: () => void): void {
    this.#listeners = this.#listeners.filter((known) => known !== listener);
  }

  /** A connection begins to process what it has read. */
  begin(source: Source): void {
    this.#reading = true;
    if (source === this.#lastSource) this.#inARow++;
    else this.#inARow = 0;
    this.#lastSource = this.#source = source;
  }

  /**
   * The connection has processed what it read. `isCutOff` means that its buffer was full, so the next read joins the
   * batch.
   */
  end(isCutOff = false): void {
    this.#source = undefined;
    this.#reading = false;
    if (this.#scheduled || !this.#work) return;
    if (this.#inARow >= CHUNKS_WHEN_ALONE && !isCutOff) this.#finish();
    else this.#schedule();
  }

  /** Schedules the outbox for a flush. */
  mark(outbox: Outbox): void {
    if (outbox.dirty) return;
    outbox.dirty = true;
    this.#dirty.push(outbox);
    this.touch();
  }

  /** Schedules the end of the batch. */
  touch(): void {
    this.#work = true;
    if (!this.#reading) this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.soon(this.#end);
  }

  #finish(): void {
    this.#work = false;
    const listeners = this.#listeners;
    // What listeners publish belongs to this batch.
    this.#reading = true;
    for (let i = 0; i < listeners.length; i++) listeners[i]!();
    this.#reading = false;
    const dirty = this.#dirty;
    for (let i = 0; i < dirty.length; i++) {
      const outbox = dirty[i]!;
      outbox.dirty = false;
      outbox.flush();
    }
    dirty.length = 0;
  }
}
