/**
 * Limits the messages that all mirrors and sources have received and not yet stored. An origin sends up to 32 MB ahead, and
 * a copy cannot lower that. A copy that is refused drops the delivery, and resumes once it has stored what it holds.
 *
 * Invariant: the total stays within twice the limit and one message.
 */
import type { BufferMemory } from "./memory_buffers.ts";

export class CopyMemory {
  readonly #memory: BufferMemory;
  /** The bytes of each copy that holds any. */
  readonly #held = new Map<object, number>();

  constructor(memory: BufferMemory) {
    this.#memory = memory;
  }

  /** Whether a copy that cannot store must give up all but its next message, so that it does not stop the others. */
  get isShort(): boolean {
    return this.#memory.bytes > this.#memory.limit;
  }

  /** Beyond the limit, a copy gets only its equal share, or one message. */
  admits(copy: object, bytes: number): boolean {
    const limit = this.#memory.limit;
    if (this.#memory.bytes + bytes <= limit) return true;
    const own = this.#held.get(copy);
    return this.#memory.bytes <= 2 * limit && (own === undefined || own + bytes <= limit / this.#held.size);
  }

  /** A commit copies its messages twice, so commits overlap only up to half of the limit. */
  get mayOverlapCommits(): boolean {
    return this.#memory.bytes <= this.#memory.limit / 2;
  }

  /** Records what the copy holds now. */
  set(copy: object, bytes: number): void {
    this.#memory.add(bytes - (this.#held.get(copy) ?? 0));
    if (bytes === 0) this.#held.delete(copy);
    else this.#held.set(copy, bytes);
  }
}
