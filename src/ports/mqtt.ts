/** What the MQTT broker needs from the embedded NATS server: the nodes that hold the connections, and the subjects. */
import type { ByteText } from "../protocol/bytes/byte_text.ts";
import type { MqttMessage, NatsParts, NodeEvent, NodeRequest } from "../protocol/mqtt/mod.ts";
import type { Millis } from "../protocol/units.ts";
import type { Cancel } from "./clock.ts";
import type { BridgeHost, BridgeStatus } from "./mqtt_bridges.ts";
import type { FleetSource } from "./mqtt_fleet.ts";
import type { RightsSource } from "./mqtt_rights.ts";

/** The limits of each account. The leader's apply. */
export interface BrokerLimits {
  readonly maxSessions: number;
  readonly maxRetained: number;
  /** Per session. */
  readonly maxQueuedMessages: number;
  readonly maxQueuedBytes: number;
  /** How long a stream may take to acknowledge a message. */
  readonly streamTimeout: Millis;
  /** What the broker's stream reports, which selects the account's tier. 0: the number of voters, at most three. */
  readonly streamReplicas: number;
}

/** A node and the broker give each other up after this time without contact. */
export const NODE_TIMEOUT: Millis = 10_000;

/** The broker's end of its link to one node. Events and requests keep their order. */
export interface NodeLink {
  /** The node's id, which survives its restarts. */
  readonly node: string;
  /** About how many bytes wait to be sent. */
  readonly backlog: number;
  send(event: NodeEvent): void;
}

export interface NodeListener {
  received(link: NodeLink, request: NodeRequest): void;
  /** With `isLost` the node is gone with its connections. Otherwise it is expected to attach them again. */
  closed(link: NodeLink, isLost: boolean): void;
}

/** A stream that this server leads, as a recipient of an account's messages. */
export interface ReachedStream {
  readonly account: string;
  readonly stream: string;
  readonly isImported: boolean;
  /** Whether any account could have added the import, without the consent of the exporter or the operator. */
  readonly isUninvited: boolean;
}

/** Follows one message to the streams that this server leads. */
export interface StreamWatch {
  /**
   * Who gets the message: only the admitted streams, also the other subscribers on this server, or everybody. The first
   * two leave out the followers, which replay a message that no stream has decided after a leader change.
   */
  readonly audience: "streams" | "local" | "all";
  /** Called before the stream receives the message, with the reply subject that it will see. */
  admits(stream: ReachedStream, reply: ByteText): boolean;
}

/** The broker's access to the subjects of one account. It does not receive its own messages. */
export interface AccountTap {
  /** A prefix for reply subjects that is unique among all taps. The account's handler gets no message below it. */
  readonly inbox: string;
  /** Adds interest in a pattern. The account's handler gets a message once, however many patterns match it. */
  listen(pattern: string): Cancel;
  /** Returns the streams that a message on the subject may reach, also through imports. */
  streamsOf(subject: string): readonly ReachedStream[];
  /** Publishes without applying mappings. */
  publish(subject: string, payload: Uint8Array, parts: NatsParts, watch?: StreamWatch): void;
  /** Publishes to the admitted streams only. The result passes the same message to the recipients that were left out. */
  publishToStreams(
    subject: string,
    payload: Uint8Array,
    parts: NatsParts,
    admits: StreamWatch["admits"],
  ): (watch: StreamWatch) => void;
  /** Whether a message on the subject would have another recipient than this tap. */
  isHeard(subject: string): boolean;
  close(): void;
}

/** The reply to a NATS publisher: the sessions that have queued the message, and those whose queue was full. */
export type NatsPublishResult =
  | { readonly queued: number; readonly missed: number }
  | { readonly error: { readonly code: number; readonly description: string } };

export interface NatsPublish {
  readonly message: MqttMessage;
  /** Set if a consumer has delivered the message. The consumer repeats it after a refusal. */
  readonly ackSubject: string | undefined;
}

/** `done` is not called if the outcome is unknown. */
export type NatsPublishHandler = (publish: NatsPublish, done: (result: NatsPublishResult) => void) => void;

export interface MqttHost extends RightsSource, BridgeHost, FleetSource {
  /** A reload can change them. */
  readonly limits: BrokerLimits;
  /** The bytes that the sessions, subscriptions and wills of one account may take. */
  readonly accountMemory: number;
  /** This node's MQTT connections. */
  readonly connections: number;
  /** The messages that this node has not sent to a client: too slow for QoS 0, or too large for it. */
  readonly dropped: number;
  /** Closes this node's connections, and waits a moment until the broker has recorded that. */
  disconnectAll(): Promise<void>;
  /** Announces a broker to all nodes until it is cancelled. They prefer the highest `term`. */
  serve(term: number, listener: NodeListener): Cancel;
  /** Receives the messages for which the account's NATS clients and consumers ask for QoS 1. */
  servePublishes(account: string, handler: NatsPublishHandler): Cancel;
  /** `handler` returns whether the message has a recipient. */
  tap(account: string, handler: (message: MqttMessage, isServerReply: boolean) => boolean): AccountTap;
}

/** A session's queue that is at a limit, or near one. */
export interface FullQueue {
  readonly clientId: string;
  readonly isConnected: boolean;
  readonly messages: number;
  readonly bytes: number;
  /** The limit that is reached or near. */
  readonly limit: "max_queued_messages" | "max_queued_bytes" | "the memory limit";
  readonly isFull: boolean;
  /** The messages that it has missed since this server began to lead. */
  readonly missed: number;
}

export interface AccountStatus {
  readonly account: string;
  readonly sessions: number;
  readonly connected: number;
  readonly subscriptions: number;
  readonly queuedMessages: number;
  readonly retainedMessages: number;
  /** The part of the account's memory limit that its sessions, subscriptions and wills take. */
  readonly usedShare: number;
  readonly fullQueues: readonly FullQueue[];
}

/** What has happened since this server started, while it led. */
export interface Counters {
  /** Messages that were not queued for a session because its queue was full. */
  overflowed: number;
  /** Publishes that were refused for a limit, a full disk or by a stream. */
  refused: number;
  /** Messages that a stream has missed without a refusal to the publisher: wills, and those of a public export. */
  uncaptured: number;
  /** Messages with QoS 0 that were not sent to a node because its link was congested. */
  dropped: number;
  wills: number;
}

/** What monitoring shows. `dropped` is the sum of the broker's and the node's. */
export interface MqttStatus extends Readonly<Counters>, Pick<MqttHost, "connections"> {
  readonly limits: BrokerLimits;
  /** Empty on a follower. */
  readonly accounts: readonly AccountStatus[];
  readonly bridges: readonly BridgeStatus[];
}
