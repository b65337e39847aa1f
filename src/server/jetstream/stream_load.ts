/** One load of a stream: batches its messages into log entries, and then makes the stream visible. */
import { sameBytes } from "../../protocol/bytes.ts";
import {
  type ApiError,
  channelOf,
  checkLoad,
  type ConsumerConfig,
  isChannel,
  type LoadedConsumer,
  type LoadedMessage,
  MILLISECOND,
  parseApiTime,
  restoreFailed,
  sourceKey,
  type StreamConfig,
} from "../../protocol/jetstream/mod.ts";
import { type ConsumerRecord, loadingName, LoadRecordWriter, SKIPPED_GAP_MIN } from "../../protocol/load_operations.ts";
import { EXTENDED_STREAMS_VERSION, type Operation } from "../../protocol/operations.ts";
import { isRefusal } from "../../protocol/outcomes.ts";
import { runsOf } from "../../protocol/sequence_runs.ts";
import { millisFromNanos, type Nanos, type Sequence } from "../../protocol/units.ts";
import { commit } from "../requests/mod.ts";
import { refusalOfConsumers } from "./account_quota.ts";
import { errorOf } from "./errors.ts";
import { SourcePositions } from "./source_positions.ts";
import { refusalToGrow, refusalToReserve } from "./stream_capacity.ts";
import { channelNameFor } from "./stream_channel_name.ts";
import type { StreamChannel } from "./stream_info.ts";
import { messagesOf, serialized, type StreamDependencies } from "./streams.ts";

const BATCH_BYTES = 1024 * 1024;
/** What a missing sequence adds to the weight of a batch, because the store writes a placeholder for it. */
const PLACEHOLDER_BYTES = 16;
/** A channel-backed stream deletes messages one by one. With more gaps than this it is loaded as an indexed stream. */
const CHANNEL_GAPS_MAX = 1_000;
const REMOVED_AT_ONCE = 50_000;
/** Another 2^52 messages can follow before sequences stop being exact. */
const SEQUENCE_MAX = 2 ** 52;
/** Timestamps never decrease within a stream, unless a clock was ahead by more than this. */
const CLOCK_STEP_MIN: Nanos = 60_000_000_000n;
/** The limits of nats-server's blocks. They also keep a batch below the size of a Raft message. */
const SUBJECT_BYTES_MAX = 0xffff;
const MESSAGE_BYTES_MAX = 32 * 1024 * 1024;
/** All consumers are in one log entry, which must fit into a Raft message. */
const CONSUMERS_BYTES_MAX = 60 * 1024 * 1024;
const NONE = new Uint8Array(0);

/** The load cannot go on. */
export class LoadRefused extends Error {
  override readonly name = "LoadRefused";
  constructor(readonly refusal: ApiError) {
    super(refusal.description);
  }
}

export interface LoadEnd {
  /** The last sequence that was assigned, even if its message is gone. */
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly consumers: readonly LoadedConsumer[];
  /** Whether a message that was added belongs to the stream. Absent: all do. */
  readonly isLive?: ((sequence: Sequence) => boolean) | undefined;
  /** Called when the messages are stored. Returns why the stream must not become visible. */
  readonly admit?: ((consumers: readonly ConsumerConfig[]) => ApiError | undefined) | undefined;
}

/** Every method rejects with LoadRefused or NotCommitted, and must have resolved before the next one is called. */
export class StreamLoad {
  /** Wall time. It may be set until the first message is added. */
  created: Nanos;
  readonly #deps: StreamDependencies;
  readonly #config: StreamConfig;
  readonly #writer = new LoadRecordWriter(BATCH_BYTES + BATCH_BYTES / 8);
  readonly #sources: SourcePositions;
  /** Set with the first message. */
  #channel: StreamChannel | undefined;
  /** The one subject, as long as the stream is channel-backed. */
  #subject: Uint8Array | undefined;
  /** The sequences that a channel-backed stream has filled with empty messages. */
  readonly #fillers = new Set<Sequence>();
  #last: Sequence = 0;
  #lastTimestamp: Nanos = 0n;
  /** The last sequence before the batch that is being written. */
  #after: Sequence = 0;
  #gapWeight = 0;
  /** The previous batch is committed while the next one is written. */
  #inFlight: Promise<void> | undefined;

