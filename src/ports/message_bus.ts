/**
 * NATS as the server uses it: at-most-once messages by subject. Two implementations: straight into the embedded server,
 * or through a client connection to an external one. Both keep the order of one publisher towards one subscriber.
 *
 * Nothing is kept while disconnected: publishing then is refused, because queued redeliveries would flood out on
 * reconnect, even of messages acknowledged meanwhile.
 */
import type { Millis } from "../protocol/units.ts";

/**
 * One received message, as offsets into the buffer it arrived in, where subject, reply subject, headers and payload stand
 * in this order. The object and the buffer are reused: a handler that keeps anything beyond its call copies it.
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
  /** Set on the NATS 503 status: there is no listener on the subject that was asked. */
  noResponders: boolean;
}

/** Handles one message, synchronously; must not throw. */
export type Handler = (message: Inbound) => void;

export interface BusSubscription {
  /** Stops delivery at once, also of messages already received. Idempotent. */
  unsubscribe(): void;
}

/** What came of a request. Bytes of a reply are the caller's own. */
export type Answer =
  | { readonly kind: "reply"; readonly payload: Uint8Array }
  | { readonly kind: "no responders" }
  | { readonly kind: "timeout" }
  | { readonly kind: "disconnected" };

/** A subject already in bytes, checked and reusable: what hot paths publish to. */
export type SubjectBytes = Uint8Array;

/** The way on which a process and NATS, or its part of it, reach each other. */
export interface WayToNats {
  /** The process's own address on it; one that stands for all of the machine where others come in anywhere. */
  readonly host: string;
  readonly encrypted: boolean;
}

export interface MessageBus {
  /** `false` while the connection to NATS is down. */
  readonly connected: boolean;
  /** Largest payload NATS takes, bytes; may change on reconnect. */
  readonly maxPayload: number;
  /** Where NATS clients reach this bus, e.g. `nats://127.0.0.1:4222`; for the log and the monitoring pages. */
  readonly url: string;
  /** Absent where no network lies between. */
  readonly way?: WayToNats | undefined;

  /**
   * An invalid subject (whitespace, an empty token, `>` before the end) never reaches a wire. The in-process bus logs it
   * and delivers nothing; the client bus, which subscribes to no subject that a user chose, throws.
   */
  subscribe(subject: string, handler: Handler): BusSubscription;

  /**
   * Sends `payload[start, end)`, copied before the call returns; goes out at the end of the turn at the latest.
   * Returns `false`, and sends nothing, when disconnected or larger than `maxPayload`, or when `subject` cannot be
   * published to (empty, white space, wildcards). Every method refuses whitespace in every subject and reply subject.
   */
  publish(subject: SubjectBytes, payload: Uint8Array, start?: number, end?: number): boolean;

  /** As {@link publish}, with a reply subject. */
  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array): boolean;

  /**
   * Sends a message to whoever listens on `to`, and sees it under `subject`, with `payload[start, data)` as headers and the
   * rest up to `end` as payload. `reply` may be empty. Returns `false` when nobody listens there, too. Absent where NATS
   * lets nobody do so.
   *
   * This call delivers stored messages, so it accepts every message that a stream can hold: `subject` may contain wildcard
   * tokens, and the payload may exceed `maxPayload`.
   */
  publishAs?(
    to: SubjectBytes,
    subject: SubjectBytes,
    reply: SubjectBytes,
    payload: Uint8Array,
    start: number,
    data: number,
    end: number,
  ): boolean;

  /** Whether anybody listens on this subject at the moment. Absent where nobody can tell. */
  isHeard?(subject: SubjectBytes): boolean;

  /**
   * Whether a subscription to exactly this subject exists: in the queue group `queue`, or outside any group if `queue` is
   * empty. Wildcard subscriptions do not count. Present together with {@link publishAs}.
   */
  hasLiteralSubscriber?(subject: SubjectBytes, queue: string): boolean;

  /** Whether somebody beyond a leaf connection listens on this subject, and may answer. Absent where nobody can tell. */
  isHeardAfar?(subject: SubjectBytes): boolean;

  /** Publishes with a private reply subject and waits for the first answer. Never rejects. */
  request(subject: string, payload: Uint8Array, timeout: Millis): Promise<Answer>;

  /**
   * Resolves when NATS has processed everything sent before, subscriptions included; rejects when the connection breaks.
   */
  flush(): Promise<void>;

  /**
   * Sends what was published now, not at the end of the turn: before work that others need not wait for. Absent where
   * nothing waits.
   */
  push?(): void;

  /**
   * `true`: no client waits for what this process does with what comes in, so that it may come up to 20 ms late and more of
   * it together; until `false`. Absent where that saves nothing.
   */
  relax?(relaxed: boolean): void;

  /**
   * `undefined` unless somebody who listens on this subject is far behind with reading: then it resolves when that is over, or
   * after two seconds in which nothing was taken. Absent where nobody can tell.
   */
  caughtUp?(subject: SubjectBytes): Promise<void> | undefined;

  /**
   * Nothing more is taken from whoever has published the message at hand until `ready`, or for two seconds: it would only wait
   * in memory. Absent where that would hold up others, too.
   */
  holdBack?(ready: Promise<void>): void;

  /**
   * Calls `listener` each time a run of received messages has been handed out and a batch should be closed: at once when
   * a single connection is busy, at the end of the turn when several are. One listener.
   */
  onBatchEnd(listener: () => void): void;

  /**
   * Calls `listener` after each loss (`false`) and return (`true`) of the connection. On return, subscriptions are in place
   * again.
   */
  onConnection(listener: (connected: boolean) => void): void;

  /** Calls `listener` when NATS has come to more servers, through which others may be reached now. One listener. */
  onTopology?(listener: () => void): void;

  /** Stops; nothing is delivered any more. Idempotent. */
  close(): Promise<void>;
}
