/**
 * The atomic batches that the leader is still receiving. They are only in its memory: the next leader rebuilds them from
 * the publishes that it has buffered, or finds a gap and refuses the batch.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import {
  type ApiError,
  ApiErrors,
  ATOMIC_MESSAGES_MAX,
  atomicTooLarge,
  BATCH_TIMEOUT,
  END_OF_BATCH,
  isBatchId,
  type PublishConditions,
  PublishErrors,
  readBatchSequence,
} from "../../../protocol/jetstream/mod.ts";
import type { BatchLimits } from "../../../protocol/jetstream/server_limits.ts";
import { exceedsApiLevel } from "../../../protocol/jetstream_level.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { PlainPublish } from "../../publish/mod.ts";

const DEFAULT_LIMITS: Required<BatchLimits> = {
  max_inflight_per_stream: 50,
  max_inflight_total: 1_000,
  max_msgs: ATOMIC_MESSAGES_MAX,
  timeout: BATCH_TIMEOUT,
};
/** A batch is one log entry, and a cluster commits nothing else while that is replicated and synced. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/** The objects of one message. */
const MESSAGE_BYTES = 512;
/** Garbage is collected before a batch of this size is copied. */
const LARGE_BATCH = 512 * 1024;
const OVERSIZED_MAX = 1_000;

export type AbandonReason = "timeout" | "large" | "incomplete" | "unsupported";

export interface OpenBatch {
  readonly channel: string;
  readonly id: string;
  readonly messages: PlainPublish[];
  bytes: number;
  /** The first message that admission has refused, and why. Clients expect the error in the reply to the commit. */
  problem: { readonly index: number; readonly error: ApiError } | undefined;
  deadline: Millis;
}

export interface BatchDependencies {
  readonly clock: Clock;
  /** The most bytes of all open batches. One batch may have at most half of them. */
  readonly maxBytes: number;
  readonly budget: MemoryBudget;
  readonly limits?: BatchLimits | undefined;
  /** Called for a batch that is dropped. With a reason, its publisher may not learn of that. */
  readonly abandoned: (batch: OpenBatch, reason: AbandonReason | undefined) => void;
}

export class OpenBatches {
  readonly #deps: BatchDependencies;
  readonly #limits: Required<BatchLimits>;
  /** By channel and id. */
  readonly #streams = new Map<string, Map<string, OpenBatch>>();
  /** In the order of their deadlines. */
  readonly #all = new Set<OpenBatch>();
  /** Why batches were dropped for their size, oldest first. Their publishers may wait only for the reply to the commit. */
  readonly #oversized = new Map<string, ApiError>();
  #bytes = 0;
  #timer: Cancel | undefined;

  constructor(deps: BatchDependencies) {
    this.#deps = deps;
    this.#limits = { ...DEFAULT_LIMITS, ...deps.limits };
  }

  /**
   * Adds a message, which must own its buffer. Returns the batch if the message completes it, `undefined` if more must
   * follow, or the reason to refuse the message. `problem` would refuse the message outside a batch.
   */
  add(
    channel: string,
    headers: PublishConditions,
    publish: PlainPublish,
    problem: ApiError | undefined,
  ): OpenBatch | ApiError | undefined {
    const { batch: id = "", batchCommit: commit } = headers;
    const sequence = readBatchSequence(headers.batchSequence);
    if (!isBatchId(id)) return PublishErrors.atomicIdInvalid;
    if (sequence === undefined) return PublishErrors.atomicSequenceMissing;
    const count = commit === END_OF_BATCH ? sequence - 1 : sequence;
    const batch = this.#streams.get(channel)?.get(id) ?? this.#earlierRefusal(channel, id, sequence, commit) ??
      this.#open(channel, id, sequence, count);
    if ("err_code" in batch) return batch;
    // A subject transform can make the stored subject much longer than the published one.
    const bytes = publish.message.buffer.length + publish.subject.length;
    const [refusal, reason] = this.#refusalOf(batch, headers, sequence, count, bytes) ?? [];
    if (refusal !== undefined) {
      this.#abandon(batch, reason);
      if (reason === "large" && commit === undefined) this.#rememberOversized(batch, refusal);
      return refusal;
    }
    batch.messages.push(publish);
    batch.bytes += bytes;
    this.#bytes += bytes;
    this.#deps.budget.buffers.batches.add(bytes + MESSAGE_BYTES);
    if (commit !== END_OF_BATCH && problem !== undefined) batch.problem ??= { index: sequence - 1, error: problem };
    if (commit === undefined) return void this.#extend(batch);
    this.#remove(batch);
    if (batch.bytes >= LARGE_BATCH) this.#deps.budget.reclaim();
    return batch;
  }

