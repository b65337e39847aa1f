/** Atomic batches, fast batches, counters that are summed over sources, and a source with the user's own consumer. */
import { type InvariantName, Violation } from "../simulation.ts";
import { Client, type Headers, jsonOf, payload, randomSize, type Reply, type StoredMessage } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

/** A channel-backed stream and an indexed one, by the subject that is published to. */
const BATCH_STREAMS = { ledger: "ledger", orders: "orders.新" };
const REGIONS = ["east", "west"];
const NEVER_TRUE = { "Nats-Expected-Last-Subject-Sequence": 2 ** 40 };
const decoder = new TextDecoder();

type BatchReply = Reply & { readonly type?: string; readonly count?: number; readonly val?: string };

interface Batch {
  readonly isAtomic: boolean;
  /** The most messages that may be stored. */
  readonly storable: number;
  readonly replies: BatchReply[];
}

export class BatchWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admin: Client;
  /** By id. Message `n` of a batch has the id `<batch id>-<n>`. */
  readonly #batches = new Map<string, Batch>();
  readonly #jobs: string[] = [];
  readonly #clients: Promise<void>[] = [];
  #total = 0n;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#admin = new Client(environment, "batch-admin");
  }

  async start(): Promise<void> {
    const admin = this.#admin;
    const run = (name: string, task: (client: Client) => Promise<void>) =>
      this.#clients.push(this.#environment.spawn(() => task(new Client(this.#environment, name))));
    const options = { allow_atomic: true, allow_batched: true };
    await admin.createStream("ledger", options);
    await admin.createStream("orders", { subjects: ["orders.*"], ...options });
    const counter = { allow_msg_counter: true, max_msgs_per_subject: 1 };
    for (const region of REGIONS) await admin.createStream(region, counter);
    const sources = REGIONS.map((name) => ({ name, subject_transforms: [{ src: name, dest: "total" }] }));
    await admin.createStream("total", { ...counter, sources });
    await admin.createStream("jobs", { retention: "workqueue" });
    await admin.createConsumer("jobs", "copy", { ack_policy: "flow_control", deliver_subject: "to.archive" });
    const consumer = { name: "copy", deliver_subject: "to.archive" };
    await admin.createStream("archive", { sources: [{ name: "jobs", consumer }] });
    for (const name of ["a", "b"]) run(name, (client) => this.#repeat(client, (id) => this.#sendAtomic(client, id)));
    run("f", (client) => this.#repeat(client, (id) => this.#sendFast(client, id)));
    for (const region of REGIONS) run(region, (client) => this.#count(client, region));
    run("j", (client) =>
      this.#repeat(client, async (id) => {
        if ((await client.publish("jobs", id)).error === undefined) this.#jobs.push(id);
      }));
  }

  async verify(): Promise<void> {
    await Promise.all(this.#clients);
    await this.#converge("counters are exact", async () => {
      const { data } = await this.#admin.insist("$JS.API.DIRECT.GET.total.total");
      const found = decoder.decode(data);
      return found === `{"val":"${this.#total}"}` ? undefined : `the sum is ${found}, not ${this.#total}`;
    });
    await this.#converge("copies are complete", async () => {
      const { messages } = (await this.#admin.api("STREAM.INFO.jobs")).state;
      return messages === 0 ? undefined : `the origin retains ${messages} messages`;
    });
    const archived = (await this.#admin.read("archive")).map(({ id }) => id);
    if (String(archived) !== String(this.#jobs)) throw new Violation("copies are complete", `the copy has ${archived}`);
    const stored: StoredMessage[] = [];
    for (const stream of Object.keys(BATCH_STREAMS)) stored.push(...await this.#admin.read(stream));
    const byBatch = Map.groupBy(stored, ({ id }) => id.split("-")[0]);
    for (const [id, batch] of this.#batches) {
      const problem = batchProblem(id, batch, byBatch.get(id) ?? []);
      if (problem !== undefined) throw new Violation("batches are whole", `batch ${id}: ${problem}`);
    }
  }

  async #converge(invariant: InvariantName, problem: () => Promise<string | undefined>): Promise<void> {
    const found = await converge(this.#environment, problem);
    if (found !== undefined) throw new Violation(invariant, found);
  }

  async #repeat(client: Client, send: (id: string) => Promise<void>): Promise<void> {
    for (let n = 1; this.#environment.isFaulty(); n++, await client.pause(300)) await send(`${client.name}${n}`);
  }

  /** Collects the replies to a batch until the end, however late they come. */
  #listen(client: Client, id: string, inbox: string, batch: Omit<Batch, "replies">): void {
    const replies: BatchReply[] = [];
    this.#batches.set(id, { ...batch, replies });
    client.subscribe(inbox, (message) => {
      if (message.status !== 0 || message.data.length === 0) return;
      this.#environment.note(`batch ${id}: ${decoder.decode(message.data)}`);
      replies.push(jsonOf(message));
    });
  }

  async #sendAtomic(client: Client, id: string): Promise<void> {
    const { random } = client;
    const [subject, count] = [random.pick(Object.values(BATCH_STREAMS)), random.between(1, 8)];
    const end = random.pick(["1", "1", "1", "eob", "eob", undefined]);
    const refused = random.chance(0.15) ? random.between(1, count) : 0;
    const inbox = client.newInbox();
    this.#listen(client, id, inbox, { isAtomic: true, storable: end === undefined || refused > 0 ? 0 : count });
    const last = end === "eob" ? count + 1 : count;
    for (let n = 1; n <= last; n++) {
      const commit = n === last && end !== undefined ? { "Nats-Batch-Commit": end } : {};
      const headers = { "Nats-Batch-Id": id, "Nats-Batch-Sequence": n, ...commit, ...(n === refused && NEVER_TRUE) };
      const reply = n === 1 || n === last ? `${inbox}${n === last ? "" : ".first"}` : "";
      client.send(subject, reply, payload(`${id}-${n}`, randomSize(random) >> 1), headers);
      if (random.chance(0.3)) await client.pause(150);
    }
  }

  async #sendFast(client: Client, id: string): Promise<void> {
    const { random } = client;
    const [subject, count] = [random.pick(Object.values(BATCH_STREAMS)), random.between(2, 15)];
    const refused = random.chance(0.3) ? random.between(1, count) : count + 1;
    const refusal = random.pick<Headers>([NEVER_TRUE, { "Nats-Expected-Stream": "other" }]);
    this.#listen(client, id, `fast.${id}.>`, { isAtomic: false, storable: refused - 1 });
    for (let n = 1; n <= count; n++) {
      const reply = `fast.${id}.2.fail.${n}.${n === 1 ? 0 : n === count ? 2 : 1}.$FI`;
      client.send(subject, reply, payload(`${id}-${n}`), n === refused ? refusal : {});
      if (random.chance(0.3)) await client.pause(150);
    }
  }

  /** Is the only writer of its counter, so it knows every value. */
  async #count(client: Client, subject: string): Promise<void> {
    let value = 0n;
    await this.#repeat(client, async (id) => {
      const increment = BigInt(client.random.between(-5, 9)) << BigInt(client.random.pick([0, 80]));
      const headers = { "Nats-Incr": String(increment), "Nats-Msg-Id": id };
      const { error, val }: BatchReply = jsonOf(await client.insist(subject, "", headers));
      this.#environment.note(`${id}: ${error?.description ?? val}`);
      if (error !== undefined && error.err_code !== 10077) throw new Violation("counters are exact", error.description);
      if (error !== undefined) return;
      value += increment;
      this.#total += increment;
      if ((val ?? String(value)) !== String(value)) throw new Violation("counters are exact", `${val} is not ${value}`);
    });
  }
}

function batchProblem(id: string, batch: Batch, stored: readonly StoredMessage[]): string | undefined {
  const { isAtomic, storable, replies } = batch;
  const shown = `[${stored.map(({ id, sequence }) => `${id} as ${sequence}`)}] is stored`;
  if (stored.length > storable || stored.some((message, i) => message.id !== `${id}-${i + 1}`)) return shown;
  if (isAtomic && stored.length > 0) {
    if (stored.length < storable || stored.at(-1)!.sequence - stored[0]!.sequence !== storable - 1) return shown;
  }
  const isTrue = ({ type, error, seq, count }: BatchReply) => {
    if (type !== undefined) return type !== "ack" || seq <= stored.length;
    if (error !== undefined) return !isAtomic || stored.length === 0;
    return count === stored.length && seq === (stored.at(-1)?.sequence ?? 0);
  };
  const wrong = replies.find((reply) => !isTrue(reply));
  return wrong && `the reply was ${JSON.stringify(wrong)}, but ${shown}`;
}
