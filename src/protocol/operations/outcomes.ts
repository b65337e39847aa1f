/** The results of applying an operation, which are the same on every replica. */
import type { ApiError } from "../jetstream/mod.ts";
import type { Sequence } from "../units.ts";

/** A refused request. The client receives `text` verbatim. */
export interface Refusal {
  readonly kind: "refused";
  readonly text: string;
  /** The store refused the write; a retry may succeed. */
  readonly byStore?: boolean;
  /** The store could not undo its write, so the operation may have taken effect after a crash. It gets no reply. */
  readonly isUncertain?: boolean;
}

/** A message that was not stored, because a precondition failed or it is a duplicate. */
export interface Unstored {
  /** The message's index in the operation. */
  readonly index: number;
  readonly why: ApiError | { readonly duplicateOf: Sequence };
}

/** What a message's ack has besides its sequence. */
export interface AckDetails {
  /** The message gets no ack, because it does not end its batch. */
  readonly isSilent?: true;
  /** The batch that the message ends, and how many messages that has. */
  readonly batch?: { readonly id: string; readonly count: number; readonly isDuplicate?: boolean } | undefined;
  /** The counter's new value. */
  readonly value?: string | undefined;
  /** The flow control replies of a fast batch, which precede the ack. */
  readonly notices?: readonly object[];
  /** The message's fields as they were stored, if they differ from those that were published. */
  readonly fields?: Uint8Array;
}

export const NO_ACK: AckDetails = { isSilent: true };

export type Outcome =
  | Refusal
  /** Success without a result (connect, disconnect, unsubscribe, expire, set limits). */
  | { readonly kind: "done" }
  /** `incarnation` distinguishes this channel from earlier ones of the same name. */
  | { readonly kind: "channel created"; readonly incarnation: number }
  | { readonly kind: "channel deleted" }
  /** `count` messages were removed. */
  | { readonly kind: "purged"; readonly count: number }
  /** The messages, except those in `unstored`, were stored under consecutive sequences from `first`. */
  | {
    readonly kind: "published";
    readonly first: Sequence;
    readonly count: number;
    readonly unstored?: readonly Unstored[];
    /** For each stored message, the previous sequence of its subject, or 0. Set if republished messages need it. */
    readonly previous?: readonly Sequence[];
    /** By the message's index in the operation. */
    readonly details?: readonly (AckDetails | undefined)[];
  }
  | { readonly kind: "subscribed"; readonly subscriptionId: number; readonly ackInbox: string };

/** Whether an outcome, or the result of an admission, is a refusal. */
export function isRefusal(value: { readonly kind: string }): value is Refusal {
  return value.kind === "refused";
}

/** A refusal with this wire text. */
export function refused(text: string): Refusal {
  return { kind: "refused", text };
}
