/** Random operations on streams of every retention, whose observable state must be the same after a restart or failover. */
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, type Headers, NANOS_PER_MILLI, randomSize, type StoredMessage } from "./client.ts";
import type { Environment, Workload } from "./workload.ts";

const MAX_AGE: Millis = 4_000;
const max_age = MAX_AGE * NANOS_PER_MILLI;
const CONSUMER = "c";

interface StreamOptions {
  readonly subjects?: readonly string[];
  readonly retention?: string;
  readonly max_age?: number;
  readonly allow_msg_ttl?: boolean;
  readonly [option: string]: unknown;
}

/** By stream name. Streams whose subject is their name are STAN channels. */
const STREAMS: ReadonlyMap<string, StreamOptions> = new Map<string, StreamOptions>([
  ["bucket", { subjects: ["bucket.*"], max_msgs_per_subject: 2, allow_rollup_hdrs: true, discard: "new" }],
  ["timed", {
    subjects: ["timed.*"],
    max_msgs: 8,
    max_msgs_per_subject: 3,
    allow_msg_ttl: true,
    allow_rollup_hdrs: true,
  }],
  ["recent", { subjects: ["recent.*"], max_msgs: 6, max_age }],
  ["sized", { subjects: ["sized.*"], max_bytes: 1_200_000, max_msgs: 10 }],
  ["channel", { max_msgs: 8 }],
  ["tasks", { subjects: ["tasks.*"], retention: "workqueue", max_msgs: 12 }],
  ["news", { subjects: ["news.*"], retention: "interest", max_msgs_per_subject: 3 }],
]);

interface Observation {
  readonly messages: readonly StoredMessage[];
  readonly last: Sequence;
  /** Of the stream and its consumer. */
  readonly config: string;
  /** Undelivered and ack-pending messages; 0 for a stream whose messages expire. */
  readonly unacknowledged: number;
  /** The wall time when the observation was complete. */
  readonly at: Millis;
}

