/** The load of the soak test. Every reply is checked, and the first wrong one fails the test. */
import { Client } from "./client.ts";
import type { Deployment } from "./deployment.ts";
import { sleep } from "./usage.ts";

/** The load is sent in bursts, this many milliseconds apart. */
const TICK = 250;
/** The concurrent short-lived clients. In ten minutes they fill each node's list of closed connections. */
const VISITORS = 30;
const KEYS = 1_000;
const VALUE = new Uint8Array(1_024);
/** The server deletes the consumer of a client that has left after this many nanoseconds. */
const INACTIVE_THRESHOLD = 2e9;

export class SoakLoad {
  puts = 0;
  jobs = 0;
  visitors = 0;
  #isRunning = true;

  constructor(readonly servers: Deployment, readonly client: Client) {}

  /** Each stream keeps its first message for ever, so that space only comes back through compaction. */
  async prepare(): Promise<void> {
    const { client } = this;
    await client.createBucket("B");
    await client.publish(1, () => "B.old");
    await client.publish(KEYS, (i) => keyOf(i));
    await client.createStream("Q", { retention: "workqueue" });
    await client.publish(1, () => "Q.unclaimed");
    await client.createConsumer("Q", "worker", { filter_subject: "Q.job.*" });
  }

  /** Runs until {@link stop}, and then checks what the streams hold. `rate`: puts per second, and a quarter as many jobs. */
  async run(rate: number): Promise<void> {
    const burst = Math.ceil(rate * TICK / 1_000);
    await Promise.all([
      this.#every(TICK, () => this.#put(burst)),
      this.#every(TICK, () => this.#work(Math.ceil(burst / 4))),
      ...Array.from({ length: VISITORS }, () => this.#every(2 * TICK, () => this.#visit())),
    ]);
    await sleep(3 * INACTIVE_THRESHOLD / 1e6);
    const [bucket, queue] = [await this.client.state("B"), await this.client.state("Q")];
    const found = [bucket.messages, bucket.last_seq, bucket.consumer_count, queue.messages, queue.last_seq];
    const expected = [KEYS + 1, KEYS + 1 + this.puts, 0, 1, 1 + this.jobs];
    if (found.join() !== expected.join()) {
      throw new Error(`keys, revision, watchers, queued jobs and last job are ${found} instead of ${expected}`);
    }
  }

  stop(): void {
    this.#isRunning = false;
  }

  async #every(interval: number, work: () => Promise<void>): Promise<void> {
    while (this.#isRunning) await Promise.all([work(), sleep(interval)]);
  }

  async #put(count: number): Promise<void> {
    await this.client.publish(count, (i) => keyOf((this.puts + i) % KEYS), { payload: VALUE });
    this.puts += count;
  }

  /** Every job has a new subject. */
  async #work(count: number): Promise<void> {
    await this.client.publish(count, (i) => `Q.job.${this.jobs + i}`, { payload: VALUE });
    await this.client.pull("Q", "worker", count, (message) => message.respond());
    this.jobs += count;
  }

  /** A client connects to the next node, reads and watches some keys, and leaves without deleting its consumer. */
  async #visit(): Promise<void> {
    const { nodes } = this.servers;
    const group = `B.${this.visitors % (KEYS / 10)}.*`;
    const visitor = await Client.connect(nodes[this.visitors++ % nodes.length]!.port, nodes.length);
    try {
      await visitor.getBatch("B", { multi_last: [group] }, 10);
      await visitor.watch("B", { filter_subject: group, inactive_threshold: INACTIVE_THRESHOLD }, () => {});
      await sleep(TICK);
    } finally {
      await visitor.connection.close();
    }
  }
}

function keyOf(i: number): string {
  return `B.${Math.floor(i / 10)}.${i % 10}`;
}
