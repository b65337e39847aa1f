/** Runs the mirrors and sources of all streams while this server leads. */
import type { Cancel } from "../../../ports/clock.ts";
import { required } from "../../../protocol/assert.ts";
import { sourceKey, type StreamConfig, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import { StepBudget, type Steps } from "../../../protocol/steps.ts";
import type { Machine, Stream, StreamChannel } from "../../../streaming/mod.ts";
import { hasCycle, originsOf } from "./mirror_cycles.ts";
import type { ConsumerIdentity } from "./origin_client.ts";
import { consumerIdentities, MirrorWriter, type WriterDependencies } from "./mirror_writer.ts";
import { RequestThrottle } from "./request_throttle.ts";
import { doInSlices } from "../../../ports/time_slices.ts";

/** Starting or ending a writer costs as much as this many cheap items of a step. */
const WRITER_COST = 4;

/** The origins to copy from, by {@link copyId}. */
type WantedOrigins = Map<string, { readonly origin: StreamSource; readonly identity: ConsumerIdentity }>;

/** The mirror or the sources of one stream. */
interface Copies {
  /** By origin key. */
  readonly writers: Map<string, MirrorWriter>;
  readonly throttle: RequestThrottle;
  /** The update in progress. A later one replaces it, and begins with the writers that exist by then. */
  update: Steps | undefined;
}

/** nats-server gives the consumers on different origins the same name. */
function copyId(originKey: string, consumerName: string): string {
  return `${originKey} ${consumerName}`;
}

export class Mirrors {
  readonly #deps: WriterDependencies;
  /** By channel. */
  readonly #copies = new Map<string, Copies>();
  /** Writers that are deleting their consumer on the origin, by {@link copyId}. */
  readonly #removing = new Map<string, MirrorWriter>();
  readonly #timers = new Set<Cancel>();
  #isLeading = false;

  constructor(deps: WriterDependencies) {
    this.#deps = deps;
  }

  /** The caller then passes every stream to {@link changed}. */
  lead(): void {
    this.#isLeading = true;
  }

  follow(): void {
    this.#isLeading = false;
    for (const copies of this.#copies.values()) {
      copies.update = undefined;
      for (const writer of copies.writers.values()) writer.stop();
    }
    for (const writer of this.#removing.values()) writer.stop();
    this.#copies.clear();
    this.#removing.clear();
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
  }

  /** The channel's stream was created, updated or deleted. */
  changed(channel: string): void {
    if (!this.#isLeading || (!this.#copies.has(channel) && this.#originsOf(channel).length === 0)) return;
    const { clock } = this.#deps;
    const copies = this.#copies.get(channel) ??
      { writers: new Map(), throttle: new RequestThrottle(clock, this.#timers), update: undefined };
    this.#copies.set(channel, copies);
    const update = copies.update = this.#update(channel, copies);
    void doInSlices(() => copies.update === update && update.next().done !== true, clock);
  }

  /** Starts and ends writers so that they match the stream's configuration. */
  *#update(channel: string, copies: Copies): Steps {
    const { writers, throttle } = copies;
    const budget = new StepBudget();
    const wanted = yield* this.#wantedOrigins(channel, budget);
    for (const [key, writer] of writers) {
      const id = copyId(key, writer.consumerName);
      const kept = wanted.get(id);
      wanted.delete(id);
      if (kept !== undefined) writer.update(kept.origin);
      else {
        writers.delete(key);
        this.#removing.set(id, writer);
        writer.retire(() => this.#removing.delete(id));
      }
      if (budget.spend(WRITER_COST)) yield;
    }
    for (const [id, { origin, identity }] of wanted) {
      this.#removing.get(id)?.stop();
      this.#removing.delete(id);
      const writer = new MirrorWriter(this.#deps, { channel, origin, identity, throttle });
      writers.set(sourceKey(origin), writer);
      writer.start();
      if (budget.spend(WRITER_COST)) yield;
    }
    if (writers.size === 0) this.#copies.delete(channel);
  }

  /** See {@link MirrorWriter.startOver}. */
  async startOver(channel: string, source: StreamSource, id: string): Promise<string | undefined> {
    const writer = this.#copies.get(channel)?.writers.get(sourceKey(source));
    return writer === undefined ? "it is not being copied" : await writer.startOver(id);
  }

  /** Seeks a fresh contact with each origin whose heartbeats pause. */
  askOrigins(channel: string): void {
    for (const writer of this.#copies.get(channel)?.writers.values() ?? []) writer.askOrigin();
  }

  /** Returns the `mirror` or `sources` field of stream info. Only the leader knows lag and activity. */
  shown(channel: string, { withDoubts } = { withDoubts: false }): object {
    const stream = this.#streamOf(channel);
    const { mirror, sources } = stream?.config ?? {};
    const writers = this.#copies.get(channel)?.writers;
    const show = (origin: StreamSource) => {
      const { opt_start_seq: _sequence, opt_start_time: _time, consumer: _consumer, ...shown } = origin;
      const writer = writers?.get(sourceKey(origin));
      return { ...shown, ...writer?.status() ?? { lag: 0, active: -1 }, ...withDoubts && writer?.doubts() };
    };
    if (mirror !== undefined) return { mirror: show(mirror) };
    const positionOf = (origin: StreamSource) => stream?.origins.get(sourceKey(origin)) || undefined;
    return sources === undefined ? {} : { sources: sources.map((each) => ({ ...show(each), seq: positionOf(each) })) };
  }

  #streamOf(channel: string): Stream | undefined {
    return this.#deps.machine.state.channels.get(channel)?.stream;
  }

  #originsOf(channel: string): readonly StreamSource[] {
    const stream = this.#streamOf(channel);
    // The position of a stream that could not be read at startup is unknown.
    return stream === undefined || stream.config.sealed || !stream.contents.knowsSequences
      ? []
      : originsOf(stream.config);
  }

  *#wantedOrigins(channel: string, budget: StepBudget): Steps<WantedOrigins> {
    const wanted: WantedOrigins = new Map();
    const origins = this.#originsOf(channel);
    if (origins.length === 0) return wanted;
    const identityOf = consumerIdentities(
      required(this.#streamOf(channel), "a stream with origins"),
      this.#deps.domain,
    );
    for (const origin of origins) {
      const identity = identityOf(origin);
      wanted.set(copyId(sourceKey(origin), identity.name), { origin, identity });
      if (budget.spend()) yield;
    }
    return wanted;
  }
}

/** Returns the mirrors of local streams, by the name of their origin. It visits every stream. */
export function localMirrors({ streams }: Machine["state"]): ReadonlyMap<string, readonly StreamChannel[]> {
  const mirrors = streams.values().filter(({ stream }) => {
    const { mirror } = stream.config;
    return mirror !== undefined && mirror.external === undefined;
  });
  return Map.groupBy(mirrors, ({ stream }) => stream.config.mirror!.name);
}

/** Returns whether local streams would copy a message in a loop if `config` took effect. */
export function formsCycle({ streams }: Machine["state"], config: StreamConfig): boolean {
  // A cycle passes through a local origin, or through the stream itself.
  const isConnected = originsOf(config).some(({ name }) => name === config.name || streams.has(name));
  return isConnected && hasCycle(config, [...streams.values()].map(({ stream }) => stream.config));
}
