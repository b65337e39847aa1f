/** The last hour of a node's rates, lag, memory and disk space, for the charts of the status page. */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { Pauses } from "../../ports/time_slices.ts";
import type { Millis } from "../../protocol/units.ts";
import { undeliveredTo } from "../../streaming/inspection.ts";
import type { Monitored } from "./pages.ts";

const INTERVAL: Millis = 15_000;
const SAMPLES_MAX = 240;

export type Sampled = Pick<Monitored, "streaming" | "stores" | "traffic" | "places" | "memory" | "leader">;

interface Sample {
  readonly at: Millis;
  readonly in_rate: number | undefined;
  readonly out_rate: number | undefined;
  readonly lag: number | undefined;
  readonly memory: number | undefined;
  readonly free: number | undefined;
}

export class History {
  readonly #clock: Clock;
  readonly #read: () => Sampled | undefined;
  readonly #samples: Sample[] = [];
  /** The last sequence of each channel at the previous sample. */
  readonly #lasts = new WeakMap<object, number>();
  #sent = 0;
  #cancel: Cancel | undefined;

  /** Takes samples until it is stopped. `read` returns `undefined` while there is no state. */
  constructor(clock: Clock, read: () => Sampled | undefined) {
    this.#clock = clock;
    this.#read = read;
    this.#sampleAfter(0);
  }

  /** Oldest first. `age` is in seconds, because the wall clock may step. */
  get samples(): (Omit<Sample, "at"> & { readonly age: number })[] {
    return this.#samples.map(({ at, ...values }) => ({ age: Math.round((this.#clock.now() - at) / 1_000), ...values }));
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #sampleAfter(wait: Millis): void {
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + wait, async () => {
      const server = this.#read();
      if (server !== undefined) await this.#sample(server);
      if (this.#cancel !== undefined) this.#sampleAfter(INTERVAL);
    });
  }

  async #sample({ streaming, stores, traffic, places, memory, leader }: Sampled): Promise<void> {
    const at = this.#clock.now();
    const pauses = new Pauses(this.#clock);
    let [received, lag] = [0, 0];
    for (const channel of streaming.channels.values()) {
      const { first = 0, count = 0 } = stores.get(channel.name)?.messages ?? {};
      // A new stream can begin at any sequence.
      received += Math.max(0, channel.last - (this.#lasts.get(channel) ?? channel.last - count));
      this.#lasts.set(channel, channel.last);
      // A follower would have to build and maintain a count for each consumer's filters.
      for (const subscription of leader === "here" ? channel.subscriptions.values() : []) {
        lag = Math.max(lag, undeliveredTo(subscription, first) + subscription.pending.size);
        if (pauses.isDue) await pauses.pause();
        if (streaming.channels.get(channel.name) !== channel) break;
      }
      if (pauses.isDue) await pauses.pause();
      if (this.#cancel === undefined) return;
    }
    const before = this.#samples.at(-1);
    const rateOf = (count: number) => before && Math.round(Math.max(0, count) * 100_000 / (at - before.at)) / 100;
    this.#samples.push({
      at,
      in_rate: rateOf(received),
      out_rate: rateOf(traffic.outMessages - this.#sent),
      lag: leader === "here" ? lag : undefined,
      memory: memory?.memory,
      free: places.length === 0 ? undefined : Math.min(...places.map(({ free }) => free)),
    });
    this.#sent = traffic.outMessages;
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift();
  }
}
