/**
 * NATS as the server uses it: at-most-once messages by subject. One implementation calls the embedded server, and the
 * other uses a client connection to an external one. Both keep the order from one publisher to one subscriber.
 * Publishing is refused while disconnected. Buffered redeliveries would flood out on reconnect, even for messages that
 * were acknowledged meanwhile.
 */
import type { Awaitable, Millis } from "../protocol/units.ts";
import type { Provenance } from "../protocol/provenance.ts";

/**
 * A received message, as offsets into a buffer that has the subject, reply subject, headers and payload in this order.
 * The object and the buffer are reused, so a handler must copy whatever it keeps.
 */
export interface Inbound {
  buffer: Uint8Array;
  subjectStart: number;
  subjectEnd: number;
  /** Equal to `replyEnd` when the message has no reply subject. */
  replyStart: number;
  replyEnd: number;
  /** Headers reach up to the payload; equal to `payloadStart` without any. */
  headersStart: number;
  payloadStart: number;
  payloadEnd: number;
  /** Set on the NATS 503 status: the request had no responders. */
  noResponders: boolean;
  /** Where a consumer's delivery was sent, if its subject is another. Permissions and subscriptions have matched this. */
  destination?: Uint8Array;
}

/** Handles one message, synchronously; must not throw. */
export type Handler = (message: Inbound) => void;

/** Returns the name of the stream that stores a subscription's messages on this server, for message traces. */
export type StoringStream = () => string | undefined;

export interface BusSubscription {
  /** Stops delivery at once, also of messages already received. Idempotent. */
  unsubscribe(): void;
}

/** The outcome of a request. The caller owns the bytes of a reply. */
export type BusReply =
  | { readonly kind: "reply"; readonly payload: Uint8Array; readonly headers?: string }
  | { readonly kind: "no responders" }
  | { readonly kind: "timeout" }
  | { readonly kind: "disconnected" };

/** Receives the replies that follow a request's first one within `duration`. Only the embedded server's buses report them. */
export interface FurtherReplies {
  readonly duration: Millis;
  receive(payload: Uint8Array): void;
}

/** An encoded subject, which hot paths reuse. */
export type SubjectBytes = Uint8Array;

/** The network path between this process and NATS. */
export interface NatsEndpoint {
  /** The process's own address on that path; a wildcard address if it listens on all interfaces. */
  readonly host: string;
  readonly encrypted: boolean;
}

export interface MessageBus {
  /** `false` while the connection to NATS is down. */
  readonly connected: boolean;
  /** The maximum payload in bytes. It may change on reconnect. */
  readonly maxPayload: number;
  /** Where NATS clients reach this bus, e.g. `nats://127.0.0.1:4222`; for the log and the monitoring pages. */
  readonly url: string;
  /** The id of the external NATS server that this bus is connected to. */
  readonly serverId?: string;
  /** Absent if no network is involved. */
  readonly way?: NatsEndpoint | undefined;

  /**
   * An invalid subject (whitespace, an empty token, `>` before the end) never reaches a wire. The in-process bus logs it
   * and delivers nothing; the client bus, which subscribes to no subject that a user chose, throws.
   */
  subscribe(subject: string, handler: Handler, stream?: StoringStream): BusSubscription;

  /**
   * Sends `payload[start, end)`, copied before the call returns; goes out at the end of the turn at the latest.
   * Returns `false`, and sends nothing, when disconnected or larger than `maxPayload`, or when `subject` cannot be
   * published to (empty, white space, wildcards). Every method refuses whitespace in every subject and reply subject.
   * Only the embedded server observes `provenance`, which every method that sends accepts.
   */
  publish(subject: SubjectBytes, payload: Uint8Array, start?: number, end?: number, provenance?: Provenance): boolean;

