/** The pull requests that a follower has received, oldest first. A new one replaces the earlier one of its inbox. */
import type { Evictable, EvictableMemory } from "../../../protocol/evictable_memory.ts";

const PULLS_MAX = 10_000;
/** The memory of a parsed request without its text and its inbox. */
const PULL_BYTES = 640;
/** One eviction drops this share. */
const EVICTED_SHARE = 1 / 16;

interface Pull {
  readonly request: { readonly text: string };
}

export class HeldPulls<Held extends Pull> implements Evictable {
  readonly #memory: EvictableMemory;
  readonly #byInbox = new Map<string, Held>();
  #bytes = 0;

  constructor(memory: EvictableMemory) {
    this.#memory = memory;
  }

  get byInbox(): ReadonlyMap<string, Held> {
    return this.#byInbox;
  }

  keep(inbox: string, pull: Held): void {
    this.delete(inbox);
    if (this.#byInbox.size >= PULLS_MAX) this.#deleteOldest(1);
    this.#memory.trim();
    this.#byInbox.set(inbox, pull);
    this.#memory.set(this, this.#bytes += bytesOf(inbox, pull));
  }

  delete(inbox: string): void {
    const pull = this.#byInbox.get(inbox);
    if (pull === undefined) return;
    this.#byInbox.delete(inbox);
    this.#memory.set(this, this.#bytes -= bytesOf(inbox, pull));
  }

  evictOldest(): void {
    this.#deleteOldest(Math.ceil(EVICTED_SHARE * this.#byInbox.size));
  }

  clear(): void {
    this.#byInbox.clear();
    this.#memory.set(this, this.#bytes = 0);
  }

  #deleteOldest(count: number): void {
    for (const inbox of this.#byInbox.keys().take(count)) this.delete(inbox);
  }
}

function bytesOf(inbox: string, { request }: Pull): number {
  return PULL_BYTES + 2 * inbox.length + request.text.length;
}
