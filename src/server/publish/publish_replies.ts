/**
 * Sends acks and refusals to publishers, and counts and logs the refusals. It allocates nothing per acknowledged
 * message.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal, NotCommitted } from "../../ports/journal.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import { storedBytes } from "../../protocol/disk_budget.ts";
import { sameBytes } from "../../protocol/bytes/bytes.ts";
import { MsgProto, PubAck } from "../../protocol/messages/client_messages.ts";
import { Text } from "../../protocol/errors.ts";
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import type { Stored } from "../../protocol/operations/publish_outcomes.ts";
import { FIELD_OVERHEAD, type PubMsgOffsets, writeField } from "../../protocol/messages/publish_request.ts";
import { packedStanKey, stanKey } from "../../protocol/operations/request_keys.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { PublishBatch } from "./publish_batch.ts";
import { invalidPublish, type RefusedMessage, refusedPublish } from "./refusal_lines.ts";
import { type RefusalReason, RefusedPublishes } from "./refused_publishes.ts";
import { ReplyLog } from "./reply_log.ts";

/** Replies to JetStream publishes. */
export interface PlainReplies {
  /** `outcomes` holds each channel's outcome, by its place in the batch. */
  committed(batch: PublishBatch, outcomes: readonly Outcome[]): void;
  /** Refuses the JetStream publishes of a batch that was not committed. */
  failed(batch: PublishBatch, text: string): void;
  /** Sends the reply to one publish. */
  reply(channel: string, subject: Uint8Array, outcome: Stored | ApiError): void;
}

export interface PublishRepliesDependencies {
  readonly journal: Journal;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly refusals: LimitedLog;
  readonly info: () => ServerInfo;
}

export class PublishReplies {
  readonly #journal: Journal;
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #refusals: LimitedLog;
  readonly #info: () => ServerInfo;
  readonly replies: ReplyLog;
  readonly refused = new RefusedPublishes();
  /** Replies to JetStream publishes; absent if JetStream is disabled. */
  plain: PlainReplies | undefined;
  #ack = new Uint8Array(256);
  /** The last ack subject, which most acks of a batch share. */
  #ackSubject = new Uint8Array(0);

  constructor({ journal, bus, clock, log, refusals, info }: PublishRepliesDependencies) {
    this.#journal = journal;
    this.#bus = bus;
    this.#clock = clock;
    this.#log = log;
    this.#refusals = refusals;
    this.#info = info;
    this.replies = new ReplyLog(journal, clock);
  }

  /** Replies to a committed batch. `outcomes` belongs to its operations. */
  committed(batch: PublishBatch, outcomes: readonly Outcome[]): void {
    const results = batch.channels.map((_, place) => batch.outcomeAt(place, outcomes));
    if (batch.plainCount > 0) this.plain?.committed(batch, results);
    if (results.some(isRefusal)) this.#refuseBatch(batch, (place) => results[place]!, true);
    this.#acknowledge(batch.packed(), (i) => isRefusal(results[batch.placeOf(i)]!));
  }

  /** Refuses a batch that could not be committed. */
  failed(batch: PublishBatch, error: NotCommitted): void {
    const refusal = { kind: "refused", text: error.message, byStore: error.code === "store" } as const;
    // JetStream clients of a server that stops expect the disconnect that follows, as from nats-server.
    if (batch.plainCount > 0 && error.code !== "stopped") this.plain?.failed(batch, error.message);
    this.#refuseBatch(batch, () => refusal, false);
  }

  /** Repeats the acks that an earlier leader may not have sent. */
  again(messages: PackedMessages): void {
    this.#acknowledge(messages, () => false);
  }

