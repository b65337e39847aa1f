/**
 * A standalone server's store whose channels, consumers and pending messages may not fit into the memory.
 *
 * Invariants:
 * - While it is offline, nothing of it is loaded, and nothing but a deletion changes it.
 * - An estimate only delays the recovery, and never prevents it.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { StoreSurvey } from "../../ports/store_survey.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { channelLabel, streamLabel } from "../../protocol/channel_labels.ts";
import { accountOfChannel } from "../../protocol/jetstream/account_channels.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { formatBytes } from "../../protocol/measures.ts";
import { emptyStateMemory, type MemoryBudget } from "../../protocol/memory_budget.ts";
import type { Millis } from "../../protocol/units.ts";
import { MEMORY_OF, memoryOfRecord } from "../../streaming/mod.ts";

/** No stored byte of a subscription or of a metadata record takes more memory than this. */
const MEMORY_PER_BYTE = 1 + MEMORY_OF.token / 2;
/** The wait for a further deletion: if the rest fits, if it may fit, and if it needs more than twice the pool. */
const FITS_WAIT: Millis = 5_000, DOUBTFUL_WAIT: Millis = 60_000, HOPELESS_WAIT: Millis = 3_600_000;

/** May reach any account. */
export const STORE_OFFLINE = "the streams, channels and consumers do not fit into the memory, so all are offline; " +
  "delete some streams or channels, or restart the server with more memory";

export interface OfflineChannel {
  readonly name: string;
  /** The name of its stream, if it has one. */
  readonly stream: string | undefined;
  readonly subscriptions: number;
  /** The bytes that it takes before any message is indexed. */
  readonly memory: number;
}

export interface OfflineDependencies {
  readonly budget: Pick<MemoryBudget, "pool" | "roomForDefinitions" | "reclaim" | "setState">;
  readonly clock: Clock;
  readonly log: Log;
}

/** Returns `undefined` if the store fits. */
export async function offlineStoreOf(
  survey: StoreSurvey,
  deps: OfflineDependencies,
): Promise<OfflineStore | undefined> {
  const { budget, clock } = deps;
  const pauses = new Pauses(clock);
  const boundOf = (name: string) => MEMORY_OF.channel + MEMORY_OF.stream + MEMORY_PER_BYTE * survey.recordBytes(name);
  let most = 0;
  for (const name of survey.channels) {
    most += boundOf(name);
    if (pauses.isDue) await pauses.pause();
  }
  const channels = new Map<string, OfflineChannel>();
  // A store that is far from the limit is not read twice.
  for (const name of survey.channels) {
    if (most <= budget.roomForDefinitions) break;
    const channel = measure(survey, name);
    if (channel === undefined) return undefined;
    channels.set(name, channel);
    most += channel.memory - boundOf(name);
    budget.reclaim();
    if (pauses.isDue) await pauses.pause();
  }
  return most <= budget.roomForDefinitions ? undefined : new OfflineStore(survey, channels, deps);
}

/** Returns `undefined` for a wrong encryption key, which the recovery reports. */
function measure(survey: StoreSurvey, name: string): OfflineChannel | undefined {
  try {
    const { subscriptions, pending, records } = survey.read(name, (key, text) => {
      const bytes = memoryOfRecord(key, text);
      const stream: string | undefined = key === STREAM_KEY ? JSON.parse(text).config.name : undefined;
      return bytes === 0 ? undefined : { bytes, stream };
    });
    let memory = MEMORY_OF.channel + MEMORY_OF.subscription * subscriptions + MEMORY_OF.pendingMessage * pending;
    let stream: string | undefined;
    for (const record of records) [memory, stream] = [memory + record.bytes, record.stream ?? stream];
    return { name, stream, subscriptions, memory };
  } catch (error) {
    if (error instanceof StoreFailed) return undefined;
    throw error;
  }
}

export class OfflineStore {
  readonly #survey: StoreSurvey;
  readonly #channels: Map<string, OfflineChannel>;
  readonly #deps: OfflineDependencies;
  readonly #ended = Promise.withResolvers<void>();
  #isEnding = false;
  #memory: number;
  #deletions: Promise<string | undefined> = Promise.resolve(undefined);
  #cancelWait = () => {};

  constructor(survey: StoreSurvey, channels: Map<string, OfflineChannel>, deps: OfflineDependencies) {
    this.#survey = survey;
    this.#channels = channels;
    this.#deps = deps;
    this.#memory = channels.values().reduce((sum, { memory }) => sum + memory, 0);
  }

  get channels(): ReadonlyMap<string, OfflineChannel> {
    return this.#channels;
  }

  /** For the operator. It names no account's stream. */
  get description(): string {
    if (this.#delay === FITS_WAIT) return "the store fits into the memory now, and is about to be loaded";
    return `the store is offline: its streams, channels and consumers need about ${formatBytes(this.#memory)} of ` +
      `memory, and ${formatBytes(this.#deps.budget.roomForDefinitions)} are available`;
  }

  /** Resolves when the recovery is due, or after {@link end}. No deletion is in flight then. */
  wait(): Promise<void> {
    const largest = this.#channels.values().reduce((most, each) => each.memory > most.memory ? each : most);
    const minutes = this.#delay / 60_000;
    this.#deps.log.error(
      `${this.description.replace(/^t/, "T")}; ${labelOf(largest)} takes the most, ${formatBytes(largest.memory)}. ` +
        'The messages are intact. Restart with more memory, or delete streams or channels: "channel ls" lists them. ' +
        `Otherwise the server tries to load the store in ${minutes} min`,
    );
    this.#restartWait();
    return this.#ended.promise;
  }

  end(): void {
    this.#isEnding = true;
    this.#cancelWait();
    void this.#deletions.then(() => this.#ended.resolve());
  }

  /** Resolves with the reason if the channel may still exist. */
  delete(channel: OfflineChannel): Promise<string | undefined> {
    if (this.#isEnding) return Promise.resolve("the server is loading its store, or stopping: try again");
    return this.#deletions = this.#deletions.then(() => this.#delete(channel));
  }

  async #delete(channel: OfflineChannel): Promise<string | undefined> {
    if (!this.#channels.has(channel.name)) return undefined;
    const { log } = this.#deps;
    this.#cancelWait();
    try {
      await this.#survey.delete(channel.name);
      this.#channels.delete(channel.name);
      this.#memory -= channel.memory;
      log.notice(`Deleted the offline ${labelOf(channel)}`);
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      log.error(`Unable to delete the offline ${labelOf(channel)}: ${error.message}`);
      return "the store has failed: see the server's log";
    } finally {
      this.#restartWait();
    }
  }

  get #delay(): Millis {
    const { roomForDefinitions, pool } = this.#deps.budget;
    return this.#memory <= roomForDefinitions ? FITS_WAIT : this.#memory <= 2 * pool ? DOUBTFUL_WAIT : HOPELESS_WAIT;
  }

  #restartWait(): void {
    const { clock, budget } = this.#deps;
    // Clients must leave room for what will be loaded.
    budget.setState({ ...emptyStateMemory(), streams: this.#memory });
    this.#cancelWait();
    if (!this.#isEnding) this.#cancelWait = clock.wakeAt(clock.now() + this.#delay, () => this.end());
  }
}

function labelOf({ name, stream }: OfflineChannel): string {
  return stream === undefined ? channelLabel(name) : streamLabel(accountOfChannel(name), stream);
}