  /** Drops the batches of one stream, or of all. */
  drop(channel?: string): void {
    const batches = channel === undefined ? this.#all : this.#streams.get(channel)?.values() ?? [];
    for (const batch of [...batches]) this.#remove(batch);
  }

  #rememberOversized({ channel, id }: OpenBatch, refusal: ApiError): void {
    const [oldest = ""] = this.#oversized.keys();
    if (this.#oversized.size >= OVERSIZED_MAX) this.#oversized.delete(oldest);
    this.#oversized.set(`${channel} ${id}`, refusal);
  }

  /** A batch's commit, or a new batch with its id, ends the memory of its refusal. */
  #earlierRefusal(channel: string, id: string, sequence: number, commit: string | undefined): ApiError | undefined {
    const key = `${channel} ${id}`;
    const refusal = this.#oversized.get(key);
    if (sequence === 1 || commit !== undefined) this.#oversized.delete(key);
    return sequence === 1 ? undefined : refusal;
  }

  #open(channel: string, id: string, sequence: number, count: number): OpenBatch | ApiError {
    const { max_msgs: maxMessages, max_inflight_per_stream: perStream, max_inflight_total: total } = this.#limits;
    if (sequence !== 1) {
      return count > maxMessages ? atomicTooLarge(String(maxMessages)) : PublishErrors.atomicIncomplete;
    }
    const batches = this.#streams.get(channel) ?? new Map<string, OpenBatch>();
    if (batches.size >= perStream || this.#all.size >= total) return PublishErrors.atomicTooMany;
    const batch: OpenBatch = { channel, id, messages: [], bytes: 0, problem: undefined, deadline: 0 };
    this.#streams.set(channel, batches.set(id, batch));
    return batch;
  }

  #refusalOf(
    batch: OpenBatch,
    { batchCommit: commit = "1", requiredLevel }: PublishConditions,
    sequence: number,
    count: number,
    bytes: number,
  ): [ApiError, AbandonReason?] | undefined {
    const { maxBytes, budget: { buffers: { batches } } } = this.#deps;
    if (commit !== "1" && commit !== END_OF_BATCH) return [PublishErrors.atomicCommitInvalid];
    if (requiredLevel !== undefined && exceedsApiLevel(requiredLevel)) {
      return [ApiErrors.apiLevelRequired, "unsupported"];
    }
    if (sequence !== batch.messages.length + 1 || count === 0) return [PublishErrors.atomicIncomplete, "incomplete"];
    if (count > this.#limits.max_msgs) return [atomicTooLarge(String(this.#limits.max_msgs)), "large"];
    const limit = Math.min(BATCH_BYTES_MAX, Math.floor(Math.min(maxBytes, batches.limit) / 2));
    if (batch.bytes + bytes > limit) return [atomicTooLarge(`${limit} bytes`), "large"];
    const isFull = this.#bytes + bytes > maxBytes || batches.bytes + bytes > batches.limit;
    return isFull ? [PublishErrors.atomicTooMany, "large"] : undefined;
  }

  #extend(batch: OpenBatch): void {
    batch.deadline = this.#deps.clock.now() + this.#limits.timeout;
    this.#all.delete(batch);
    this.#all.add(batch);
    if (this.#timer === undefined) this.#expire();
  }

  /** Abandons the batches whose deadline has passed, and sets the timer for the next one. */
  #expire(): void {
    const { clock } = this.#deps;
    this.#timer = undefined;
    for (const batch of this.#all) {
      if (batch.deadline > clock.now()) {
        return void (this.#timer ??= clock.wakeAt(batch.deadline, () => this.#expire()));
      }
      this.#abandon(batch, "timeout");
    }
  }

  #abandon(batch: OpenBatch, reason: AbandonReason | undefined): void {
    this.#remove(batch);
    this.#deps.abandoned(batch, reason);
  }

  #remove(batch: OpenBatch): void {
    const batches = this.#streams.get(batch.channel)!;
    batches.delete(batch.id);
    if (batches.size === 0) this.#streams.delete(batch.channel);
    this.#all.delete(batch);
    this.#bytes -= batch.bytes;
    this.#deps.budget.buffers.batches.add(-batch.bytes - MESSAGE_BYTES * batch.messages.length);
    if (this.#all.size > 0) return;
    this.#timer?.();
    this.#timer = undefined;
  }
}
