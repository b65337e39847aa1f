/** A session in the broker's memory, and the connection that has it. */
import type { Cancel } from "../../ports/clock.ts";
import type { NodeLink } from "../../ports/mqtt.ts";
import type { BrokerEvent, Claim, ConnectionRequest, MqttMessage, TopicFilter } from "../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Traffic } from "./dependencies.ts";
import type { Queue } from "./queue.ts";
import type { RetainedFeed } from "./retained_feed.ts";
import type { Attempt, SessionRecord, SubscriptionRecord, WillRecord } from "./records.ts";

/** The response topics on which a connection gets the acks of streams. */
const RESPONSES_MAX = 64;

/** A client's connection on some node, for as long as one link to that node lasts. */
export class Peer {
  session: Session | undefined;
  /** The connection has ended, or must attach again. */
  isGone = false;
  /** The first request with a final refusal; see `Reply.isFinal`. Earlier ones may still wait for a stream. */
  refusedAt = Infinity;
  /** Every publish from this request on has been accepted with QoS 1, and without a stream. */
  acceptedFrom = Infinity;
  /** Set while a SUBSCRIBE takes turns with other connections: the requests that wait for it. */
  held: ConnectionRequest[] | undefined;
  /** Set once the connection has wanted retained messages. */
  feed: RetainedFeed | undefined;
  /** Its latest response topics, as subjects, the oldest first, each with the number of acks that it awaits. */
  #responses: Map<string, number> | undefined;
  readonly token: string;
  readonly pacedBytes: number | undefined;
  /** A bridge changes it. */
  window: number;
  readonly windowBytes: number;
  readonly takesRefusals: boolean;
  readonly isBridge: boolean;

  constructor(readonly link: NodeLink, readonly id: number, claim: Claim, readonly traffic: Traffic) {
    this.token = claim.token;
    this.pacedBytes = claim.pacedBytes;
    this.window = claim.window;
    this.windowBytes = claim.windowBytes;
    this.takesRefusals = claim.takesRefusals;
    this.isBridge = claim.isBridge === true;
  }

  expectResponse(subject: string): void {
    const responses = this.#responses ??= new Map<string, number>();
    const awaited = responses.get(subject) ?? 0;
    responses.delete(subject);
    responses.set(subject, awaited + 1);
    const [oldest = ""] = responses.keys();
    if (responses.size > RESPONSES_MAX) responses.delete(oldest);
  }

  /** Each publish admits one ack, so that other users cannot go on directing theirs to this connection. */
  takeResponse(subject: string): boolean {
    const awaited = this.#responses?.get(subject) ?? 0;
    if (awaited > 0) this.#responses?.set(subject, awaited - 1);
    return awaited > 0;
  }

  send(event: BrokerEvent): void {
    if (event.kind === "deliver") {
      this.traffic.sent++;
      this.traffic.sentBytes += event.message.payload.length;
    }
    this.link.send(event);
  }

  /** With QoS 0. The node does not drop it, so the caller limits how many it sends. */
  sendRetained(message: MqttMessage, identifiers: readonly number[]): void {
    this.send({
      kind: "deliver",
      connection: this.id,
      message,
      qos: 0,
      retain: true,
      identifiers,
      group: "",
      sequence: 0,
      isDuplicate: false,
      isPaced: true,
    });
  }

  reply(number: number, reasons: readonly number[], text?: string, filters?: readonly string[]): void {
    this.link.send({ kind: "reply", connection: this.id, number, reasons, text, filters });
  }
}

export interface Subscription extends SubscriptionRecord, TopicFilter {
  readonly session: Session;
  readonly sequence: Sequence;
}

export interface Receipt {
  readonly sequence: Sequence;
  readonly attempt?: Attempt | undefined;
}

export interface Will extends WillRecord {
  readonly sequence: Sequence;
  readonly message: MqttMessage;
}

/** Replaces the limits of a session's queue. */
export interface QueueLimit {
  readonly maxBytes: number;
  /** Returns why the message's publisher must be refused. */
  refusalOf(message: MqttMessage): string | undefined;
  /** Makes space for the message, or counts it as lost and returns `false`. `wasAsked`: {@link refusalOf} came first. */
  admit(message: MqttMessage, wasAsked: boolean): boolean;
  /** Counts a message that cannot be stored, and whose publisher gets no ack. */
  missed(cause: string): void;
  /** Called when no entry is in flight any more. */
  rewind(): void;
}

export interface Session {
  /** Names the session's subjects. It is the sequence of its first record, so it is never reused. */
  readonly id: number;
  readonly record: SessionRecord;
  /** After a close: the monotonic time plus this is `record.closedAt` plus the time that has elapsed since. */
  timeOffset: Millis;
  /** The sequence of the stored record; 0 before the first. */
  sequence: Sequence;
  /** Whether `record` has changed while the disk was full. */
  isUnsaved: boolean;
  hasEnded: boolean;
  will: Will | undefined;
  /** By filter. */
  readonly subscriptions: Map<string, Subscription>;
  /** By packet identifier. */
  readonly receipts: Map<number, Receipt>;
  readonly queue: Queue;
  /** Set for the session of a configured bridge. */
  limit?: QueueLimit | undefined;
  /** `undefined` also for a connection that has yet to attach to this broker. */
  peer: Peer | undefined;
  /** Set while other connections wait to take the session over. */
  waiting: (() => void)[] | undefined;
  cancelTimer: Cancel | undefined;
}

export function newSession(id: number, record: SessionRecord, queue: Queue, timeOffset: Millis = 0): Session {
  return {
    id,
    record,
    timeOffset,
    sequence: 0,
    isUnsaved: false,
    hasEnded: false,
    will: undefined,
    subscriptions: new Map(),
    receipts: new Map(),
    queue,
    peer: undefined,
    waiting: undefined,
    cancelTimer: undefined,
  };
}

/** Returns the session's record as it is stored at the monotonic time `now`. */
export function recordAt({ record, timeOffset }: Session, now: Millis): SessionRecord {
  return { ...record, writtenAt: record.closedAt === 0 ? undefined : Math.floor(now + timeOffset) };
}
