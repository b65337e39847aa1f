/**
 * Lists the channels that have changed, so that periodic work need not visit the others. A reader keeps only a position. One
 * that is too far behind is told that everything has changed, which bounds the list.
 */
import type { Channel, State } from "../core/mod.ts";

/** The list holds this many names beyond a few for each channel. */
const SPARE = 1_024, PER_CHANNEL = 8;

export class ChannelChanges {
  readonly #channels: State["channels"];
  #names: string[] = [];
  /** The position of the first name. A new reader has 0. */
  #start = 1;
  /** The names that no reader has passed, and the last of them. They need no second entry. */
  readonly #unread = new Set<string>();
  #last: string | undefined;

  constructor(channels: State["channels"]) {
    this.#channels = channels;
  }

  note(name: string): void {
    if (name === this.#last) return;
    this.#last = name;
    if (this.#unread.has(name)) return;
    if (this.#names.length >= SPARE + PER_CHANNEL * this.#channels.size) return this.noteAll();
    this.#unread.add(name);
    this.#names.push(name);
  }

  noteAll(): void {
    this.#start = this.position() + 1;
    this.#names = [];
  }

  /** Any later change increases it. */
  position(): number {
    if (this.#unread.size > 0) this.#unread.clear();
    this.#last = undefined;
    return this.#start + this.#names.length;
  }

  /** Returns the channels that have changed since a position; `undefined` if all have, or more than `most`. */
  since(position: number, most = Infinity): Channel[] | undefined {
    const from = position - this.#start;
    if (from < 0 || this.#names.length - from > most) return undefined;
    return this.#names.slice(from).flatMap((name) => this.#channels.get(name) ?? []);
  }
}
