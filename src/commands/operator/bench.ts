/** `bench`: measures a running server's publish and consume throughput and latency, on a stream that it then removes. */
import type { Clock } from "../../ports/clock.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { type BenchTarget, jetStreamTarget, stanTarget } from "./bench_targets.ts";
import { durationOf, type Invocation, singleCommand } from "./operator_command.ts";
import { table } from "./table.ts";

/** A phase fails after this long without a delivery. */
const STALL_TIMEOUT: Millis = 30_000;
/** More unacknowledged bytes than this would make a server close the connection as a slow consumer. */
const IN_FLIGHT_BYTES_MAX = 8 * 1024 * 1024;
/** A payload starts with the message's index. */
const INDEX_SIZE = 4;

export const bench = singleCommand({
  name: "bench",
  usage: "[--messages <number>] [--size <bytes>] [--in-flight <number>] [--duration <time>] [--stan]",
  summary: "Measure a running server's throughput and latency on a temporary stream, which is removed afterwards",
  details: [
    "  --messages <number>   Maximum number of messages per phase (default: 100000)",
    "  --size <bytes>        Payload size (default: 256)",
    "  --in-flight <number>  Unacknowledged messages in the pipelined phases (default: 256)",
    "  --duration <time>     Maximum time spent publishing per phase (default: 5s)",
    "  --stan                Use NATS Streaming, which needs admin commands to remove its channel. By default",
    "                        JetStream is used if the server has it",
    "Every publish waits for its ack. With one message in flight, the latency is a network round trip plus the fsync.",
    "The client is a single thread, and shares the CPU with a server on the same machine.",
  ],
  options: { "messages": "value", "size": "value", "in-flight": "value", "duration": "value", "stan": "flag" },
  words: [0, 0],
  async run(call) {
    const settings = settingsOf(call);
    const id = new Nuid(call.io.systemWith(call.io.files).random).next();
    const target = (call.option("stan") === undefined ? await jetStreamTarget(call, id) : undefined) ??
      await stanTarget(call, id);
    const run = new BenchRun(target, settings, call.clock);
    try {
      call.report(`measuring ${target.protocol} on ${target.place}, with messages of ${settings.size} bytes\n`);
      const phases = await Promise.race([run.phases(), call.interruption()]);
      call.tell({ protocol: target.protocol, size: settings.size, phases }, tableOf(phases, settings.size));
    } finally {
      await run.stop();
      await target.remove().catch((error: unknown) => {
        if (!(error instanceof CommandFailed)) throw error;
        throw new CommandFailed(`${target.place} was not removed: ${error.message}`, false, error.code);
      });
    }
  },
});

export interface BenchSettings {
  readonly messages: number;
  readonly size: number;
  readonly inFlight: number;
  readonly duration: Millis;
}

/** One row of the result, as `--json` prints it. Consuming a backlog has no latency. */
export interface Phase {
  readonly name: string;
  readonly in_flight: number;
  readonly messages: number;
  readonly messages_per_second: number;
  readonly latency_ms?: { readonly p50: number; readonly p99: number; readonly p999: number };
}

function settingsOf(call: Invocation): BenchSettings {
  const integer = (name: string, fallback: number, least: number, most: number) => {
    const text = call.option(name) ?? String(fallback);
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw new CommandFailed(`--${name} must be an integer from ${least} to ${most}, not ${JSON.stringify(text)}`, true);
  };
  const size = integer("size", 256, INDEX_SIZE, 64 * 1024 * 1024);
  const inFlight = Math.min(integer("in-flight", 256, 1, 10_000), Math.ceil(IN_FLIGHT_BYTES_MAX / size));
  const duration = durationOf(call.option("duration") ?? "5s");
  return { messages: integer("messages", 100_000, 1, 10_000_000), size, inFlight, duration };
}

