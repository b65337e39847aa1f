/** One load of a stream: batches its messages into log entries, and then makes the stream visible. */
import { BROKER_STREAM, RESTORES, restoresOf } from "../../../protocol/mqtt_names.ts";
import type { Log } from "../../../ports/log.ts";
import { assert } from "../../../protocol/assert.ts";
import type { StampClocks } from "../../../protocol/carried_ages.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import {
  type ApiError,
  channelOf,
  type ConsumerConfig,
  type ConsumerRecord,
  isChannel,
  type LoadedMessage,
  type LoadEnd,
  LoadRefused,
  type MessageIdRecord,
  restoreFailed,
  sourceKey,
  type StreamConfig,
  type StreamState,
} from "../../../protocol/jetstream/mod.ts";
import {
  type BeginDetails,
  type FinishDetails,
  type FinishLoad,
  loadingName,
  LoadRecordWriter,
  SKIPPED_GAP_MIN,
} from "../../../protocol/operations/load_operations.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import { isRefusal } from "../../../protocol/operations/outcomes.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { setUntimedPosition, type StreamChannel } from "../../../streaming/mod.ts";
import { withPresumedAcks } from "../../../streaming/inspection.ts";
import { commit, type CommitDependencies } from "../../publish/mod.ts";
import { errorOf } from "../errors.ts";
import { admittedConsumers, refusalOfMessage, storedConsumers } from "./load_checks.ts";
import { consumerRecordOf, withoutExactFields } from "./loaded_consumers.ts";
import { removals, unexpired } from "./loaded_removals.ts";
import { inheritedOrigins, SourcePositions } from "../mirror/source_positions.ts";
import { type CapacityDependencies, refusalToGrow, refusalToReserve } from "../limits/stream_capacity.ts";
import { channelNameFor } from "../api/stream_channel_name.ts";
import { messagesOf, serialized, type StreamDependencies } from "../api/streams.ts";
import { allSupport, Feature } from "../../../protocol/features.ts";
import type { MemoryAdmission } from "../../memory/mod.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** A batch of small messages takes several times its size, so a small server has smaller ones. */
const BATCH_BYTES = 1024 * 1024, SCANS_PER_BATCH = 4;
/** What a missing sequence adds to the weight of a batch, because the store writes a placeholder for it. */
const PLACEHOLDER_BYTES = 16;
/** A channel-backed stream deletes messages one by one. With more gaps than this it is loaded as an indexed stream. */
const CHANNEL_GAPS_MAX = 1_000;
/** The limit of a stream that must stay channel-backed. No stream of this server has more deleted messages. */
const KEPT_GAPS_MAX = 1_000_000;
/** The limit of the message ids that wait for the first message, in characters of JSON. */
const IDS_LENGTH_MAX = 256 * 1024 * 1024;
const IDS_AT_ONCE = 10_000;
/** Timestamps never decrease within a stream, unless a clock was ahead by more than this. */
const CLOCK_STEP_MIN: Nanos = 60_000_000_000n;
/** All consumers are in one log entry, which must fit into a Raft message. */
const CONSUMERS_BYTES_MAX = 60 * 1024 * 1024;
const NONE = new Uint8Array(0);

export type LoadDependencies =
  & CommitDependencies
  & CapacityDependencies
  & Pick<StreamDependencies, "machine" | "recorder" | "clock" | "mutations" | "domain">
  & { readonly log: Log; readonly accountName?: () => string; readonly memory: MemoryAdmission };

export interface LoadOptions {
  /**
   * An operator restores what this server has stored. The limits of the account and of the server do not apply, and
   * configurations need not be ones that a request could create today.
   */
  readonly isTrusted?: boolean;
  /** Whether the stream is indexed or channel-backed. Absent: its configuration and its gaps decide. */
  readonly indexed?: boolean | undefined;
}

/** Every method rejects with LoadRefused or NotCommitted, and must have resolved before the next one is called. */
export class StreamLoad {
  /** Wall time. It may be set until the first message is added. */
  created: Nanos;
  /** Set before the first message, if the timestamps alone do not tell the ages. */
  stampClocks: StampClocks | undefined;
  readonly config: StreamConfig;
  readonly #deps: LoadDependencies;
  readonly #isTrusted: boolean;
  /** Whether every node applies the details of the load operations. */
  readonly #isExact: boolean;
  #indexed: boolean | undefined;
  #state: StreamState | undefined;
  /** Batches of message ids in JSON; `undefined` if the ids come from the messages. */
  #ids: string[] | undefined;
  #idsLength = 0;
  #prepared: FinishLoad | undefined;
  readonly #batchBytes: number;
  readonly #writer: LoadRecordWriter;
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
  /** The clock that has stamped the batch that is being written. */
  #stampClock: Nanos | undefined;
  /** The previous batch is committed while the next one is written. */
  #inFlight: Promise<void> | undefined;

