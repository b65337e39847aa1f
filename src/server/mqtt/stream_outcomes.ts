/**
 * Tells the broker what the streams have decided about its messages. A reply cannot do that: a stream with `no_ack`
 * sends none, and that of a stream beyond a stream import stays in its account.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { type ByteText, byteTextIn } from "../../protocol/bytes/byte_text.ts";
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import type { Stored } from "../../protocol/operations/publish_outcomes.ts";
import type { PublishObserver } from "../publish/mod.ts";

interface Listener {
  queued(): void;
  decided(refusal: ApiError | undefined): void;
}

export class StreamOutcomes implements PublishObserver {
  /** By reply subject, which has no spaces, and channel. */
  readonly #awaited = new Map<string, Listener>();

  /** Calls the listener for each publish with this reply subject to the channel's stream. */
  listen(channel: string, reply: ByteText, listener: Listener): Cancel {
    const key = `${reply} ${channel}`;
    this.#awaited.set(key, listener);
    return () => void this.#awaited.delete(key);
  }

  queued(channel: string, { buffer, replyStart, replyEnd }: Inbound): void {
    if (this.#awaited.size === 0) return;
    this.#awaited.get(`${byteTextIn(buffer.subarray(replyStart, replyEnd))} ${channel}`)?.queued();
  }

  decided(channel: string, reply: Uint8Array, outcome: Stored | ApiError): void {
    if (this.#awaited.size === 0) return;
    this.#awaited.get(`${byteTextIn(reply)} ${channel}`)?.decided("sequence" in outcome ? undefined : outcome);
  }
}