export class BenchRun {
  readonly #target: BenchTarget;
  readonly #settings: BenchSettings;
  readonly #clock: Clock;
  /** The number of messages published so far, and so the index of the next one. */
  #published = 0;
  /** One more than the highest index that has been delivered. */
  #delivered = 0;
  #deliveries = 0;
  #onDelivery = () => {};
  #workers: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(target: BenchTarget, settings: BenchSettings, clock: Clock) {
    this.#target = target;
    this.#settings = settings;
    this.#clock = clock;
  }

  /** Rejects with CommandFailed. */
  async phases(): Promise<Phase[]> {
    const { inFlight } = this.#settings;
    const publish = () => this.#publish();
    const publishAndReceive = async () => {
      await this.#publish();
      await this.#caughtUp();
    };
    return [
      await this.#timed("publish", 1, publish),
      await this.#timed("publish", inFlight, publish),
      await this.#consume(),
      await this.#timed("end to end", 1, publishAndReceive),
    ];
  }

  /** Resolves when no publish is in flight, because a late one would create a removed channel again. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#onDelivery();
    await this.#workers;
  }

  /** Repeats `step` in concurrent workers until the count or the time is used up, and at least once. */
  async #timed(name: string, concurrency: number, step: () => Promise<void>): Promise<Phase> {
    const clock = this.#clock;
    const { messages, duration } = this.#settings;
    const latencies: Millis[] = [];
    const start = clock.now();
    let begun = 0;
    const work = async () => {
      while (!this.#isStopped && begun < messages && (begun === 0 || clock.now() < start + duration)) {
        begun++;
        const sent = clock.now();
        await step();
        latencies.push(clock.now() - sent);
      }
    };
    const workers = Array.from({ length: concurrency }, work);
    this.#workers = Promise.allSettled(workers);
    await Promise.all(workers);
    return { ...this.#phase(name, concurrency, latencies.length, start), latency_ms: percentiles(latencies) };
  }

  async #consume(): Promise<Phase> {
    const { inFlight } = this.#settings;
    if (this.#isStopped) throw new CommandFailed("interrupted");
    const start = this.#clock.now();
    await this.#target.consume(inFlight, (payload) => {
      if (payload.length < INDEX_SIZE) return;
      const index = new DataView(payload.buffer, payload.byteOffset).getUint32(0);
      // A redelivery does not count.
      if (index < this.#delivered) return;
      this.#delivered = index + 1;
      this.#deliveries++;
      if (this.#delivered >= this.#published) this.#onDelivery();
    });
    await this.#caughtUp();
    return this.#phase("consume", inFlight, this.#deliveries, start);
  }

  #phase(name: string, inFlight: number, messages: number, start: Millis): Phase {
    const seconds = Math.max(this.#clock.now() - start, 0.001) / 1_000;
    return { name, in_flight: inFlight, messages, messages_per_second: Math.round(messages / seconds) };
  }

  #publish(): Promise<void> {
    const payload = new Uint8Array(this.#settings.size);
    new DataView(payload.buffer).setUint32(0, this.#published++);
    return this.#target.publish(payload);
  }

  /** Resolves when the last published message has been delivered. A channel's limits may have dropped earlier ones. */
  async #caughtUp(): Promise<void> {
    while (this.#delivered < this.#published && !this.#isStopped) {
      const before = this.#delivered;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#onDelivery = resolve;
      const cancel = this.#clock.wakeAt(this.#clock.now() + STALL_TIMEOUT, resolve);
      await promise;
      cancel();
      if (this.#delivered === before && !this.#isStopped) {
        throw new CommandFailed(
          `no delivery for ${STALL_TIMEOUT / 1_000} s, after ${before} of ${this.#published} messages`,
        );
      }
    }
  }
}

/** Nearest-rank percentiles, rounded to microseconds. */
export function percentiles(latencies: readonly Millis[]): NonNullable<Phase["latency_ms"]> {
  const sorted = Float64Array.from(latencies).sort();
  const at = (perMille: number) =>
    Math.round(1_000 * (sorted[Math.ceil(sorted.length * perMille / 1_000) - 1] ?? 0)) / 1_000;
  return { p50: at(500), p99: at(990), p999: at(999) };
}

function tableOf(phases: readonly Phase[], size: number): string {
  const rows = phases.map(({ name, in_flight, messages, messages_per_second: rate, latency_ms: latency }) => [
    ...[name, in_flight, messages, rate, (rate * size / 1e6).toFixed(2).padStart(7)],
    ...[latency?.p50, latency?.p99, latency?.p999].map((value) => (value?.toFixed(2) ?? "-").padStart(8)),
  ]);
  return table(["PHASE", "IN FLIGHT", "MESSAGES", "MSGS/S", "   MB/S", "  P50 MS", "  P99 MS", "P99.9 MS"], rows);
}