  constructor(deps: LoadDependencies, config: StreamConfig, { isTrusted = false, indexed }: LoadOptions) {
    this.#deps = deps;
    this.#batchBytes = Math.min(BATCH_BYTES, SCANS_PER_BATCH * deps.memory.budget.scanBytes);
    this.#writer = new LoadRecordWriter(Math.ceil(9 / 8 * this.#batchBytes));
    this.#isTrusted = isTrusted;
    this.#indexed = indexed;
    this.#isExact = allSupport(deps.journal, Feature.exactLoads);
    // A bridge must find out that its session is older than the remote's.
    this.config = config.name === BROKER_STREAM
      ? { ...config, metadata: { ...config.metadata, [RESTORES]: String(restoresOf(config) + 1) } }
      : config;
    this.created = deps.clock.wall();
    this.#sources = new SourcePositions(config.sources ?? []);
  }

  /** The channel that stores the stream. It exists once a message was added or the load is prepared. */
  get channel(): StreamChannel {
    assert(this.#channel !== undefined, "the load has begun");
    return this.#channel;
  }

  /** Takes this server's own description of the stream. It has no effect after the first message. */
  setState(state: StreamState): void {
    if (this.#channel !== undefined) return;
    this.#state = state;
    this.created = BigInt(state.created);
    if (state.indexed) this.#indexed = true;
  }

  /** Takes the ids within the duplicate window, ascending and before the first message. Throws LoadRefused. */
  addIds(ids: readonly MessageIdRecord[]): void {
    if (!this.#isExact || this.#channel !== undefined) return;
    this.#ids ??= [];
    for (let i = 0; i < ids.length; i += IDS_AT_ONCE) {
      const text = JSON.stringify(ids.slice(i, i + IDS_AT_ONCE));
      if ((this.#idsLength += text.length) > IDS_LENGTH_MAX) {
        throw new LoadRefused(restoreFailed(`the message ids have more than ${IDS_LENGTH_MAX} bytes`));
      }
      this.#ids.push(text);
    }
  }

  /** Copies the message. Returns a promise if the caller has to wait before it adds the next one. */
  add(message: LoadedMessage): Promise<void> | undefined {
    const { sequence, subject } = message;
    const refusal = refusalOfMessage(message, this.#last);
    if (refusal !== undefined) return Promise.reject(new LoadRefused(restoreFailed(refusal)));
    const stampClock = message.timestamp === 0n ? undefined : this.stampClocks?.(sequence, message.timestamp);
    if (stampClock !== undefined && stampClock !== this.#stampClock) {
      // A mark can only precede a batch.
      return this.#flush().then(() => (this.#stampClock = stampClock, this.add(message)));
    }
    const own = this.#subject;
    const fits = own === undefined ||
      (sequence === this.#last + 1 && sameBytes(own, 0, own.length, subject, 0, subject.length));
    if (this.#channel === undefined || !fits) return this.#prepareFor(message).then(() => this.#write(message));
    return this.#write(message);
  }

  /** Stores everything but the last step. `admit` returns why the stored stream must not become visible. */
  async prepare(end: LoadEnd, admit?: (consumers: readonly ConsumerConfig[]) => ApiError | undefined): Promise<void> {
    const { last, lastTimestamp, isLive = () => true } = end;
    const consumers = this.#isTrusted
      ? storedConsumers(end.consumers)
      : admittedConsumers(this.#deps, this.config, end.consumers);
    const configs = consumers.map(({ config }) => config);
    // A store knows its last sequence only from a record.
    if (last > this.#last) {
      await this.add({ sequence: last, timestamp: lastTimestamp, subject: NONE, headers: NONE, payload: NONE });
    }
    if (this.#channel === undefined) await this.#begin(this.#state ? 1 : Math.max(1, this.config.first_seq ?? 1));
    if (this.#subject !== undefined && configs.some((each) => each.order_by !== undefined)) await this.#addIndex();
    await this.#drain();
    this.#writer.free();
    await this.#removeAllBut((sequence) => !this.#fillers.has(sequence) && isLive(sequence));
    const overLimit = admit?.(configs);
    if (overLimit !== undefined) throw new LoadRefused(overLimit);
    const [messages, now] = [messagesOf(this.#deps, this.channel), this.#deps.clock.wall()];
    const context = {
      messages,
      now,
      isIndexed: this.#subject === undefined,
      takenAt: BigInt(this.#state?.takenAt ?? now),
    };
    const given: ConsumerRecord[] = [];
    for (const consumer of consumers) given.push(await consumerRecordOf(consumer, context));
    const records = this.#state === undefined ? withPresumedAcks(this.channel, given, !this.#isTrusted) : given;
    const { name: channel, incarnation } = this.channel;
    const prepared = this.#prepared = {
      ...{ kind: "finish load" as const, channel, incarnation, config: JSON.stringify(this.config) },
      ...this.#originsAndDetails(end),
      consumers: JSON.stringify(this.#isExact ? records : records.map(withoutExactFields)),
    };
    if (new TextEncoder().encode(prepared.consumers + prepared.details).length > CONSUMERS_BYTES_MAX) {
      throw new LoadRefused(restoreFailed(`the consumers have more than ${CONSUMERS_BYTES_MAX} bytes of state`));
    }
  }

  /** Makes the prepared stream durable and visible, without the messages that have expired. */
  async publish(): Promise<void> {
    assert(this.#prepared !== undefined, "the load is prepared");
    const { machine, recorder, clock } = this.#deps;
    const { channel } = this;
    if (machine.state.channels.get(channel.name) !== channel) throw deleted(channel.name);
    const isYoung = await unexpired(channel, this.config, messagesOf(this.#deps, channel), clock.agesIn(channel));
    if (isYoung !== undefined) await this.#removeAllBut(isYoung);
    await recorder.syncAll();
    await this.#commit([this.#prepared]);
    await recorder.syncAll();
  }

  #originsAndDetails({ last, isForeign, sources }: LoadEnd): Pick<FinishLoad, "origins" | "details"> {
    const { config } = this;
    const state = this.#state;
    const positions = new Map(state?.origins);
    // The state is exact, unless the backup went on to newer messages.
    if (state === undefined || this.#lastTimestamp > BigInt(state.lastTime)) {
      for (const [key, position] of this.#sources.positions(last, sources)) {
        setUntimedPosition(positions, key, position);
      }
      if (config.mirror !== undefined && this.#last > 0) {
        setUntimedPosition(positions, sourceKey(config.mirror), this.#last);
      }
    }
    const origins = JSON.stringify([...positions]);
    if (!this.#isExact) return { origins, details: "" };
    const { domain, accountName } = this.#deps;
    const place = { account: accountName?.() ?? "", domain };
    const lastTime = last > 0 && this.channel.stream.contents.first !== 1 ? this.#lastTimestamp : 0n;
    const details: FinishDetails = {
      ...{ schedules: state?.schedules ?? [], exhausted: state?.exhausted ?? [] },
      lastId: state !== undefined && this.#lastTimestamp <= BigInt(state.lastTime) ? state.lastId : "",
      inherited: state?.inherited ?? (isForeign ? inheritedOrigins(config, place, positions, lastTime) : []),
    };
    return { origins, details: JSON.stringify(details) };
  }

  /** Resolves when no commit of this load is in flight. */
  async drain(): Promise<void> {
    await this.#inFlight?.catch(() => {});
  }

  #write({ sequence, timestamp, subject, headers, payload, reply }: LoadedMessage): Promise<void> | undefined {
    const previous = this.#lastTimestamp;
    if (
      timestamp > previous || (this.#isTrusted && timestamp > 0n) ||
      (subject.length > 0 && previous - timestamp > CLOCK_STEP_MIN)
    ) {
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
      this.#writer.add(skipped, this.#lastTimestamp, subject, headers, payload, reply);
      this.#gapWeight += Math.min(skipped, SKIPPED_GAP_MIN) * PLACEHOLDER_BYTES;
      this.#last = sequence;
    }
    if (headers.length > 0) this.#sources.take(sequence, headers);
    return this.#writer.size + this.#gapWeight < this.#batchBytes ? undefined : this.#flush();
  }

  /** Creates the channel, and indexes a channel-backed stream that could not hold the message. */
  async #prepareFor({ sequence, subject }: LoadedMessage): Promise<void> {
    if (this.#channel === undefined) await this.#begin(sequence);
    const own = this.#subject;
    if (own === undefined) return;
    const isOther = subject.length > 0 && !sameBytes(own, 0, own.length, subject, 0, subject.length);
    if (isOther || this.#fillers.size + sequence - this.#last - 1 > this.#gapsMax) await this.#addIndex();
  }

  get #gapsMax(): number {
    return this.#indexed === false ? KEPT_GAPS_MAX + 1 : CHANNEL_GAPS_MAX;
  }

  async #begin(first: Sequence): Promise<void> {
    const { machine: { state } } = this.#deps;
    const { mirror: _mirror, sources: _sources, republish: _republish, ...config } = this.config;
    const stored = storedAs(this.config, this.#indexed);
    const channel = channelNameFor(state, stored);
    const indexed = !isChannel(stored) || channel !== channelOf(stored);
    const loading: StreamConfig = {
      ...config,
      ...{ name: loadingName(config.name), subjects: [], sealed: true, allow_direct: false, mirror_direct: false },
      // An update may have lowered the limit below the number of consumers.
      max_consumers: -1,
    };
    const { sizing = config.storage, omitsSubjects = _mirror !== undefined, purgedUnused = false, schedulesAfter } =
      this.#state ?? {};
    const details: BeginDetails = { sizing, omitsSubjects, purgedUnused, schedulesAfter };
    await serialized(this.#deps, async () => {
      // Other streams may have been created since the load was admitted. From here on it counts as one of them.
      const refusal = this.#isTrusted ? undefined : refusalToReserve(this.#deps, this.config);
      if (refusal !== undefined) throw new LoadRefused(refusal);
      await this.#commit([
        { kind: "create channel", channel, last: first - 1 },
        {
          kind: "begin load",
          channel,
          config: JSON.stringify(loading),
          created: this.created,
          indexed,
          details: this.#isExact ? JSON.stringify(details) : "",
        },
      ]);
    });
    this.#channel = state.channels.get(channel) as StreamChannel | undefined;
    if (this.#channel === undefined) throw deleted(channel);
    this.#subject = indexed ? undefined : new TextEncoder().encode(channel);
    this.#last = this.#after = first - 1;
    const { incarnation } = this.#channel;
    for (const ids of this.#ids?.splice(0) ?? []) {
      await this.#commit([{
        kind: "load messages",
        channel,
        incarnation,
        after: first - 1,
        idsSince: 0n,
        records: NONE,
        ids,
        stampClock: this.#stampClock,
      }]);
    }
  }

  /** A loading stream has no subjects, so any update gives it an index. */
  async #addIndex(): Promise<void> {
    await this.#drain();
    const { name: channel, last, stream: { contents: { first, size, bytes } } } = this.channel;
    await this.#commit([{
      ...{ kind: "set stream", channel, config: "", created: 0n, version: Feature.loads },
      ...{ first: first || last + 1, size: size === 0 ? 0 : Math.ceil(bytes / size) },
    }]);
    this.#subject = undefined;
  }

  /** Starts to commit the batch, after the previous one. */
  async #flush(): Promise<void> {
    await this.#inFlight;
    if (this.#writer.size === 0) return;
    this.#deps.memory.budget.reclaim();
    const { name: channel, incarnation, stream } = this.channel;
    const refusal = refusalToGrow(this.#deps, { ...stream, config: { ...stream.config, max_bytes: -1 } }, 1);
    if (refusal !== undefined && !this.#isTrusted) throw new LoadRefused(refusal);
    const idsSince = this.#ids !== undefined && this.#state !== undefined
      ? BigInt(this.#state.lastTime) + 1n
      : this.#deps.clock.earliest() - BigInt(this.config.duplicate_window);
    const records = this.#writer.take();
    this.#inFlight = this.#commit([{
      kind: "load messages",
      channel,
      incarnation,
      after: this.#after,
      idsSince,
      records,
      ids: "",
      stampClock: this.#stampClock,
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
    const pauses = new Pauses(this.#deps.clock);
    for (const step of removals(this.channel, isLive, this.#gapsMax)) {
      await (step === "needs index" ? this.#addIndex() : this.#commit(step));
      if (pauses.isDue) await pauses.pause();
    }
  }

  async #commit(operations: readonly Operation[]): Promise<void> {
    const refusal = (await commit(this.#deps, operations)).find(isRefusal);
    if (refusal !== undefined) throw new LoadRefused(errorOf(refusal, restoreFailed));
  }
}

function deleted(channel: string): LoadRefused {
  return new LoadRefused(restoreFailed(`channel "${channel}" was deleted`));
}

/** Returns the configuration that decides how a stream is stored. Sealing sets `discard: new`, which has no effect. */
export function storedAs(config: StreamConfig, indexed = false): StreamConfig {
  // A stream with `discard: new` is always indexed.
  return indexed ? { ...config, discard: "new" } : config.sealed ? { ...config, discard: "old" } : config;
}
