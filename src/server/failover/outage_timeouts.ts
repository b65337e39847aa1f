/**
 * Ends the STAN publishes of a long outage once a leader is back. They are too old for a replay, and their clients would wait
 * for 30 s. The reply is the client's own timeout, because this node cannot know their outcome. A client ignores it after an
 * ack.
 *
 * Invariant: no publish times out while a leader may still replay it.
 */
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import { Text } from "../../protocol/errors.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { PubAck } from "../../protocol/messages/client_messages.ts";
import { PubMsgOffsets } from "../../protocol/messages/publish_request.ts";
import type { Millis } from "../../protocol/units.ts";

/** An outage is long from this age on. The buffer of publishes then still has those that arrived just before it. */
const LONG_OUTAGE: Millis = 1_500;
/** Older publishes, and those with longer names, are left to their clients' timeouts. */
const PUBLISHES_MAX = 4_096, NAMES_MAX = 256;

interface Waiting {
  readonly at: Millis;
  readonly reply: Uint8Array;
  readonly guid: string;
}

type Recent = () => readonly { readonly message: Inbound; readonly at: Millis }[];

export class OutageTimeouts {
  readonly #bus: Pick<MessageBus, "publish">;
  readonly #recent: Recent;
  readonly #offsets = new PubMsgOffsets();
  /** In arrival order. */
  readonly #waiting: Waiting[] = [];
  #outageSince: Millis | undefined;
  #isRecording = false;

  /** `recent` returns the buffered STAN publishes. */
  constructor(bus: Pick<MessageBus, "publish">, recent: Recent) {
    this.#bus = bus;
    this.#recent = recent;
  }

  get isRecording(): boolean {
    return this.#isRecording;
  }

  record({ buffer, replyStart, replyEnd, payloadStart, payloadEnd }: Inbound, at: Millis): void {
    if (replyEnd === replyStart || !this.#offsets.decode(buffer, payloadStart, payloadEnd)) return;
    const { guidStart, guidEnd } = this.#offsets;
    if (replyEnd - replyStart + guidEnd - guidStart > NAMES_MAX) return;
    const waiting = { at, reply: buffer.slice(replyStart, replyEnd), guid: decodeText(buffer, guidStart, guidEnd) };
    if (this.#waiting.push(waiting) > PUBLISHES_MAX) this.#waiting.shift();
  }

  /** Called about once per second. The first call with a leader leaves it time to repeat its predecessor's acks. */
  maintain(hasLeader: boolean, now: Millis): void {
    if (hasLeader) {
      if (this.#outageSince === undefined) this.#endBefore(now - Windows.publish - Windows.skew);
      [this.#outageSince, this.#isRecording] = [undefined, false];
    } else if (now - (this.#outageSince ??= now) >= LONG_OUTAGE && !this.#isRecording) {
      this.#isRecording = true;
      for (const { message, at } of this.#recent().slice(-PUBLISHES_MAX)) this.record(message, at);
    }
  }

  #endBefore(time: Millis): void {
    const young = this.#waiting.findIndex(({ at }) => at >= time);
    for (const { reply, guid } of this.#waiting.splice(0, young < 0 ? Infinity : young)) {
      this.#bus.publish(reply, PubAck.encode({ guid, error: Text.publishAckTimeout }));
    }
  }
}
