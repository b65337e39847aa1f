/** How long the other nodes take to reply, over their line and on their CPU. Pure. */
import type { Millis } from "../../protocol/units.ts";

/** The next reply may take this many times as long as the last. */
const MARGIN = 2;
/** A process that was suspended must not make every survey wait for long. */
const PATIENCE_MAX: Millis = 3_000;
const LIFETIME: Millis = 60_000;
const NODES_MAX = 256;

export class ReplyDelays {
  /** Of each node's last reply, the oldest first. */
  readonly #last = new Map<string, { readonly delay: Millis; readonly at: Millis }>();

  add(nodeId: string, askedAt: Millis, now: Millis): void {
    this.#last.delete(nodeId);
    this.#last.set(nodeId, { delay: now - askedAt, at: now });
    const [oldest = ""] = this.#last.keys();
    if (this.#last.size > NODES_MAX) this.#last.delete(oldest);
  }

  /** Returns how long to wait for the slowest node that has replied lately. */
  patience(now: Millis): Millis {
    const delays = Array.from(this.#last.values(), ({ delay, at }) => now - at <= LIFETIME ? delay : 0);
    return Math.min(PATIENCE_MAX, MARGIN * Math.max(0, ...delays));
  }
}
