/**
 * The admin protocol over NATS. A request's subject names the command. Requests and replies are a JSON object,
 * optionally followed by a newline and binary data. Permission to publish to a subject is permission to run its
 * command.
 */

/** All admin commands. Those that change state are safe to retry until a reply arrives. */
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
  "session.ls",
  "session.info",
  "session.rm",
  "retained.ls",
  "retained.message",
  "retained.rm",
  "fleet.ls",
  "cluster.info",
  "cluster.add",
  "cluster.remove",
  "cluster.transfer",
  "doctor.info",
  "source.reset",
  "backup.state",
  "backup.read",
  "backup.ids",
  "backup.release",
  "restore.job",
  "restore.channel",
  "restore.messages",
  "restore.durable",
  "restore.stream",
] as const;
export type AdminCommand = (typeof ADMIN_COMMANDS)[number];

/** Matches the admin subjects of all clusters. */
export const ADMIN_SUBJECTS = "_STAN.admin.>";

/** Returns the subject of one admin command, or with `>` the pattern of all. */
export function adminSubject(clusterId: string, command: AdminCommand | ">"): string {
  return `_STAN.admin.${clusterId}.${command}`;
}

/**
 * A payload that begins with this is a probe: every server that would execute the command only names itself. The id of the
 * caller's NATS server follows. A probe is no JSON, so earlier releases refuse it, and name themselves too.
 */
export const PROBE = "?";

/** The fields that every reply has. */
export interface ReplyHead {
  /** The server that replies. */
  readonly server: string;
  /** A long reply is split into parts, numbered from 0. `more` is set on all but the last. */
  readonly part: number;
  readonly more?: true;
  /** For a probe: the caller is connected to a node of this cluster. */
  readonly is_local?: true;
  /** For a probe: the server's NATS URL, by which an operator recognizes it. */
  readonly place?: string;
  /** Other servers own other channels and reply too. */
  readonly shared?: true;
  /**
   * The known servers and their channels, starting with the replying server. Set only in lists, which then name each
   * server once per channel. Older releases omit it.
   */
  readonly servers?: readonly ChannelServer[];
  /** Why the command failed. */
  readonly error?: string;
  /** The command's target no longer exists: the command ran before, or another one removed the target. */
  readonly gone?: true;
  /** The binary data after the JSON object and a newline, if any. */
  readonly bytes?: Uint8Array;
}

/** One of several servers that partition the channels. */
export interface ChannelServer {
  readonly server: string;
  /** "silent": the server does not announce admin support, like the Go server and older releases. */
  readonly state: "serving" | "stopped" | "silent";
  /** Names and patterns; empty if the server has not announced them. */
  readonly channels: readonly string[];
}

/** A channel as admin commands report it. The field names match the monitoring pages. */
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
  /** The channel's limits; 0 is unlimited. */
  readonly max_subs: number;
  readonly max_msgs: number;
  readonly max_bytes: number;
  /** As Go prints durations, e.g. `24h0m0s`. */
  readonly max_age: string;
  readonly max_inactivity: string;
  /** Set if the channel is a stream. Older releases omit it. An `indexed` one is no channel to STAN clients. */
  readonly stream?: { readonly name: string; readonly indexed: boolean };
  /** The following fields are present only if configured. */
  readonly max_deliver?: number;
  readonly backoff?: string;
  readonly dead_letter?: string;
}

/** Takes the place of a {@link ChannelView} while the store is offline, if the request has `offline: true`. */
export interface OfflineChannelView extends Pick<ChannelView, "name" | "subs_count"> {
  readonly offline: true;
  /** The estimated bytes that it takes once it is loaded, without an index. */
  readonly memory: number;
  readonly stream?: { readonly name: string };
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
  /** `<stream>.<consumer>` in JetStream to which the subscription was migrated; empty if it was not. */
  readonly moved_to: string;
  /** The consumer's name, if the subscription serves JetStream clients. */
  readonly consumer?: string;
  /** Why the subscription currently receives no messages. */
  readonly condition: {
    readonly state: string;
    readonly reason: string;
    /** Messages not sent yet. */
    readonly undelivered: number;
  };
}

/** A channel's state at the time of the copy. */
export interface CopiedChannel {
  readonly kind: "channel";
  readonly name: string;
  readonly incarnation: number;
  /** Greater than `last_seq` if the channel was empty. */
  readonly first_seq: number;
  readonly last_seq: number;
  /** The JetStream API configuration, if the channel is a stream. */
  readonly stream?: { readonly name: string };
  /** A stream's `StreamState`. Release 1.4.0 and earlier ones omit it. */
  readonly state?: { readonly indexed: boolean; readonly messages: number; readonly lastTime?: string };
  /** The server's `TimeRecord` and the channel's marks, if a clock was wrong and the channel is a stream or has a `max_age`. */
  readonly time?: string;
  readonly time_marks?: string;
  /** The steps of the record, which is all that release 1.6.0 writes and reads. */
  readonly clock_steps?: string;
}

/** A part of the JSON text of an item that is too large for one reply. */
export interface CopiedPiece {
  readonly kind: "piece";
  readonly text: string;
  readonly more: boolean;
}

/** Each server's reply to `restore.job`. */
export interface RestoreTarget {
  /** Whether it takes the `ages` of a stream's head and of a plain channel's messages. Absent up to release 1.7.0. */
  readonly ages?: boolean;
  /** Whether every node can load streams. */
  readonly loads: boolean;
  /** The channels of restores that have not ended. A new restore replaces them. */
  readonly unfinished: readonly { readonly name: string }[];
}

/** What the requests of `restore.stream` carry. `messages` are consecutive, and `sparse` ones may have gaps. */
export const RESTORE_RECORDS = ["head", "ids", "messages", "sparse", "end", "finish", "abort"] as const;
export type RestoreRecord = (typeof RESTORE_RECORDS)[number];

export interface RestoreReply {
  /** The request is still being executed, and is to be repeated. */
  readonly busy?: true;
  /** This server does not know the restore, or has given it up. */
  readonly lost?: true;
  /** After an `end` record: the channel that stores the stream. */
  readonly channel?: string;
  readonly incarnation?: number;
}

/** A subscription of the preceding channel. A queue group is one entry that combines the state of its members. */
export interface CopiedSubscription {
  readonly kind: "subscription";
  /** Empty if the client is no longer known. */
  readonly client_id: string;
  readonly durable_name: string;
  readonly queue_name: string;
  readonly is_durable: boolean;
  readonly max_inflight: number;
  readonly ack_wait: number;
  readonly last_sent: number;
  /** Sent and not acknowledged: the first and the last sequence of each run. */
  readonly pending: readonly number[];
  /** Set for a JetStream consumer. `group` is the name under which its queue group is stored. */
  readonly consumer?: { readonly name: string; readonly group: string; readonly config: object };
}

/** The size of the length prefix of each copied message. */
export const COPIED_HEAD = 4;

export interface ClientView {
  readonly id: string;
  readonly hb_inbox: string;
  readonly subs_count: number;
}