  constructor(deps: StreamDependencies, config: StreamConfig) {
    this.#deps = deps;
    this.#config = config;
    this.created = deps.clock.wall();
    this.#sources = new SourcePositions(config.sources ?? []);
  }

  /** Copies the message. Returns a promise if the caller has to wait before it adds the next one. */
  add(message: LoadedMessage): Promise<void> | undefined {
    const { sequence, subject } = message;
    const problem = problemOf(message, this.#last);
    if (problem !== undefined) return Promise.reject(new LoadRefused(restoreFailed(problem)));
    const own = this.#subject;
    const fits = own === undefined ||
      (sequence === this.#last + 1 && sameBytes(own, 0, own.length, subject, 0, subject.length));
    if (this.#channel === undefined || !fits) return this.#prepareFor(message).then(() => this.#write(message));
    return this.#write(message);
  }

  /** Makes the stream whole, durable and visible. */
  async finish({ last, lastTimestamp, consumers, isLive = () => true, admit }: LoadEnd): Promise<void> {
    const checked = checkLoad(this.#config, consumers);
    if ("err_code" in checked) throw new LoadRefused(checked);
    const configs = checked.consumers.map(({ config }) => config);
    const refusal = refusalOfConsumers(this.#deps, this.#config, configs);
    if (refusal !== undefined) throw new LoadRefused(refusal);
    // A store knows its last sequence only from a record.
    if (last > this.#last) {
      await this.add({ sequence: last, timestamp: lastTimestamp, subject: NONE, headers: NONE, payload: NONE });
    }
    if (this.#channel === undefined) await this.#begin(Math.max(1, this.#config.first_seq ?? 1));
    if (this.#subject !== undefined && configs.some((each) => each.order_by !== undefined)) await this.#addIndex();
    await this.#drain();
    await this.#removeAllBut((sequence) => !this.#fillers.has(sequence) && isLive(sequence));
    const overLimit = admit?.(configs);
    if (overLimit !== undefined) throw new LoadRefused(overLimit);
    const records: ConsumerRecord[] = [];
    for (const consumer of checked.consumers) records.push(await this.#recordOf(consumer));
    const text = JSON.stringify(records);
    if (new TextEncoder().encode(text).length > CONSUMERS_BYTES_MAX) {
      throw new LoadRefused(restoreFailed(`the consumers have more than ${CONSUMERS_BYTES_MAX} bytes of state`));
    }
    const { name: channel, incarnation } = this.#channel!;
    const { mirror } = this.#config;
    const origins = mirror === undefined ? [...this.#sources.positions] : [[sourceKey(mirror), this.#last]];
    await this.#deps.recorder.syncAll();
    await this.#commit([{
      ...{ kind: "finish load", channel, incarnation, config: JSON.stringify(this.#config) },
      ...{ origins: JSON.stringify(this.#last === 0 ? [] : origins), consumers: text },
    }]);
    await this.#deps.recorder.syncAll();
  }

  /** Resolves when no commit of this load is in flight. */
  async drain(): Promise<void> {
    await this.#inFlight?.catch(() => {});
  }

  #write({ sequence, timestamp, subject, headers, payload }: LoadedMessage): Promise<void> | undefined {
    const previous = this.#lastTimestamp;
    if (timestamp > previous || (subject.length > 0 && previous - timestamp > CLOCK_STEP_MIN)) {
      this.#lastTimestamp = timestamp;
    }
    if (this.#subject !== undefined) {
      const end = subject.length === 0 ? sequence : sequence - 1;
      while (this.#last < end) {
        this.#fillers.add(++this.#last);
        this.#writer.add(0, this.#lastTimestamp, this.#subject, NONE, NONE);
      }
    }
    if (sequence > this.#last) {
      const skipped = sequence - this.#last - 1;
      this.#writer.add(skipped, this.#lastTimestamp, subject, headers, payload);
      this.#gapWeight += Math.min(skipped, SKIPPED_GAP_MIN) * PLACEHOLDER_BYTES;
      this.#last = sequence;
    }
    if (headers.length > 0) this.#sources.take(headers);
    return this.#writer.size + this.#gapWeight < BATCH_BYTES ? undefined : this.#flush();
  }

  /** Creates the channel, and indexes a channel-backed stream that could not hold the message. */
  async #prepareFor({ sequence, subject }: LoadedMessage): Promise<void> {
    if (this.#channel === undefined) await this.#begin(sequence);
    const own = this.#subject;
    if (own === undefined) return;
    const isOther = subject.length > 0 && !sameBytes(own, 0, own.length, subject, 0, subject.length);
    if (isOther || this.#fillers.size + sequence - this.#last - 1 > CHANNEL_GAPS_MAX) await this.#addIndex();
  }

  async #begin(first: Sequence): Promise<void> {
    const { machine: { state } } = this.#deps;
    const { mirror: _mirror, sources: _sources, republish: _republish, ...config } = this.#config;
    const stored = storedAs(this.#config);
    const channel = channelNameFor(state, stored);
    const indexed = !isChannel(stored) || channel !== channelOf(stored);
    const loading: StreamConfig = {
      ...config,
      ...{ name: loadingName(config.name), subjects: [], sealed: true, allow_direct: false, mirror_direct: false },
    };
    await serialized(this.#deps, async () => {
      // Other streams may have been created since the load was admitted. From here on it counts as one of them.
      const refusal = refusalToReserve(this.#deps, this.#config);
      if (refusal !== undefined) throw new LoadRefused(refusal);
      await this.#commit([
        { kind: "create channel", channel, last: first - 1 },
        { kind: "begin load", channel, config: JSON.stringify(loading), created: this.created, indexed },
      ]);
    });
    this.#channel = state.channels.get(channel) as StreamChannel | undefined;
    if (this.#channel === undefined) throw new LoadRefused(restoreFailed(`channel "${channel}" was deleted`));
    this.#subject = indexed ? undefined : new TextEncoder().encode(channel);
    this.#last = this.#after = first - 1;
  }

  /** A loading stream has no subjects, so any update gives it an index. */
  async #addIndex(): Promise<void> {
    await this.#drain();
    const { name: channel, last, stream: { contents: { first, size, bytes } } } = this.#channel!;
    await this.#commit([{
      ...{ kind: "set stream", channel, config: "", created: 0n, version: EXTENDED_STREAMS_VERSION },
      ...{ first: first || last + 1, size: size === 0 ? 0 : Math.ceil(bytes / size) },
    }]);
    this.#subject = undefined;
  }

  /** Starts to commit the batch, after the previous one. */
  async #flush(): Promise<void> {
    await this.#inFlight;
    if (this.#writer.size === 0) return;
    const { name: channel, incarnation, stream } = this.#channel!;
    const refusal = refusalToGrow(this.#deps, { ...stream, config: { ...stream.config, max_bytes: -1 } }, 1);
    if (refusal !== undefined) throw new LoadRefused(refusal);
    const idsSince = this.#deps.clock.wall() - BigInt(this.#config.duplicate_window);
    const records = this.#writer.take();
    this.#inFlight = this.#commit([{
      kind: "load messages",
      channel,
      incarnation,
      after: this.#after,
      idsSince,
      records,
    }]);
    // The next call reports a failure.
    this.#inFlight.catch(() => {});
    this.#after = this.#last;
    this.#gapWeight = 0;
  }

  async #drain(): Promise<void> {
    await this.#flush();
    await this.#inFlight;
  }

  async #removeAllBut(isLive: (sequence: Sequence) => boolean): Promise<void> {
    const { name: channel, incarnation } = this.#channel!;
    let first = this.#last + 1;
    this.#channel!.stream.contents.visitSequences(0, (sequence) => {
      if (isLive(sequence)) first = sequence;
      return first > this.#last;
    });
    if (first > 1) await this.#commit([{ kind: "expire", channel, incarnation, first, byOperator: true }]);
    for (let next = first; next <= this.#last;) {
      const dead: Sequence[] = [];
      this.#channel!.stream.contents.visitSequences(next, (sequence) => {
        if (!isLive(sequence)) dead.push(sequence);
        return dead.length < REMOVED_AT_ONCE;
      });
      if (dead.length === 0) return;
      if (this.#subject !== undefined && dead.length > CHANNEL_GAPS_MAX) await this.#addIndex();
      await this.#commit(
        this.#subject === undefined
          ? [{ kind: "remove messages", channel, incarnation, removed: runsOf(dead), exhausted: [] }]
          : dead.map((sequence) => ({ kind: "delete message", channel, incarnation, sequence })),
      );
      next = dead.at(-1)! + 1;
    }
  }

  async #recordOf({ name, config, created, state }: LoadedConsumer<ConsumerConfig>): Promise<ConsumerRecord> {
    const fresh = {
      name,
      config,
      created: String(created || this.#deps.clock.wall()),
      delivered: 0,
      floor: [0, 0],
      pending: [],
      exhausted: [],
    } as const;
    const hasPosition = state !== undefined && (state.delivered.consumer > 0 || state.delivered.stream > 0);
    if (!hasPosition) {
      // A state of zeros can mean the first message. The creation time tells only if it is known and no filter applies.
      const { deliver_policy: policy, filter_subject: filter, filter_subjects: filters } = config;
      const isAtStart = (policy === "new" && created === 0n) ||
        (policy === "last" && state !== undefined && (filter ?? filters) !== undefined);
      return { ...fresh, cursor: isAtStart ? 0 : await this.#cursorOf(config, created) };
    }
    const { delivered, ackFloor } = state;
    if (delivered.consumer === 0 && config.deliver_policy === "last_per_subject") return { ...fresh, cursor: "last" };
    const counts = new Map(state.redelivered.map(({ sequence, count }) => [sequence, count]));
    const now = this.#deps.clock.wall();
    const pending = state.pending.toSorted((a, b) => a.sequence - b.sequence).map((each) => {
      const count = counts.get(each.sequence) ?? 0;
      const { backoff = [], ack_wait: ackWait = 0 } = config;
      const wait = (backoff[count] ?? backoff.at(-1) ?? ackWait) / MILLISECOND;
      const left = Math.min(wait, Math.max(0, wait - millisFromNanos(now - each.timestamp)));
      return [each.sequence, each.consumerSequence, count, Math.ceil(left)] as const;
    });
    for (const [sequence] of pending) counts.delete(sequence);
    const floor = [ackFloor.consumer, ackFloor.stream] as const;
    const exhausted = [...counts.keys()];
    return { ...fresh, cursor: delivered.stream, delivered: delivered.consumer, floor, pending, exhausted };
  }

  /** Returns the position of a consumer that has delivered nothing since it was created. */
  async #cursorOf(config: ConsumerConfig, created: Nanos): Promise<ConsumerRecord["cursor"]> {
    const before = async (time: Nanos) =>
      Math.max(0, await messagesOf(this.#deps, this.#channel!).sequenceAt(time) - 1);
    switch (config.deliver_policy) {
      case "all":
        return 0;
      case "by_start_sequence":
        return config.opt_start_seq! - 1;
      case "by_start_time":
        return await before(parseApiTime(config.opt_start_time!)!);
      case "new":
        return await before(created);
      case "last":
        return Math.max(0, await before(created) - 1);
      case "last_per_subject":
        return "last";
    }
  }

  async #commit(operations: readonly Operation[]): Promise<void> {
    const refusal = (await commit(this.#deps, operations)).find(isRefusal);
    if (refusal !== undefined) throw new LoadRefused(errorOf(refusal, restoreFailed));
  }
}

/** Returns why the message cannot be loaded after the sequence `last`. */
function problemOf({ sequence, subject, headers, payload }: LoadedMessage, last: Sequence): string | undefined {
  if (!Number.isInteger(sequence) || sequence <= last || sequence > SEQUENCE_MAX) {
    return `sequence ${sequence} cannot follow ${last}`;
  }
  // White space would end the subject in the protocol line that delivers it, and the rest would be read as a command.
  if (subject.length > SUBJECT_BYTES_MAX || subject.some(isWhiteSpace)) {
    return `message ${sequence} has an invalid subject`;
  }
  const size = subject.length + headers.length + payload.length;
  if (size > MESSAGE_BYTES_MAX) return `message ${sequence} has ${size} bytes, and the maximum is ${MESSAGE_BYTES_MAX}`;
  return undefined;
}

function isWhiteSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d;
}

/** Returns the configuration that decides how a stream is stored. Sealing sets `discard: new`, which has no effect. */
export function storedAs(config: StreamConfig): StreamConfig {
  return config.sealed ? { ...config, discard: "old" } : config;
}