  #acknowledge(messages: PackedMessages, isRefused: (i: number) => boolean): void {
    const { count, bytes, bounds } = messages;
    const { tracing } = this.#log;
    for (let i = 0; i < count; i++) {
      const mark = i * MARKS;
      if (isRefused(i) || messageKind(messages, i) !== "stan") continue;
      if (tracing) this.#trace(messages, mark);
      if (bounds[mark + 3] === bounds[mark + 2]) continue;
      const end = writeField(
        this.#ackBuffer(bounds[mark + 2]! - bounds[mark + 1]!),
        0,
        1,
        bytes,
        bounds[mark + 1]!,
        bounds[mark + 2]!,
      );
      this.#bus.publish(this.#subjectAt(bytes, bounds[mark + 2]!, bounds[mark + 3]!), this.#ack, 0, end);
    }
  }

  /** Refuses the STAN publishes whose channel's outcome is a refusal. `isCommitted` is true if the log holds the batch. */
  #refuseBatch(batch: PublishBatch, outcomeAt: (place: number) => Outcome, isCommitted: boolean): void {
    const reason = isCommitted ? "limit" : "busy";
    const packed = batch.packed();
    const { count, bytes, bounds } = packed;
    const size = storedBytes({ messages: packed });
    for (let i = 0; i < count; i++) {
      const outcome = outcomeAt(batch.placeOf(i));
      const mark = i * MARKS;
      if (!isRefusal(outcome)) continue;
      this.refused.record(outcome.byStore === true ? "store" : reason, outcome.text, this.#clock.now(), size);
      if (messageKind(packed, i) !== "stan" || outcome.isUncertain === true) continue;
      const lines = () => refusedPublish(packedMessage(packed, mark), outcome.text, this.#info().publish);
      this.#refusals.refusal(outcome.text, lines);
      const subject = bytes.slice(bounds[mark + 2]!, bounds[mark + 3]!);
      const send = this.#ackSender(subject, packedMessage(packed, mark).guid, outcome.text);
      if (isCommitted) send();
      else this.replies.record(packedStanKey(packed, i), send);
    }
  }

  /** Refuses a request that cannot be decoded. */
  refuseMalformed(message: Inbound, request: PubMsgOffsets): void {
    this.#refusals.error(() => "Unable to unmarshal PubMsg: malformed");
    this.refused.record("invalid", Text.invalidPublishRequest, this.#clock.now());
    // Every leader refuses it, so the refusal needs no record.
    if (this.#journal.mayServe) this.#replySender(message, request, Text.invalidPublishRequest)();
  }

  /** Refuses a request before it joins a batch. `request` locates its fields. */
  refuse(message: Inbound, request: PubMsgOffsets, error: string, reason: RefusalReason = "invalid"): void {
    this.refused.record(reason, error, this.#clock.now());
    this.#refusals.error(() => {
      const refused = requestedMessage(message.buffer, request);
      const isInvalid = error === Text.invalidPublishRequest;
      return isInvalid ? invalidPublish(refused) : refusedPublish(refused, error, this.#info().publish);
    });
    this.replies.record(keyOf(message, request), this.#replySender(message, request, error));
  }

  /** Acknowledges a retry of a publish that is already stored. */
  acknowledgeStored(message: Inbound, request: PubMsgOffsets): void {
    this.#replySender(message, request, "")();
  }

  /** Returns whether an earlier leader refused this publish. */
  takeRefused(message: Inbound, request: PubMsgOffsets): boolean {
    const { ledger } = this.replies;
    return !ledger.isEmpty && ledger.takeDecided(keyOf(message, request), this.#clock.now());
  }

  #replySender({ buffer, replyStart, replyEnd }: Inbound, request: PubMsgOffsets, error: string): () => void {
    return this.#ackSender(
      buffer.slice(replyStart, replyEnd),
      textAt(buffer, request.guidStart, request.guidEnd),
      error,
    );
  }

  #ackSender(subject: Uint8Array, guid: string, error: string): () => void {
    return () => {
      if (subject.length > 0) this.#bus.publish(subject, PubAck.encode({ guid, error }));
    };
  }

  #trace(messages: PackedMessages, mark: number): void {
    const { clientId, guid, channel } = packedMessage(messages, mark);
    this.#log.trace(`[Client:${clientId}] Acking Publisher subj=${channel} guid=${guid}`);
  }

  #subjectAt(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const last = this.#ackSubject;
    if (!sameBytes(last, 0, last.length, bytes, start, end)) this.#ackSubject = bytes.slice(start, end);
    return this.#ackSubject;
  }

  #ackBuffer(guidLength: number): Uint8Array {
    if (this.#ack.length < guidLength + FIELD_OVERHEAD) this.#ack = new Uint8Array(2 * guidLength + FIELD_OVERHEAD);
    return this.#ack;
  }
}

function keyOf({ buffer, replyStart, replyEnd }: Inbound, { guidStart, guidEnd }: PubMsgOffsets): number {
  return stanKey(buffer, replyStart, replyEnd, guidStart, guidEnd);
}

function textAt(buffer: Uint8Array, start: number, end: number): string {
  return new TextDecoder().decode(buffer.subarray(start, end));
}

/** Returns the fields of a request that the log shows. */
export function requestedMessage(buffer: Uint8Array, request: PubMsgOffsets): RefusedMessage {
  const { clientStart, clientEnd, guidStart, guidEnd, subjectStart, subjectEnd } = request;
  return {
    clientId: textAt(buffer, clientStart, clientEnd),
    guid: textAt(buffer, guidStart, guidEnd),
    channel: textAt(buffer, subjectStart, subjectEnd),
  };
}

/** Returns the fields of a packed message that the log shows. */
function packedMessage({ bytes, bounds }: PackedMessages, mark: number): RefusedMessage {
  return {
    clientId: textAt(bytes, bounds[mark + 3]!, bounds[mark + 4]!),
    guid: textAt(bytes, bounds[mark + 1]!, bounds[mark + 2]!),
    channel: MsgProto.decode(bytes, bounds[mark]!, bounds[mark + 1]!).subject,
  };
}
