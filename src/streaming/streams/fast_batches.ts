/**
 * Stages the messages of fast batches. A batch's progress is replicated, so it survives a leader change, and a message
 * that is refused stops those that are already in the log after it.
 *
 * Invariants:
 * - Unless a batch allows gaps, its stored messages and duplicates are a prefix of those that were sent.
 * - Acks are part of the outcome, so none is sent before the messages that it covers are committed.
 */
import {
  type ApiError,
  ApiErrors,
  BATCH_TIMEOUT,
  type FastBatchStep,
  isFastBatchReply,
  LEVEL_HEADER,
  PublishErrors,
  readFastBatchStep,
  readRefusal,
} from "../../protocol/jetstream/core.ts";
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations/operations.ts";
import { type AckDetails, NO_ACK, type Unstored } from "../../protocol/operations/outcomes.ts";
import type { FastBatch, Stream } from "../core/mod.ts";
import { rewritten, type StagedMessage } from "./staged_message.ts";
import type { Staging } from "./staging.ts";
import { Feature, supports } from "../../protocol/features.ts";

const BATCHES_MAX = 1_000;
/** The windows of a stream's batches share this many messages. */
const WINDOWS_TOTAL = 500;

const decoder = new TextDecoder();

/** Returns the reply subject of message `i` if it is part of a fast batch. */
export function fastBatchReplyAt({ version }: Stream, messages: PackedMessages, i: number): string | undefined {
  const [start, end] = [messages.bounds[i * MARKS + 2]!, messages.bounds[i * MARKS + 3]!];
  if (!supports({ version }, Feature.publishOptions) || !isFastBatchReply(messages.bytes, start, end)) return undefined;
  return messageKind(messages, i) === "plain" ? decoder.decode(messages.bytes.subarray(start, end)) : undefined;
}

export function stageFastBatchStep(staging: Staging, message: StagedMessage, reply: string): void {
  const step = staging.stream.config.allow_batched === true ? readFastBatchStep(reply) : PublishErrors.fastDisabled;
  if ("err_code" in step) return staging.skip(message.place, step);
  const batch = batchFor(staging, step);
  if ("err_code" in batch) return staging.skip(message.place, batch);
  new Progress(staging, step, batch).take(message);
}

/** Returns the batch that the step continues or begins. */
function batchFor(staging: Staging, { id, sequence, flow, allowsGaps }: FastBatchStep): FastBatch | ApiError {
  const { stream: { fastBatches }, time } = staging;
  const isLive = (batch: FastBatch) => time - batch.time <= BATCH_TIMEOUT;
  const known = fastBatches.get(id);
  if (known !== undefined && isLive(known)) return known;
  if (sequence !== 1) return PublishErrors.fastIdUnknown;
  for (const [other, batch] of fastBatches) if (!isLive(batch)) staging.set(fastBatches, other, undefined);
  if (fastBatches.size >= BATCHES_MAX) return PublishErrors.fastTooMany;
  const window = fastBatches.size === 0 ? Math.min(flow, WINDOWS_TOTAL) : 1;
  return { allowsGaps, flow, window, last: 0, acked: 0, stored: 0, time };
}

/** The effect of one message on its batch. */
class Progress {
  readonly #staging: Staging;
  readonly #step: FastBatchStep;
  readonly #batch: { -readonly [Field in keyof FastBatch]: FastBatch[Field] };
  readonly #notices: object[] = [];
  #isStored = false;
  /** Set if the batch ends with this ack. */
  #end: AckDetails["batch"];
  /** The batch ends with an error in place of the ack. */
  #isRefused = false;

  constructor(staging: Staging, step: FastBatchStep, batch: FastBatch) {
    this.#staging = staging;
    this.#step = step;
    this.#batch = { ...batch, time: staging.time };
  }

