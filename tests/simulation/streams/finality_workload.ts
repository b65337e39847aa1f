/** Clients that send each request once and act on its reply: KV locks, a full queue, a shared inbox, competing creates. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, type Headers, idOf, jsonOf, payload, randomSize, type Reply } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const EXPECTED = "Nats-Expected-Last-Subject-Sequence";
const KEY = "$KV.locks.leader.東";
const SHARED = "shared.ü";
const CREATES_MAX = 15;

export class FinalityWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admin: Client;
  /** By message id: the reply to its only publish, however late that reply came. */
  readonly #replies = new Map<string, Reply>();
  /** By id: the revision that a lock request expected. */
  readonly #expectations = new Map<string, Sequence>();
  /** The highest revision of the lock that any client has seen. */
  #revision: Sequence = 0;
  /** By id: the sequence under which the worker received a job. */
  readonly #consumed = new Map<string, Sequence>();
  /** The sequences that were acknowledged on the shared inbox. */
  readonly #sharedAcks = new Set<Sequence>();
  readonly #clients: Promise<void>[] = [];
  #isOver = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#admin = new Client(environment, "final-admin");
  }

  async start(): Promise<void> {
    const { spawn } = this.#environment;
    const client = (name: string) => new Client(this.#environment, name);
    await this.#admin.createStream("KV_locks", { subjects: ["$KV.locks.>"] });
    await this.#admin.createStream("queue", { retention: "workqueue", max_msgs: 3, discard: "new" });
    await this.#admin.createConsumer("queue", "worker", { ack_policy: "explicit", ack_wait: 1e9 });
    await this.#admin.createStream("shared", { subjects: [SHARED] });
    for (const name of ["ka", "kb", "kc"]) this.#clients.push(spawn(() => this.#contend(client(name))));
    this.#clients.push(spawn(() => this.#produce(client("q"))), spawn(() => this.#shareInbox(client("s"))));
    this.#clients.push(spawn(() => this.#raceCreates(client("create1"), client("create2"))));
    spawn(() => this.#work(client("worker")));
  }

  async verify(): Promise<void> {
    await Promise.all(this.#clients);
    const stuck = await converge(this.#environment, async () => {
      const { messages } = (await this.#admin.api("STREAM.INFO.queue")).state;
      return messages === 0 ? undefined : `the queue retains ${messages} messages`;
    });
    if (stuck !== undefined) throw new Violation("no message blocks a consumer", stuck);
    this.#isOver = true;
    const locks = await this.#admin.read("KV_locks");
    const stored = new Map([...this.#consumed, ...locks.map(({ id, sequence }) => [id, sequence] as const)]);
    for (const [id, { seq, error }] of this.#replies) {
      if (stored.get(id) === (error === undefined ? seq : undefined)) continue;
      fail(`${id} got the reply "${error?.description ?? seq}", but is stored as ${stored.get(id) ?? "nothing"}`);
    }
    for (const [i, { id }] of locks.entries()) {
      const [expected, previous] = [this.#expectations.get(id), locks[i - 1]?.sequence ?? 0];
      if (expected !== previous) fail(`${id} expected revision ${expected}, but is stored after ${previous}`);
    }
    const shared = await this.#admin.read("shared");
    if (new Set(shared.map(({ id }) => id)).size < shared.length) fail("a publish on the shared inbox is stored twice");
    const lost = this.#sharedAcks.difference(new Set(shared.map(({ sequence }) => sequence)));
    if (lost.size > 0) fail(`${[...lost]} were acknowledged on the shared inbox, but are not stored`);
  }

  /** Publishes once, and keeps listening for replies until the end. */
  #publishOnce(client: Client, subject: string, id: string, size: number, headers: Headers = {}): void {
    const inbox = client.newInbox();
    client.subscribe(inbox, (message) => {
      if (message.status !== 0) return;
      const [reply, earlier] = [jsonOf(message), this.#replies.get(id)];
      const outcome = ({ seq, error }: Reply) => error?.description ?? seq;
      this.#environment.note(`${id} on ${subject}: ${outcome(reply)}`);
      if (earlier !== undefined && earlier.seq !== reply.seq) {
        fail(`${id} got "${outcome(earlier)}" and "${outcome(reply)}"`);
      }
      this.#replies.set(id, reply);
      if (subject === KEY) this.#revision = Math.max(this.#revision, reply.seq);
    });
    client.send(subject, inbox, payload(id, size), headers);
  }

  /** Takes the lock by compare-and-set. A guess of the next revision is refused now, but could succeed if it were repeated. */
  async #contend(client: Client): Promise<void> {
    for (let n = 1; this.#environment.isFaulty(); n++, await client.pause(200)) {
      const known = this.#revision;
      const revision = (await client.get("KV_locks", { last_by_subj: KEY }))?.sequence ?? 0;
      if (revision < known) throw new Violation("fresh reads", `a get returned revision ${revision} after ${known}`);
      this.#revision = Math.max(this.#revision, revision);
      await client.pause(40);
      const [id, expected] = [`${client.name}${n}`, revision + client.random.below(2)];
      this.#expectations.set(id, expected);
      this.#publishOnce(client, KEY, id, 20, { [EXPECTED]: expected });
    }
  }

  async #produce(client: Client): Promise<void> {
    for (let n = 1; this.#environment.isFaulty(); n++, await client.pause(100)) {
      this.#publishOnce(client, "queue", `q${n}`, randomSize(client.random) >> 2);
    }
  }

  /** Works more slowly than jobs arrive, so that the queue is often full. */
  async #work(client: Client): Promise<void> {
    for (; !this.#isOver; await client.pause(300)) {
      for (const { data, reply } of await client.pull("queue", "worker", { batch: 2 })) {
        const [id, sequence] = [idOf(data), Number(reply.split(".")[5])];
        if ((this.#consumed.get(id) ?? sequence) !== sequence) fail(`${id} was published once, but is stored twice`);
        this.#consumed.set(id, sequence);
        client.send(reply, "", "+ACK");
      }
    }
  }

  async #shareInbox(client: Client): Promise<void> {
    const inbox = client.newInbox();
    client.subscribe(inbox, (message) => {
      if (message.status !== 0 || jsonOf(message).error !== undefined) return;
      const { seq } = jsonOf(message);
      this.#environment.note(`the shared inbox gets ${seq}`);
      if (this.#sharedAcks.has(seq)) fail(`the ack of ${seq} came twice on a shared inbox`);
      this.#sharedAcks.add(seq);
    });
    for (let n = 1; this.#environment.isFaulty(); n++, await client.pause(150)) {
      client.send(SHARED, inbox, payload(`s${n}`));
    }
  }

  /** Two clients create one stream, and then one consumer, with different configurations at the same moment. */
  async #raceCreates(...clients: Client[]): Promise<void> {
    for (let n = 1; n <= CREATES_MAX && this.#environment.isFaulty(); n++, await clients[0]!.pause(1_500)) {
      const name = `raced${n}`;
      await this.#race(
        clients,
        `STREAM.CREATE.${name}`,
        `STREAM.INFO.${name}`,
        (description) => ({ name, description }),
      );
      await this.#race(clients, `CONSUMER.CREATE.shared.${name}`, `CONSUMER.INFO.shared.${name}`, (description) => ({
        ...{ stream_name: "shared", action: "create" },
        config: { durable_name: name, description },
      }));
    }
  }

  async #race(clients: Client[], create: string, info: string, body: (description: string) => object): Promise<void> {
    const replies = await Promise.all(clients.map((client) => client.tryApi(create, body(client.name))));
    const winners = clients.filter((_, i) => replies[i]!.error === undefined).map(({ name }) => name);
    const description = (await this.#admin.tryApi(info)).config?.description;
    if (String(winners) !== description) {
      fail(`${create} succeeded for [${winners}], and is configured by ${description}`);
    }
  }
}

function fail(problem: string): never {
  throw new Violation("every reply is final", problem);
}
