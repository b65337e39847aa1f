/** A subscription of this server: a client's, or one of a bus inside the process. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { hasWildcard } from "../../../protocol/subjects/subjects.ts";
import { Interest } from "./interest.ts";
import { latin1Bytes, messagePrefix } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";

/** The recipient of a subscription's messages. */
export interface Target {
  /** Delivers a message. Returns `false` if the target is closed or declines it, so that another member may get it. */
  deliver(subscription: NatsSubscription, message: Message): boolean;
  /** Whether a message on a subject would find a recipient beyond this target. Without this method it always does. */
  leadsOn?(subject: Uint8Array): boolean;
}

export class NatsSubscription extends Interest {
  readonly target: Target;
  /** The client's id for the subscription. */
  readonly sid: ByteText;
  /** Whether the subject has no wildcard. */
  readonly literal: boolean;
  /** The subscription ends after this many messages in total; 0 means never. */
  max = 0;
  /** The messages delivered so far, excluding "no responders" statuses. */
  delivered = 0;

  #sidBytes: Uint8Array | undefined = undefined;
  #prefix: Uint8Array | undefined = undefined;

  constructor(target: Target, subject: ByteText, queue: ByteText | undefined, sid: ByteText = NO_BYTES) {
    super(subject, queue, false);
    this.target = target;
    this.sid = sid;
    this.literal = !hasWildcard(subject);
  }

  /** Encoded on first use, because many subscriptions never get a message. */
  get sidBytes(): Uint8Array {
    return this.#sidBytes ??= latin1Bytes(this.sid);
  }

  /** The sid is held as text, as a map key, as bytes and in the prefix. */
  override get textLength(): number {
    return super.textLength + 4 * this.sid.length;
  }

  /** `HMSG <subject> <sid> `, for a literal subscription. */
  get prefix(): Uint8Array {
    return this.#prefix ??= messagePrefix(this.subject, this.sid);
  }
}

/**
 * Returns a map key for a sid. The runtime hashes numeric strings so poorly that a large map of them degrades to a
 * list.
 */
export function sidKey(sid: string): string {
  return `s${sid}`;
}