  take(message: StagedMessage): void {
    const refusal = readRefusal(message.conditions.batchRefusal);
    if (refusal?.err_code === ApiErrors.apiLevelRequired.err_code) this.#abort(refusal);
    else if (this.#step.operation === "ping") this.#ping();
    else if (this.#passesGap(this.#step.sequence)) this.#append(message, refusal);
    this.#report(message.place);
  }

  /** A ping has the sequence of the last message that was sent. */
  #ping(): void {
    const { sequence } = this.#step;
    if (sequence > this.#batch.last && !this.#passesGap(sequence + 1)) return;
    if (!this.#ackIfDue()) this.#ack();
  }

  /** Moves the batch to just before `sequence`, or ends it and returns false. */
  #passesGap(sequence: number): boolean {
    const batch = this.#batch;
    const expected = batch.last + 1;
    if (sequence > expected) this.#notices.push({ type: "gap", last_seq: expected, seq: sequence });
    if (sequence === expected || (sequence > expected && batch.allowsGaps)) batch.last = sequence - 1;
    else this.#finish();
    return this.#end === undefined;
  }

  #append(message: StagedMessage, refusal: ApiError | undefined): void {
    const { sequence, operation } = this.#step;
    const batch = this.#batch;
    if (operation === "end") return this.#finish();
    const isLast = operation === "commit";
    if (sequence === 1 && !isLast) this.#ack();
    const why = refusal ?? this.#store(message);
    if (why !== undefined && "err_code" in why) return this.#refuse(why);
    batch.last = sequence;
    if (why !== undefined || !isLast) this.#ackIfDue();
    if (!isLast) return;
    // A batch of one message gets the reply of an ordinary publish.
    const isDuplicate = why !== undefined && sequence === 1 && !batch.allowsGaps;
    if (isDuplicate) batch.stored = why.duplicateOf;
    this.#finish(isDuplicate);
  }

  #store(message: StagedMessage): Unstored["why"] | undefined {
    const staging = this.#staging;
    const hasLevel = message.conditions.requiredLevel !== undefined;
    const why = staging.take(hasLevel ? rewritten(staging, message, [LEVEL_HEADER]) : message);
    this.#isStored = why === undefined;
    if (this.#isStored) this.#batch.stored = staging.last;
    return why;
  }

  #refuse(error: ApiError): void {
    const { sequence, operation } = this.#step;
    const batch = this.#batch;
    if (sequence === 1 && !batch.allowsGaps) return this.#abort(error);
    this.#notices.push({ type: "err", seq: sequence, error });
    if (batch.allowsGaps && operation !== "commit") batch.last = sequence;
    else this.#finish();
  }

  /** Acknowledges whole windows, and moves the window towards this batch's share of the total. */
  #ackIfDue(): boolean {
    const batch = this.#batch;
    const { last, acked, window, flow } = batch;
    if (last < acked + window) return false;
    const { fastBatches } = this.#staging.stream;
    const batches = fastBatches.size + (fastBatches.has(this.#step.id) ? 0 : 1);
    const share = Math.min(flow, Math.max(1, Math.floor(WINDOWS_TOTAL / batches)));
    batch.acked = last - (last - acked) % window;
    batch.window = window < share ? Math.min(2 * window, share) : Math.max(window >> 1, share);
    this.#ack();
    return true;
  }

  #ack(): void {
    this.#notices.push({ type: "ack", seq: this.#batch.acked, msgs: this.#batch.window });
  }

  #finish(isDuplicate = false): void {
    this.#end = { id: this.#step.id, count: this.#batch.last, isDuplicate };
  }

  #abort(error: ApiError): void {
    this.#isRefused = true;
    this.#notices.push({ error, stream: this.#staging.stream.config.name, seq: 0 });
  }

  #report(place: number): void {
    const staging = this.#staging;
    const end = this.#end;
    staging.set(
      staging.stream.fastBatches,
      this.#step.id,
      end !== undefined || this.#isRefused ? undefined : this.#batch,
    );
    if (!this.#isStored) staging.skip(place, { duplicateOf: this.#batch.stored });
    staging.describe(place, end === undefined ? NO_ACK : { batch: end });
    if (this.#notices.length > 0) staging.describe(place, { notices: this.#notices });
  }
}
