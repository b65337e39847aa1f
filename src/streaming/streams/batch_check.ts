/** Checks the messages of an atomic batch, in nats-server's order, without changing the stream. */
import {
  type ApiError,
  ApiErrors,
  type Counter,
  notStored,
  PublishErrors,
  refusalOfOptions,
  refusalOfSequences,
  rollupFailed,
} from "../../protocol/jetstream/core.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import { millisFromNanos, type Nanos } from "../../protocol/units.ts";
import type { IdCutoff } from "../contents/mod.ts";
import type { State, StreamChannel } from "../core/mod.ts";
import { count, type Counted, counterOf } from "./counters.ts";
import { refusalToSchedule } from "./schedules.ts";
import { messageAt, type StagedMessage } from "./staged_message.ts";
import { type AppendPosition, endFor } from "./stream_end.ts";
import { idCutoffOf } from "./time_marks.ts";

/** The errors of admission that precede the checks of a message's TTL and id. */
const EARLY_ERRORS = new Set(
  [
    PublishErrors.incrementInvalid,
    PublishErrors.incrementWithPayload,
    ApiErrors.countersDisabled,
    ApiErrors.streamNotMatch,
  ].map(({ err_code }) => err_code),
);

/**
 * Returns the first reason to refuse a batch that the leader will not propose. `messages` ends with the one that
 * admission has refused with `error`. Precondition: no publish to the channel is in flight.
 */
export function firstRefusalOfBatch(
  state: State,
  channel: StreamChannel,
  messages: PackedMessages,
  error: ApiError,
  wall: Nanos,
): ApiError {
  const time = millisFromNanos(wall);
  const position = { channel, stream: channel.stream, last: channel.last, time };
  const members = Array.from({ length: messages.count }, (_, i) => messageAt(position, messages, i));
  const refused = members.pop()!;
  const check = new BatchCheck(position, idCutoffOf(state, channel, { time: wall }));
  const earlier = check.all(members);
  if ("err_code" in earlier) return earlier;
  if (refused.conditions.expectedLastId === undefined && EARLY_ERRORS.has(error.err_code)) return error;
  return check.refusalOfBatchHeader(refused) ?? error;
}

export class BatchCheck {
  readonly #position: AppendPosition;
  readonly #idCutoff: IdCutoff;
  readonly #ids = new Set<string>();
  /** The number of messages so far on each subject. */
  readonly #subjects = new Map<string, number>();
  readonly #counters = new Map<string, Counter | undefined>();
  #count = 0;
  #bytes = 0;

  constructor(position: AppendPosition, idCutoff: IdCutoff) {
    this.#position = position;
    this.#idCutoff = idCutoff;
  }

  /** Returns the messages to store, or the first reason to refuse one. */
  all(messages: readonly StagedMessage[]): Counted[] | ApiError {
    const passed: Counted[] = [];
    for (const message of messages) {
      const result = this.#next(message);
      if ("err_code" in result) return result;
      passed.push(result);
    }
    return passed;
  }

  #next(message: StagedMessage): Counted | ApiError {
    const { channel, stream } = this.#position;
    const { conditions: { id }, arrival } = message;
    const name = arrival?.subject;
    const subject = name === undefined ? channel.name : decodeText(name.bytes, name.start, name.end);
    const refusal = this.refusalOfBatchHeader(message) ?? this.#refusalOfCondition(message, subject) ??
      refusalToSchedule(stream, arrival);
    if (refusal !== undefined) return refusal;
    if (id !== undefined) this.#ids.add(id);
    this.#subjects.set(subject, (this.#subjects.get(subject) ?? 0) + 1);
    this.#count++;
    this.#bytes += arrival?.size ?? 0;
    if (stream.config.allow_msg_counter !== true) {
      return this.#refusalOfLimit(message, subject) ?? { message, counter: undefined };
    }
    const counted = count(this.#position, message, this.#counters.get(subject) ?? counterOf(stream, message));
    if ("counter" in counted) this.#counters.set(subject, counted.counter);
    return counted;
  }

  /** The checks that precede those of the expected sequences. */
  refusalOfBatchHeader(message: StagedMessage): ApiError | undefined {
    const { stream: { config, ids } } = this.#position;
    const { id, ttl, increment, expectedLastId } = message.conditions;
    if (expectedLastId !== undefined) return PublishErrors.atomicWithLastId;
    const refusal = ttl === undefined ? undefined : refusalOfOptions({ ttl }, endFor(this.#position, message));
    if (refusal !== undefined) return refusal;
    if (id !== undefined && (this.#ids.has(id) || ids.find(id, this.#idCutoff) !== undefined)) {
      return PublishErrors.atomicDuplicate;
    }
    return config.allow_msg_counter === true && increment === undefined ? PublishErrors.incrementMissing : undefined;
  }

  #refusalOfCondition(message: StagedMessage, subject: string): ApiError | undefined {
    const { conditions } = message;
    const { expectedLast, expectedLastOfSubject, expectedSubject = subject, rollup } = conditions;
    const end = endFor(this.#position, message);
    const last = end.last + this.#count;
    const isChanged = expectedLast !== undefined && this.#count > 0 ||
      expectedLastOfSubject !== undefined && this.#subjects.has(expectedSubject);
    if (isChanged && (expectedLast ?? last) === last) return PublishErrors.conditionWithinBatch;
    const refusal = refusalOfSequences(conditions, { ...end, last }) ?? refusalOfOptions(conditions, end);
    if (refusal !== undefined) return refusal;
    const removesOwn = rollup === "all" ? this.#count > 0 : rollup === "sub" && this.#subjects.has(subject);
    return removesOwn ? rollupFailed(`batch rollup ${rollup} invalid`) : undefined;
  }

  /** The whole batch must fit beside the present messages, even if it would replace some of them. */
  #refusalOfLimit({ arrival }: StagedMessage, subject: string): ApiError | undefined {
    const { config, contents } = this.#position.stream;
    if (config.discard !== "new" || arrival === undefined) return undefined;
    const { max_msgs: maxMessages, max_bytes: maxBytes, max_msgs_per_subject: maxPerSubject } = config;
    if (maxMessages > 0 && contents.size + this.#count > maxMessages) return notStored("maximum messages exceeded");
    if (maxBytes > 0 && contents.bytes + this.#bytes > maxBytes) return notStored("maximum bytes exceeded");
    if (config.discard_new_per_subject !== true || arrival.rollup !== undefined) return undefined;
    const onSubject = (contents.subject(arrival.subject)?.count ?? 0) + this.#subjects.get(subject)!;
    return onSubject > maxPerSubject ? notStored("maximum messages per subject exceeded") : undefined;
  }
}
