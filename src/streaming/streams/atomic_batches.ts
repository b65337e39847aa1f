/**
 * Stages an atomic batch. The leader proposes a batch only when it is complete, as consecutive messages of one publish.
 * All of them are checked against the stream as it was before the batch, and then all are stored, or none.
 *
 * Invariant: the last stored message of a batch has `Nats-Batch-Commit`, and no other has. A standalone server
 * recognizes by this that a crash has cut a batch short.
 */
import {
  type ApiError,
  type Counter,
  END_OF_BATCH,
  LEVEL_HEADER,
  notStored,
  PublishErrors,
  refusalOfOptions,
  refusalOfSequences,
  rollupFailed,
} from "../../protocol/jetstream/mod.ts";
import type { PackedMessages } from "../../protocol/operations.ts";
import { NO_ACK } from "../../protocol/outcomes.ts";
import { decodeText } from "../../protocol/text.ts";
import { count, type Counted, counterOf } from "./counters.ts";
import { refusalToSchedule } from "./schedules.ts";
import { messageAt, rewritten, type StagedMessage } from "./staged_message.ts";
import type { Staging } from "./staging.ts";

const COMMIT_HEADER = "Nats-Batch-Commit:";

/** Stages the batch that begins with `first`. Returns the number of its messages in the publish. */
export function stageAtomicBatch(staging: Staging, messages: PackedMessages, first: StagedMessage): number {
  const received = batchFrom(staging, messages, first);
  const final = received.at(-1)!;
  const hasMarker = received.length > 1 && final.conditions.batchCommit === END_OF_BATCH;
  const members = received.slice(0, hasMarker ? -1 : undefined).map((message) =>
    message.conditions.requiredLevel === undefined ? message : rewritten(staging, message, [LEVEL_HEADER])
  );
  if (hasMarker) members.push(rewritten(staging, members.pop()!, [COMMIT_HEADER], `${COMMIT_HEADER} 1\r\n`));
  const checked = new BatchCheck(staging).all(members);
  // The leader has replied to the other messages as they arrived.
  for (const { place } of received) if (place !== final.place) staging.describe(place, NO_ACK);
  if ("err_code" in checked) {
    for (const { place } of received) staging.skip(place, place === final.place ? checked : { duplicateOf: 0 });
    return received.length;
  }
  for (const { message, counter } of checked) staging.store(message, counter);
  if (hasMarker) staging.skip(final.place, { duplicateOf: staging.last });
  staging.describe(final.place, { batch: { id: first.conditions.batch!, count: members.length } });
  return received.length;
}

/** A batch ends without a commit only if it is a message that a new leader found in its store and proposes again. */
function batchFrom(staging: Staging, messages: PackedMessages, first: StagedMessage): StagedMessage[] {
  const batch = [first];
  for (let i = first.place + 1; i < messages.count && batch.at(-1)!.conditions.batchCommit === undefined; i++) {
    const message = messageAt(staging, messages, i);
    if (message.conditions.batch !== first.conditions.batch) break;
    batch.push(message);
  }
  return batch;
}

/** Checks the messages of a batch without changing the stream. */
class BatchCheck {
  readonly #staging: Staging;
  readonly #ids = new Set<string>();
  /** The number of messages so far on each subject. */
  readonly #subjects = new Map<string, number>();
  readonly #counters = new Map<string, Counter | undefined>();
  #count = 0;
  #bytes = 0;

  constructor(staging: Staging) {
    this.#staging = staging;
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
    const { channel, stream } = this.#staging;
    const { conditions: { id }, arrival } = message;
    const name = arrival?.subject;
    const subject = name === undefined ? channel.name : decodeText(name.bytes, name.start, name.end);
    const refusal = this.#conditionProblem(message, subject) ?? refusalToSchedule(stream, arrival);
    if (refusal !== undefined) return refusal;
    if (id !== undefined) this.#ids.add(id);
    this.#subjects.set(subject, (this.#subjects.get(subject) ?? 0) + 1);
    this.#count++;
    this.#bytes += arrival?.size ?? 0;
    if (stream.config.allow_msg_counter !== true) {
      return this.#lackOfRoom(message, subject) ?? { message, counter: undefined };
    }
    const counted = count(this.#staging, message, this.#counters.get(subject) ?? counterOf(stream, message));
    if ("counter" in counted) this.#counters.set(subject, counted.counter);
    return counted;
  }

  #conditionProblem(message: StagedMessage, subject: string): ApiError | undefined {
    const { conditions } = message;
    const { id, expectedLast, expectedLastOfSubject, expectedSubject = subject, rollup } = conditions;
    const end = this.#staging.endFor(message);
    if (conditions.expectedLastId !== undefined) return PublishErrors.atomicWithLastId;
    if (id !== undefined && (this.#ids.has(id) || this.#staging.stream.ids.find(id) !== undefined)) {
      return PublishErrors.atomicDuplicate;
    }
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
  #lackOfRoom({ arrival }: StagedMessage, subject: string): ApiError | undefined {
    const { config, contents } = this.#staging.stream;
    if (config.discard !== "new" || arrival === undefined) return undefined;
    const { max_msgs: maxMessages, max_bytes: maxBytes, max_msgs_per_subject: maxPerSubject } = config;
    if (maxMessages > 0 && contents.size + this.#count > maxMessages) return notStored("maximum messages exceeded");
    if (maxBytes > 0 && contents.bytes + this.#bytes > maxBytes) return notStored("maximum bytes exceeded");
    if (config.discard_new_per_subject !== true || arrival.rollup !== undefined) return undefined;
    const onSubject = (contents.subject(arrival.subject)?.count ?? 0) + this.#subjects.get(subject)!;
    return onSubject > maxPerSubject ? notStored("maximum messages per subject exceeded") : undefined;
  }
}
