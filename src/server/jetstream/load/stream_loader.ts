/**
 * Loads streams through the journal, for restores and imports. A stream is either whole under its name or absent: a load that
 * fails, or that a crash or a leader change has interrupted, is deleted. It never merges with an existing channel.
 */
import { NotCommitted } from "../../../ports/journal.ts";
import {
  type ApiError,
  checkLoad,
  invalidStream,
  type LoadedMessage,
  type LoadedStream,
  LoadRefused,
  NAME_IN_USE,
  restoreFailed,
  type StreamConfig,
} from "../../../protocol/jetstream/mod.ts";
import { isLoading, loadingName } from "../../../protocol/operations/load_operations.ts";
import { runAtOnce } from "../../../protocol/steps.ts";
import type { Nanos } from "../../../protocol/units.ts";
import { Agenda, type Channel, refusalToCapture } from "../../../streaming/mod.ts";
import { commit } from "../../publish/mod.ts";
import { errorOf, refusalByAge, refusalByVersion } from "../errors.ts";
import { KeyedQueue } from "../keyed_queue.ts";
import { formsCycle } from "../mirror/mirrors.ts";
import { refusalToReserve } from "../limits/stream_capacity.ts";
import { channelNameFor } from "../api/stream_channel_name.ts";
import { type LoadDependencies, type LoadOptions, storedAs, StreamLoad } from "./stream_load.ts";
import type { StreamDependencies } from "../api/streams.ts";
import { channelLabel } from "../../../protocol/channel_labels.ts";
import { Feature } from "../../../protocol/features.ts";
import { Pauses } from "../../../ports/time_slices.ts";

export type LoaderDependencies = LoadDependencies & Partial<Pick<StreamDependencies, "advisories" | "whenSubscribed">>;

/** Returns the loader of each account on a server that does not serve JetStream. */
export function detachedLoaders(
  deps: Omit<LoadDependencies, "mutations" | "domain">,
): (account: string) => StreamLoader {
  const loaders = new Map<string, StreamLoader>();
  return (account) => {
    const own = { ...deps, machine: deps.machine.forAccount(account), mutations: new KeyedQueue(), domain: "" };
    const loader = loaders.get(account) ?? new StreamLoader(own);
    loaders.set(account, loader);
    return loader;
  };
}

export class StreamLoader {
  readonly #deps: LoaderDependencies;
  /** The temporary names of the streams that this server is loading. */
  readonly #active = new Set<string>();
  #agenda: Agenda | undefined;
  #cleanup: Promise<void> | undefined;

  constructor(deps: LoaderDependencies) {
    this.#deps = deps;
  }

