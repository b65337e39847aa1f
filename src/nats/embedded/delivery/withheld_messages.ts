/** Counts the messages that were beyond their sender's reach, where they are withheld: the sender may be another server. */
import type { Withheld } from "../../../ports/withheld_messages.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Message } from "../messages/message.ts";

/** Beyond this, the least recent row is dropped. */
const ROWS_MAX = 256;

export class WithheldMessages {
  readonly #rows = new Map<string, Withheld>();

  get rows(): Withheld[] {
    return [...this.#rows.values()];
  }

  /** Replies and a consumer's heartbeats do not count, because no stream or device is meant to get them. */
  count(message: Message, account: string, recipient: string, at: Millis): void {
    const sender = message.provenance?.sender;
    if (sender === undefined || message.hasStatus) return;
    const key = JSON.stringify([account, recipient, sender.local?.channel, sender.stream, sender.consumer]);
    const count = (this.#rows.get(key)?.count ?? 0) + 1;
    this.#rows.delete(key);
    this.#rows.set(key, { sender, account, recipient, count, at });
    const [oldest] = this.#rows.keys();
    if (this.#rows.size > ROWS_MAX && oldest !== undefined) this.#rows.delete(oldest);
  }
}
