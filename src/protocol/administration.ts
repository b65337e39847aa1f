/**
 * How operators ask a cluster for something, over NATS: a request's subject says what, its payload is a JSON object, and so
 * is each answer; bytes may follow on either behind a line end. Whoever may publish to a subject may have that done.
 */

/** Every request there is; one that changes something can be asked again until it is answered. */
export const ADMIN_COMMANDS = [
  "channel.ls",
  "channel.info",
  "channel.purge",
  "channel.rm",
  "channel.messages",
  "channel.requeue",
  "sub.ls",
  "sub.info",
  "sub.rm",
  "sub.reset",
  "sub.move",
  "sub.return",
  "client.ls",
  "client.info",
  "client.evict",
  "cluster.info",
  "cluster.add",
  "cluster.remove",
  "cluster.transfer",
  "backup.state",
  "backup.read",
  "restore.channel",
  "restore.messages",
  "restore.durable",
] as const;
export type AdminCommand = (typeof ADMIN_COMMANDS)[number];

/** Where the orders for all clusters arrive. */
export const ADMIN_SUBJECTS = "_STAN.admin.>";

/** Where requests of one kind arrive, or all of them. */
export function adminSubject(clusterId: string, command: AdminCommand | ">"): string {
  return `_STAN.admin.${clusterId}.${command}`;
}

/** What every answer has besides what was asked for. */
export interface AnswerHead {
  /** The process that answers. */
  readonly server: string;
  /** A long answer comes in several parts, counted from 0; `more`: this one is not the last. */
  readonly part: number;
  readonly more?: true;
  /** Other servers have other channels, and answer as well. */
  readonly shared?: true;
  /**
   * Who has which channels, the one that answers first, as far as it knows; in lists only, where each server stands once
   * for each of its channels. Older releases do not say.
   */
  readonly servers?: readonly ChannelServer[];
  /** Why nothing was done. */
  readonly error?: string;
  /** What the order was meant for is not there any more: it was carried out before, or another order removed it. */
  readonly gone?: true;
  /** What follows on the object and a line end, where something does. */
  readonly bytes?: Uint8Array;
}

/** One of several servers that have channels of their own. */
export interface ChannelServer {
  readonly server: string;
  /** "silent": it does not say that it takes orders, as the Go server and older releases. */
  readonly state: "serving" | "stopped" | "silent";
  /** Names and patterns; none where it has not told them. */
  readonly channels: readonly string[];
}

/** A channel as operators see it; names as on the monitoring pages. */
export interface ChannelView {
  readonly name: string;
  readonly incarnation: number;
  readonly msgs: number;
  readonly bytes: number;
  readonly first_seq: number;
  readonly last_seq: number;
  /** When the newest message was published, RFC 3339; empty when there was none. */
  readonly last_time: string;
  readonly subs_count: number;
  /** Its limits; 0: none. */
  readonly max_subs: number;
  readonly max_msgs: number;
  readonly max_bytes: number;
  /** As Go prints durations, e.g. `24h0m0s`. */
  readonly max_age: string;
  readonly max_inactivity: string;
  /** These are there where they are set. */
  readonly max_deliver?: number;
  readonly backoff?: string;
  readonly dead_letter?: string;
}

export interface SubscriptionView {
  readonly channel: string;
  readonly id: number;
  readonly client_id: string;
  readonly inbox: string;
  readonly ack_inbox: string;
  readonly durable_name: string;
  readonly queue_name: string;
  readonly is_durable: boolean;
  readonly is_offline: boolean;
  readonly max_inflight: number;
  /** Seconds. */
  readonly ack_wait: number;
  readonly last_sent: number;
  /** Sent and not acknowledged. */
  readonly pending_count: number;
  /** The stream and the consumer in JetStream, with a dot between them, that it has become; empty: it is here. */
  readonly moved_to: string;
  /** Set where it stands for JetStream clients: the consumer through which they take part. */
  readonly consumer?: string;
  /** Why it is sent nothing more at the moment. */
  readonly condition: {
    readonly state: string;
    readonly reason: string;
    /** Messages not sent yet. */
    readonly undelivered: number;
  };
}

/** Where a channel stood when it was copied. */
export interface CopiedChannel {
  readonly kind: "channel";
  readonly name: string;
  readonly incarnation: number;
  /** Above `last_seq` where there were no messages. */
  readonly first_seq: number;
  readonly last_seq: number;
  /** Set where it is a stream: what that is like, in the words of the JetStream API. */
  readonly stream?: { readonly name: string };
}

/** Of the channel that was named before it; a queue group as one, with all that its members have. */
export interface CopiedSubscription {
  readonly kind: "subscription";
  /** Empty where that is forgotten. */
  readonly client_id: string;
  readonly durable_name: string;
  readonly queue_name: string;
  readonly is_durable: boolean;
  readonly max_inflight: number;
  readonly ack_wait: number;
  readonly last_sent: number;
  /** Sent and not acknowledged: the first and the last sequence of each run. */
  readonly pending: readonly number[];
  /** Set where JetStream clients take part: their consumer, and the name under which the group is kept. */
  readonly consumer?: { readonly name: string; readonly group: string; readonly config: object };
}

/** Bytes before each message that is copied: its length. */
export const COPIED_HEAD = 4;

export interface ClientView {
  readonly id: string;
  readonly hb_inbox: string;
  readonly subs_count: number;
}
