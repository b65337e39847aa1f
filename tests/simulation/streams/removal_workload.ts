/** Consumers that never acknowledge, while their messages leave the stream by purge, delete, limit, rollup, age and TTL. */
import { Violation } from "../simulation.ts";
import { Client, type Headers, NANOS_PER_MILLI, parseAckSubject, randomSize } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const HOUR = 3_600_000 * NANOS_PER_MILLI;
const LIMIT = 6;

/** By stream name. Streams whose subject is their name are STAN channels. */
const STREAMS: ReadonlyMap<string, object> = new Map([
  ["counted", { max_msgs: LIMIT }],
  ["aged", { max_age: 1_000 * NANOS_PER_MILLI }],
  ["keyed", { subjects: ["keyed.*"], max_msgs_per_subject: 1, allow_msg_ttl: true, allow_rollup_hdrs: true }],
  ["jobs", { subjects: ["jobs.*"], retention: "workqueue", max_msgs: LIMIT, max_age: 3_000 * NANOS_PER_MILLI }],
]);

export class RemovalWorkload implements Workload {
  readonly #environment: Environment;
  readonly #checks: Promise<void>[] = [];

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  async start(): Promise<void> {
    for (const [stream, config] of STREAMS) {
      const client = new Client(this.#environment, stream);
      await client.createStream(stream, config);
      await client.createConsumer(stream, "c", { ack_policy: "explicit", ack_wait: HOUR, max_ack_pending: LIMIT });
      this.#checks.push(this.#environment.spawn(() => this.#run(client, stream)));
    }
  }

  async verify(): Promise<void> {
    await Promise.all(this.#checks);
  }

  async #run(client: Client, stream: string): Promise<void> {
    const { random } = client;
    const subject = () => "subjects" in STREAMS.get(stream)! ? `${stream}.ü${random.below(LIMIT)}` : stream;
    const keyedHeaders: Headers[] = [{}, {}, { "Nats-TTL": "1s" }, { "Nats-TTL": "1s" }, { "Nats-Rollup": "all" }];
    for (let n = 0; this.#environment.isFaulty(); await client.pause(600)) {
      for (let i = random.between(1, 4); i > 0; i--) {
        await client.publish(
          subject(),
          `r${++n}`,
          randomSize(random),
          stream === "keyed" ? random.pick(keyedHeaders) : {},
        );
      }
      await this.#check(client, stream);
      const [first] = await client.pull(stream, "c", { batch: LIMIT });
      if (random.chance(0.15)) await client.tryApi(`STREAM.PURGE.${stream}`, { keep: random.below(2) });
      else if (first !== undefined && random.chance(0.3)) {
        await client.tryApi(`STREAM.MSG.DELETE.${stream}`, { seq: parseAckSubject(first.reply).sequence });
      }
      await this.#check(client, stream);
    }
    await client.api(`STREAM.PURGE.${stream}`);
    let n = 0;
    const stuck = await converge(this.#environment, async () => {
      await client.publish(subject(), `last${++n}`);
      const messages = await client.pull(stream, "c", { batch: 1 });
      return messages.length > 0 ? undefined : `${stream} delivers nothing after a purge`;
    });
    if (stuck !== undefined) throw new Violation("removed messages are not pending", stuck);
  }

  /** The stream info before and after the consumer info bounds the number of messages in between. */
  async #check(client: Client, stream: string): Promise<void> {
    const { state: before } = await client.api(`STREAM.INFO.${stream}`);
    const { num_ack_pending: pending, num_pending: unsent } = await client.api(`CONSUMER.INFO.${stream}.c`);
    const { state: after } = await client.api(`STREAM.INFO.${stream}`);
    const most = before.messages + after.last_seq - before.last_seq;
    if (pending + unsent <= most) return;
    const problem = `${stream} has ${most} messages, but ${pending} are ack-pending and ${unsent} undelivered`;
    throw new Violation("removed messages are not pending", problem);
  }
}
