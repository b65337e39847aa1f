/** Runs the mirrors and sources of all streams while this server leads. */
import { type Cancel, yieldAfter } from "../../ports/clock.ts";
import { sourceKey, type StreamConfig, type StreamSource } from "../../protocol/jetstream/mod.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Channel, Machine } from "../../streaming/mod.ts";
import { hasCycle, originsOf } from "./mirror_cycles.ts";
import type { ConsumerIdentity } from "./mirror_origin.ts";
import { consumerIdentities, MirrorWriter, type WriterDependencies } from "./mirror_writer.ts";

/** The sources of a stream start and end in groups, so that their requests and retries do not all fall into one turn. */
const GROUP_SIZE = 50;
const GROUP_INTERVAL: Millis = 20;
/** Updating more writers takes turns of its own. */
const UPDATED_AT_ONCE = 1_000;

/** The origins to copy from, by consumer name. */
type WantedOrigins = Map<string, { readonly origin: StreamSource; readonly identity: ConsumerIdentity }>;

export class Mirrors {
  readonly #deps: WriterDependencies;
  /** By channel, then by origin key. */
  readonly #writers = new Map<string, Map<string, MirrorWriter>>();
  /** Writers that are deleting their consumer on the origin, by consumer name. */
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
    for (const writers of [...this.#writers.values(), this.#removing]) {
      for (const writer of writers.values()) writer.stop();
    }
    this.#writers.clear();
    this.#removing.clear();
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
  }

  /** The channel's stream was created, updated or deleted. */
  changed(channel: string): void {
    if (!this.#isLeading) return;
    const count = (this.#configOf(channel)?.sources?.length ?? 0) + (this.#writers.get(channel)?.size ?? 0);
    if (count > UPDATED_AT_ONCE) void this.#updateLater(channel);
    else this.#update(channel, this.#wantedOrigins(channel));
  }

  async #updateLater(channel: string): Promise<void> {
    await yieldAfter(this.#deps.clock, Infinity);
    const config = this.#configOf(channel);
    const wanted = this.#wantedOrigins(channel);
    await yieldAfter(this.#deps.clock, Infinity);
    // A later change makes its own update.
    if (this.#isLeading && this.#configOf(channel) === config) this.#update(channel, wanted);
  }

  #configOf(channel: string): StreamConfig | undefined {
    return this.#deps.machine.state.channels.get(channel)?.stream?.config;
  }

  /** Starts and ends writers so that they match `wanted`, which it consumes. */
  #update(channel: string, wanted: WantedOrigins): void {
    const writers = this.#writers.get(channel) ?? new Map<string, MirrorWriter>();
    const tasks: (() => void)[] = [];
    for (const [key, writer] of writers) {
      if (wanted.delete(writer.consumerName)) continue;
      writers.delete(key);
      this.#removing.set(writer.consumerName, writer);
      tasks.push(writer.retire(() => this.#removing.delete(writer.consumerName)));
    }
    for (const [consumerName, { origin, identity }] of wanted) {
      this.#removing.get(consumerName)?.stop();
      this.#removing.delete(consumerName);
      const writer = new MirrorWriter(this.#deps, channel, origin, identity);
      writers.set(sourceKey(origin), writer);
      tasks.push(() => writer.start());
    }
    if (writers.size === 0) this.#writers.delete(channel);
    else this.#writers.set(channel, writers);
    this.#runInGroups(tasks, 0);
  }

  #runInGroups(tasks: readonly (() => void)[], from: number): void {
    const { clock } = this.#deps;
    for (const task of tasks.slice(from, from + GROUP_SIZE)) task();
    if (from + GROUP_SIZE >= tasks.length) return;
    const cancel = clock.wakeAt(clock.now() + GROUP_INTERVAL, () => {
      this.#timers.delete(cancel);
      this.#runInGroups(tasks, from + GROUP_SIZE);
    });
    this.#timers.add(cancel);
  }

  /** Returns the `mirror` or `sources` field of stream info. Only the leader knows lag and activity. */
  shown(channel: string): object {
    const { mirror, sources } = this.#configOf(channel) ?? {};
    const show = (origin: StreamSource) => {
      const { opt_start_seq: _sequence, opt_start_time: _time, consumer: _consumer, ...shown } = origin;
      return { ...shown, ...this.#writers.get(channel)?.get(sourceKey(origin))?.status() ?? { lag: 0, active: -1 } };
    };
    if (mirror !== undefined) return { mirror: show(mirror) };
    return sources === undefined ? {} : { sources: sources.map(show) };
  }

  #wantedOrigins(channel: string): WantedOrigins {
    const { machine, domain } = this.#deps;
    const stream = machine.state.channels.get(channel)?.stream;
    // The position of a stream that could not be read at startup is unknown.
    if (stream === undefined || stream.config.sealed || !stream.contents.knowsSequences) return new Map();
    const identityOf = consumerIdentities(stream, domain);
    return new Map(
      originsOf(stream.config).map((origin) => {
        const identity = identityOf(origin);
        return [identity.name, { origin, identity }];
      }),
    );
  }
}

/** Returns the mirrors of local streams, by the name of their origin. It visits every stream. */
export function localMirrors({ streams }: Machine["state"]): ReadonlyMap<string, readonly Channel[]> {
  const mirrors = streams.values().filter(({ stream }) => {
    const { mirror } = stream!.config;
    return mirror !== undefined && mirror.external === undefined;
  });
  return Map.groupBy(mirrors, ({ stream }) => stream!.config.mirror!.name);
}

/** Returns whether local streams would copy a message in a loop if `config` took effect. */
export function formsCycle({ streams }: Machine["state"], config: StreamConfig): boolean {
  // A cycle passes through a local origin, or through the stream itself.
  const isConnected = originsOf(config).some(({ name }) => name === config.name || streams.has(name));
  return isConnected && hasCycle(config, [...streams.values()].map(({ stream }) => stream!.config));
}