  /** Returns why the stream cannot be loaded now. Changes nothing. */
  refusalOf(config: StreamConfig, { isTrusted, indexed }: LoadOptions = {}): ApiError | undefined {
    const { machine: { state }, journal, recorder } = this.#deps;
    const outdated = refusalByAge(journal) ?? refusalByVersion(journal, Feature.loads, "a restore");
    if (outdated !== undefined) return outdated;
    if (state.streams.has(config.name) || this.#active.has(loadingName(config.name))) return NAME_IN_USE;
    if (formsCycle(state, config)) return invalidStream("detected cycle");
    const name = channelNameFor(state, storedAs(config, indexed));
    const overlapping = runAtOnce(refusalToCapture(state, config, name));
    if (overlapping !== undefined) return errorOf(overlapping, invalidStream);
    const channel = state.channels.get(name);
    if (channel !== undefined && !this.#isUnused(channel)) {
      return restoreFailed(`${channelLabel(name)} has messages or subscriptions: remove it, or name other subjects`);
    }
    const refusal = channel === undefined ? recorder.refusalOfChannel(name) : undefined;
    if (refusal !== undefined) return invalidStream(refusal);
    return isTrusted ? undefined : refusalToReserve(this.#deps, config);
  }

  /**
   * Returns the reason for a refusal, or `undefined` when the stream is whole and durable. Rejects with NotCommitted, or
   * with what reading the messages throws.
   */
  async load(stream: LoadedStream): Promise<ApiError | undefined> {
    const checked = checkLoad(stream.config, stream.consumers);
    if ("err_code" in checked) return checked;
    const { messages, first } = stream;
    const pauses = new Pauses(this.#deps.clock);
    return await this.run(checked.config, async (load) => {
      // A standalone server may commit without ever yielding to the event loop.
      const add = (message: LoadedMessage) =>
        message.sequence < first ? undefined : load.add(message)?.then(() => pauses.pause());
      load.created = stream.created;
      if (Symbol.asyncIterator in messages) { for await (const message of messages) await add(message); }
      else {
        for (const message of messages) {
          const added = add(message);
          if (added !== undefined) await added;
        }
      }
      await load.prepare({ ...stream, isForeign: true });
    });
  }

  /** As {@link load}, for a validated configuration. `fill` adds the messages and prepares the load. */
  async run(
    config: StreamConfig,
    fill: (load: StreamLoad) => Promise<void>,
  ): Promise<ApiError | undefined> {
    let load: StreamLoad | undefined;
    try {
      await fill(load = await this.open(config));
      await this.publish(load);
      return undefined;
    } catch (error) {
      if (error instanceof LoadRefused) return error.refusal;
      throw error;
    } finally {
      if (load !== undefined) await this.close(load);
    }
  }

  /** Begins a load, which the caller must {@link close}. Rejects with LoadRefused or NotCommitted. */
  async open(config: StreamConfig, options: LoadOptions = {}): Promise<StreamLoad> {
    const { state } = this.#deps.machine;
    await this.deleteAbandoned();
    const refusal = this.refusalOf(config, options);
    if (refusal !== undefined) throw new LoadRefused(refusal);
    this.#active.add(loadingName(config.name));
    try {
      const unused = state.channels.get(channelNameFor(state, storedAs(config, options.indexed)));
      if (unused !== undefined) await this.#delete(unused);
    } catch (error) {
      this.#active.delete(loadingName(config.name));
      throw error;
    }
    return new StreamLoad(this.#deps, config, options);
  }

  creationTimeOf(stream: string): Nanos | undefined {
    return this.#deps.machine.state.streams.get(stream)?.stream.created;
  }

  /** Deletes a stream that has never had a message. A publish that commits first keeps it. Rejects with NotCommitted. */
  async deleteIfNeverUsed(stream: string): Promise<void> {
    const channel = this.#deps.machine.state.streams.get(stream);
    if (channel !== undefined && channel.last < Math.max(1, channel.stream.config.first_seq ?? 1)) {
      await this.#delete(channel);
    }
  }

  /** Makes a prepared stream visible. Rejects with LoadRefused or NotCommitted. */
  async publish(load: StreamLoad): Promise<void> {
    await load.publish();
    await this.#deps.whenSubscribed?.(load.channel.name);
    this.#deps.advisories?.stream(load.config.name, "create");
  }

  /** Deletes what was loaded, unless the stream has become visible. */
  async close(load: StreamLoad): Promise<void> {
    const name = loadingName(load.config.name);
    await load.drain();
    this.#active.delete(name);
    if (this.#deps.machine.state.streams.has(name)) await this.deleteAbandoned();
  }

  /** Deletes the loading streams that this server is not loading. The leader calls it about once a second. */
  async deleteAbandoned(): Promise<void> {
    while (this.#cleanup !== undefined) await this.#cleanup;
    const { machine } = this.#deps;
    if (!machine.leading) return;
    const agenda = this.#agenda ??= new Agenda(machine);
    const loading = agenda.takeStreams().filter(({ stream }) => isLoading(stream));
    for (const { name } of loading) agenda.again(name);
    const abandoned = loading.filter(({ stream }) => !this.#active.has(stream.config.name));
    if (abandoned.length > 0) {
      await (this.#cleanup = this.#deleteAll(abandoned).finally(() => this.#cleanup = undefined));
    }
  }

  async #deleteAll(channels: readonly Channel[]): Promise<void> {
    try {
      for (const channel of channels) {
        this.#deps.log.warn(`Deleting ${channelLabel(channel.name)}: the stream in it was not loaded completely`);
        await this.#delete(channel);
      }
    } catch (error) {
      // The next call or the next leader retries.
      if (!(error instanceof NotCommitted)) throw error;
    }
  }

  async #delete({ name: channel, incarnation, last }: Channel): Promise<void> {
    await commit(this.#deps, [{ kind: "delete channel", channel, incarnation, last, byOperator: true }]);
  }

  /** A crash at the beginning of a load can leave such a channel. */
  #isUnused({ name, subscriptions }: Channel): boolean {
    return subscriptions.size === 0 && (this.#deps.recorder.channels.get(name)?.messages.count ?? 0) === 0;
  }
}