export class RestartWorkload implements Workload {
  readonly #environment: Environment;
  readonly #client: Client;
  readonly #streams: readonly string[];
  /** The latest observation of each stream. */
  readonly #observations = new Map<string, Observation>();
  /** The operation in progress, or the pause around a fault. The next one waits for it. */
  #turn: Promise<unknown> = Promise.resolve();
  #running: Promise<void> | undefined;
  #published = 0;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#client = new Client(environment, "state");
    const names = [...STREAMS.keys()];
    this.#streams = [...new Set([1, 2, 3].map(() => environment.random.pick(names)))];
  }

  async start(): Promise<void> {
    for (const stream of this.#streams) {
      await this.#client.createStream(stream, STREAMS.get(stream)!);
      await this.#client.createConsumer(stream, CONSUMER, { ack_policy: "explicit", ack_wait: 1e9 });
    }
    this.#running = this.#environment.spawn(async () => {
      for (; this.#environment.isFaulty(); await this.#client.pause(40)) {
        await (this.#turn = this.#turn.then(() => this.#operate(this.#client.random.pick(this.#streams))));
      }
    });
  }

  async beforeFault(): Promise<() => Promise<void>> {
    const [operation, pause] = [this.#turn, Promise.withResolvers<void>()];
    this.#turn = pause.promise;
    await operation;
    const before = await Promise.all(this.#streams.map((stream) => this.#observe(stream)));
    return async () => {
      for (const [i, stream] of this.#streams.entries()) compare(stream, before[i]!, await this.#observe(stream));
      pause.resolve();
    };
  }

  async verify(): Promise<void> {
    await this.#running;
    for (const stream of this.#streams) await this.#observe(stream);
  }

  async #operate(stream: string): Promise<void> {
    const client = this.#client;
    const { random } = client;
    const options = STREAMS.get(stream)!;
    const subject = options.subjects === undefined ? stream : `${stream}.ü${random.below(4)}`;
    const api = (operation: string, body: object) => {
      this.#environment.note(`${stream}: ${operation} ${JSON.stringify(body)}`);
      return client.tryApi(`STREAM.${operation}.${stream}`, body);
    };
    const draw = random.below(100);
    if (draw < 62) await client.publish(subject, `m${++this.#published}`, randomSize(random), this.#headers(options));
    else if (draw < 70) await this.#consume(stream);
    else if (draw < 80) await this.#observe(stream);
    else if (draw < 84) {
      await api("UPDATE", { name: stream, allow_direct: true, ...options, max_msgs: random.between(3, 12) });
    } else {
      const { last_seq: last } = (await client.api(`STREAM.INFO.${stream}`)).state;
      const seq = Math.max(1, last - random.below(6));
      const purges = [{}, { filter: subject }, { filter: subject, keep: 1 }, { keep: 3 }, { seq }, {
        filter: subject,
        seq,
      }, { seq: last + random.pick([2, 1_000, 2 ** 33]) }];
      await (draw < 93 ? api("MSG.DELETE", { seq, no_erase: random.chance(0.5) }) : api("PURGE", random.pick(purges)));
    }
  }

  #headers({ allow_msg_ttl: hasTtl, allow_rollup_hdrs: hasRollup }: StreamOptions): Headers {
    const { random } = this.#client;
    const headers = {
      ...(hasTtl === true && random.chance(0.4) ? { "Nats-TTL": `${random.between(1, 3)}s` } : {}),
      ...(hasRollup === true && random.chance(0.12) ? { "Nats-Rollup": random.chance(0.2) ? "all" : "sub" } : {}),
    };
    if (Object.keys(headers).length > 0) this.#environment.note(`the next publish has ${JSON.stringify(headers)}`);
    return headers;
  }

  async #consume(stream: string): Promise<void> {
    const client = this.#client;
    for (const { reply } of await client.pull(stream, CONSUMER, { batch: client.random.between(1, 4) }, 30)) {
      if (client.random.chance(0.3)) continue;
      await client.insist(reply, "+ACK");
      this.#environment.note(`${reply} is confirmed`);
    }
  }

  /** Also checks that no message has come back since the previous observation. */
  async #observe(stream: string): Promise<Observation> {
    const client = this.#client;
    const { config, state } = await client.api(`STREAM.INFO.${stream}`);
    const consumer = await client.api(`CONSUMER.INFO.${stream}.${CONSUMER}`);
    const messages = await client.read(stream);
    const { max_age: age, allow_msg_ttl: hasTtl } = STREAMS.get(stream)!;
    const unacknowledged = age !== undefined || hasTtl ? 0 : consumer.num_pending + consumer.num_ack_pending;
    const observation = {
      messages,
      last: state.last_seq,
      config: JSON.stringify([config, consumer.config]),
      unacknowledged,
      at: Number(this.#environment.clock.wall() / BigInt(NANOS_PER_MILLI)),
    };
    this.#environment.note(`${stream} has [${messages.map(({ sequence }) => sequence)}] up to ${state.last_seq}`);
    const previous = this.#observations.get(stream);
    this.#observations.set(stream, observation);
    if (previous === undefined) return observation;
    const known = new Set(previous.messages.map(describe));
    const revived = messages.find((message) => message.sequence <= previous.last && !known.has(describe(message)));
    if (revived !== undefined) fail(`${stream} has ${describe(revived)}, which was gone or different`);
    if (observation.last < previous.last) fail(`${stream} ends at ${observation.last} after ${previous.last}`);
    return observation;
  }
}

function describe({ sequence, subject, id, headers }: StoredMessage): string {
  return `${sequence} (${id} on ${subject} at ${headers.get("Nats-Time-Stamp")})`;
}

/** Only expiry may change a stream while its clients are idle. */
function compare(stream: string, before: Observation, after: Observation): void {
  const left = new Set(after.messages.map(describe));
  for (const message of before.messages) {
    const ttl = message.headers.get("Nats-TTL");
    const age = STREAMS.get(stream)!.max_age === undefined ? Infinity : MAX_AGE;
    const expiry = Date.parse(message.headers.get("Nats-Time-Stamp")!) + (ttl ? 1_000 * parseInt(ttl) : age);
    if (!left.has(describe(message)) && expiry > after.at + 1) fail(`${stream} lost ${describe(message)}`);
  }
  if (before.last !== after.last) fail(`${stream} ended at ${before.last}, and now at ${after.last}`);
  if (before.unacknowledged !== after.unacknowledged) {
    fail(`${stream} had ${before.unacknowledged} unacknowledged messages, and now has ${after.unacknowledged}`);
  }
  if (before.config !== after.config) fail(`${stream} had ${before.config}\nand now has ${after.config}`);
}

function fail(problem: string): never {
  throw new Violation("a restart changes nothing", problem);
}
