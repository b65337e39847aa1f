/**
 * The side effects that the machine requests; it performs none itself. Their order matters: state is recorded before
 * anything is sent. `Outbound` performs them, and drops those that send while this server is passive.
 */
import type { SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Client, Consumer, Subscription } from "./state.ts";

export type Effect =
  // Storage effects. Every replica performs them in order, and an operation's effects precede its reply.
  /** Write this client's record, or replace it. */
  | { readonly kind: "store client"; readonly client: Client }
  | { readonly kind: "forget client"; readonly clientId: string }
  /**
   * Create the subscription's record, or update it and keep its pending messages. `forget` deletes the record and the
   * pending messages.
   */
  | {
    readonly kind: "store subscription";
    readonly how: "create" | "update" | "forget";
    readonly channel: string;
    readonly state: SubscriptionState;
  }
  /** Store `text` as a channel metadata record. `undefined` deletes the record. */
  | { readonly kind: "metadata"; readonly channel: string; readonly key: string; readonly text: string | undefined }
  /** Messages before `first` are removed. The store may evict them, and must do so durably if `durably` is set. */
  | { readonly kind: "trim"; readonly channel: string; readonly first: Sequence; readonly durably: boolean }
  /** The channel has no messages before `next`, and no later message gets a lower sequence. */
  | { readonly kind: "advance"; readonly channel: string; readonly next: Sequence }
  /** Store and report redelivery counts, as pairs of sequence and count. A count of 0 deletes the entry. */
  | { readonly kind: "repeated"; readonly subscription: Subscription; readonly counts: readonly number[] }
  // Leader effects.
  /** Report that a message has joined or left the undeliverable messages of a consumer. */
  | {
    readonly kind: "undeliverable";
    readonly subscription: Subscription;
    readonly sequence: Sequence;
    readonly isSet: boolean;
  }
  /**
   * Subscribe to acks on `subscription.ackInbox`. NATS must know this subscription before the client gets its reply.
   */
  | { readonly kind: "listen"; readonly subscription: Subscription }
  | { readonly kind: "unlisten"; readonly subscription: Subscription }
  /** Record these messages as delivered and report that to followers. Precedes the "deliver" for the same sequences. */
  | { readonly kind: "sent"; readonly subscription: Subscription; readonly sequences: readonly Sequence[] }
  /** Record and report that these are no longer pending: acked, implicitly acked, or moved to another member. */
  | { readonly kind: "acked"; readonly subscription: Subscription; readonly sequences: readonly Sequence[] }
  /**
   * Read and publish these messages to `subscription.inbox`, in this order. Runs of adjacent sequences are read in one
   * call. `counts[i]` is the redelivery count of `sequences[i]`; absent on first delivery. Report a message that is not
   * in the store to {@link Machine.missing}, and one that could not be read or sent to {@link Machine.undelivered}.
   */
  | {
    readonly kind: "deliver";
    readonly subscription: Subscription;
    readonly sequences: readonly Sequence[];
    readonly counts?: readonly number[];
  }
  /**
   * Call {@link Machine.deliver} for this channel after the current input is handled: a subscription has capacity
   * again, or one call could not deliver everything. Emitted at most once until that call.
   */
  | { readonly kind: "more"; readonly channel: string }
  /**
   * Call {@link Machine.wake} with `key` at `at` (monotonic); replaces an earlier wake-up under the same key.
   * `Infinity` cancels.
   */
  | { readonly kind: "wake"; readonly key: WakeKey; readonly at: Millis }
  /** Send a heartbeat request to the client's inbox, and pass the result to {@link Machine.heartbeat}. */
  | { readonly kind: "heartbeat"; readonly clientId: string }
  /** Propose to disconnect this client: it missed too many heartbeats. Publishes received before come first. */
  | { readonly kind: "evict client"; readonly clientId: string }
  /**
   * Propose to delete this channel: no client has used it for `max_inactivity`. Publishes received before come first.
   */
  | {
    readonly kind: "delete channel";
    readonly channel: string;
    readonly incarnation: number;
    readonly last: Sequence;
  }
  /**
   * The message reached its delivery limit: propose a copy in the dead-letter channel to replace it. The effect repeats
   * until the copy is stored.
   */
  | {
    readonly kind: "dead letter";
    readonly subscription: Subscription;
    readonly sequence: Sequence;
    readonly deliveries: number;
  }
  | StreamEffect
  /** A line for the log. */
  | { readonly kind: "log"; readonly level: "notice" | "warn" | "error" | "debug"; readonly text: string };

/** The effects that concern only JetStream clients. */
export type StreamEffect =
  /** The channel's stream was created, updated or deleted. */
  | { readonly kind: "stream changed"; readonly channel: string }
  /** The channel's stream has waiting schedules, and the earliest may have changed. */
  | { readonly kind: "schedules changed"; readonly channel: string }
  /** The consumer was created or updated. */
  | { readonly kind: "consumer changed"; readonly consumer: Consumer }
  /** The consumer may have messages for its receivers: run a dispatch pass. */
  | { readonly kind: "dispatch"; readonly consumer: Consumer }
  /** A pending message has left the stream. `number` is its consumer sequence. */
  | {
    readonly kind: "removed unacknowledged";
    readonly consumer: Consumer;
    readonly sequence: Sequence;
    readonly number: number;
    readonly deliveries: number;
  }
  /** A message that had reached the consumer's `max_deliver` has left the stream. */
  | { readonly kind: "removed undeliverable"; readonly consumer: Consumer }
  /** The consumer was deleted, so its waiting requests will get no messages. */
  | { readonly kind: "consumer deleted"; readonly consumer: Consumer }
  /** Propose that the consumer has acknowledged the message, or that the message has reached its `max_deliver`. */
  | {
    readonly kind: "propose ack";
    readonly consumer: Consumer;
    readonly sequence: Sequence;
    readonly isExhausted: boolean;
  }
  /** Propose what {@link Machine.retentionOperations} returns for the whole stream. */
  | { readonly kind: "propose retention"; readonly channel: Channel }
  /** The message reached the consumer's `max_deliver` and will not be redelivered. */
  | {
    readonly kind: "exhausted";
    readonly consumer: Consumer;
    readonly sequence: Sequence;
    readonly deliveries: number;
  };

/** Readable names of deadlines: `ack/<channel>/<subscription id>`, `heartbeat/<client>`, `idle/<channel>`. */
export type WakeKey = string;
