/** The age of the oldest message in a queue. It reads that message once. */
import { StoreFailed } from "../../../ports/store.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { AccountParts } from "../account_parts.ts";
import type { Queue } from "../queue.ts";

export class Backlog {
  readonly #parts: AccountParts;
  readonly #queue: Queue;
  #oldest: Sequence = 0;
  /** When the oldest entry was stored, on the monotonic clock. */
  #since: Millis = Infinity;

  constructor(parts: AccountParts, queue: Queue) {
    this.#parts = parts;
    this.#queue = queue;
  }

  get oldestAge(): Millis {
    return this.#queue.count === 0 ? 0 : Math.max(0, this.#parts.clock.now() - this.#since);
  }

  /** Called about once a second. */
  maintain(): void {
    const { log, clock, failed } = this.#parts;
    const first = log.index.subject(this.#queue.entrySubject)?.first ?? 0;
    if (first === this.#oldest || first > log.committed) return;
    this.#oldest = first;
    if (first === 0) return void (this.#since = Infinity);
    log.read(first).then((entry) => {
      if (entry !== undefined && first === this.#oldest) this.#since = clock.now() - entry.age;
    }, (error) => error instanceof StoreFailed ? this.#oldest = 0 : failed(error));
  }
}