  /** As {@link publish}, with a reply subject. */
  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array, provenance?: Provenance): boolean;

  /**
   * Delivers a message to the subscribers of `to`, who see it under `subject`. `payload[start, data)` is the headers
   * and `payload[data, end)` the payload. `reply` may be empty. Also returns `false` if there is no subscriber. Absent
   * if NATS does not allow this.
   *
   * This call delivers stored messages, so it accepts every message that a stream can hold: `subject` may contain
   * wildcard tokens, and the payload may exceed `maxPayload`.
   */
  publishAs?(
    to: SubjectBytes,
    subject: SubjectBytes,
    reply: SubjectBytes,
    payload: Uint8Array,
    start: number,
    data: number,
    end: number,
    provenance?: Provenance,
  ): boolean;

  /** Whether the subject currently has a subscriber. Absent if the bus cannot know. */
  isHeard?(subject: SubjectBytes): boolean;

  /**
   * Whether a subscription to exactly this subject exists: in the queue group `queue`, or outside any group if `queue` is
   * empty. Wildcard subscriptions do not count. Where it is absent, {@link isHeard} stands in.
   */
  hasLiteralSubscriber?(subject: SubjectBytes, queue: string): boolean;

  /**
   * Calls `listener` after a turn in which {@link hasLiteralSubscriber} may have changed for this subject. Returns a function
   * that ends the calls. Present together with {@link publishAs}.
   */
  onSubscribers?(subject: SubjectBytes, listener: () => void): () => void;

  /** Whether this is the id of the embedded server, or of one that it has a route to. */
  isMember?(serverId: string): boolean;

  /** Whether the subject has a subscriber beyond a leaf connection. Absent if the bus cannot know. */
  isHeardAfar?(subject: SubjectBytes): boolean;

  /** Whether a subscription to exactly this subject exists beyond a route. Absent if the bus cannot know. */
  isHeardOverRoute?(subject: SubjectBytes): boolean;

  /**
   * Publishes with a private reply subject and waits for the first reply. Never rejects. A bus with {@link publishAs}
   * accepts wildcard tokens in `subject`, because a JetStream API subject can end with a filter. Only the embedded
   * server sends `headers`, a whole header block, and returns those of the reply. It also observes `replyPrefix`: the
   * reply subject is then that prefix and one token.
   */
  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance?: Provenance,
    headers?: string,
    replyPrefix?: string,
  ): Promise<BusReply>;

  /**
   * Resolves when NATS has processed everything sent before, subscriptions included; rejects when the connection breaks.
   */
  flush(): Promise<void>;

  /** Writes the published messages now instead of at the end of the turn. Absent if the bus does not buffer. */
  push?(): void;

  /**
   * While `true`, no client waits for this process, so input may be read up to 20 ms late, in larger batches. Absent if
   * that saves nothing.
   */
  relax?(relaxed: boolean): void;

  /**
   * Returns a promise if a subscriber of this subject lags. It resolves when the subscriber has caught up, or has read
   * nothing for two seconds. Absent if the bus cannot know.
   */
  caughtUp?(subject: SubjectBytes): Promise<void> | undefined;

  /**
   * Calls `read`, which sends stored messages to `audience`, as soon as the server has memory for them: usually at once.
   * `read` must stop after the message that reaches `maxBytes`. Absent if the output is another process's.
   */
  paced?<T>(audience: Audience, read: (maxBytes: number) => Awaitable<T>): Awaitable<T>;

  /**
   * Stops reading from the publisher of the current message until `ready`, for two seconds at most. Absent if that
   * would block other publishers too. With `isImmediate`, its messages that are read already wait as well.
   */
  holdBack?(ready: Promise<void>, isImmediate?: boolean): void;

  /**
   * Keeps the current message from the other servers of the cluster, and returns a function that sends it to them after
   * all. That is possible only if they all subscribe with the current subscription's subject, and the message comes from a
   * client of this server, has no headers, and was not sent together with an earlier message that it could overtake.
   */
  claim?(): (() => void) | undefined;

  /**
   * Describes the publisher of the current message, as `Nats-Request-Info` does. Returns `undefined` unless it is
   * connected to this server. A publisher in another account is described only as far as its import shares.
   */
  requester?(): object | undefined;

  /**
   * Calls `listener` when a batch of received messages ends: after each read with one busy connection, and at the end
   * of the turn with several. There is one listener.
   */
  onBatchEnd(listener: () => void): void;

  /**
   * Calls `listener` after each loss (`false`) and return (`true`) of the connection. On return, subscriptions are in place
   * again.
   */
  onConnection(listener: (connected: boolean) => void): void;

  /** Calls `listener` when more NATS servers have become reachable. There is one listener. */
  onTopology?(listener: () => void): void;

  /**
   * Calls `listener` soon after another server has announced interest in a subject below `prefix`, as it does when a link
   * to it comes up. `isSole`: no other link had that interest. Returns a function that ends the calls.
   */
  onRemoteInterest?(prefix: string, listener: (isSole: boolean) => void): () => void;

  /**
   * Opens a bus in another account. It shares this bus's batch ends and backpressure. It neither sends nor receives while
   * that account has no JetStream; in the system account, while only the streaming account can have streams. Absent if
   * the bus cannot reach other accounts.
   */
  inAccount?(name: string): MessageBus;

  /** Stops; nothing is delivered any more. Idempotent. */
  close(): Promise<void>;
}

/** Where stored messages go. It may change while a read waits. */
export interface Audience {
  /** The subject of the next message. */
  readonly nextSubject: SubjectBytes | undefined;
  /** Every subject that can take messages. Absent if there is only one. */
  subjects?(): readonly SubjectBytes[];
  readonly isSingleReply?: true;
  /** All that can be read is a few kilobytes. Such a read waits only for its own receiver, and not for room. */
  readonly isSmall?: true;
}

/** The audience of a single reply. It waits only for room, or a slow client's requests would pile up in the API. */
export function singleReply(subject: SubjectBytes): Audience {
  return { nextSubject: subject, isSingleReply: true };
}

/** Calls `read` through {@link MessageBus.paced}, or at once if the bus lacks that. */
export function readPaced<T>(
  bus: Pick<MessageBus, "paced">,
  audience: Audience,
  read: (maxBytes: number) => Awaitable<T>,
): Awaitable<T> {
  return bus.paced === undefined ? read(Infinity) : bus.paced(audience, read);
}

/** What a publisher of events needs. */
export type EventBus = Pick<MessageBus, "isHeard" | "publish">;
