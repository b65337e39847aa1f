/** Parallel workers of consumers that order by key. They nak, stall and give up, and dead letters are collected. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, type Message, NANOS_PER_MILLI, parseAckSubject, randomSize } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const STREAM = "jobs";
const KEYS = 6;
/** Workers acknowledge no message of this customer while there are faults. */
const STUCK = "jobs.0.";
/** Workers never acknowledge a message with this last token. */
const POISON = ".bad";

/** What was seen of one consumer. */
class KeyHistory {
  /** The messages for which a worker has sent an ack. */
  readonly acknowledged = new Set<Sequence>();

  constructor(readonly name: string, readonly keyOf: (subject: string) => string, readonly hasDeadLetters: boolean) {}
}

export class KeyOrderWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admin: Client;
  readonly #retention: string;
  readonly #histories: readonly KeyHistory[];
  /** The subjects of the acknowledged publishes. */
  readonly #subjects = new Map<Sequence, string>();
  /** Every delivery, in the order in which servers sent them, with the number of messages that had an ack by then. */
  readonly #deliveries: { history: KeyHistory; sequence: Sequence; acksBefore: number }[] = [];
  #publisher: Promise<void> | undefined;
  #isStuck = true;
  #isOver = false;

  constructor(environment: Environment) {
    const { random } = environment;
    this.#environment = environment;
    this.#admin = new Client(environment, "jobs-admin");
    this.#retention = random.pick(["limits", "interest", "workqueue"]);
    const hasDeadLetters = random.chance(0.5);
    const both = [
      new KeyHistory("subject", (subject) => subject, hasDeadLetters),
      new KeyHistory("2", (subject) => subject.split(".")[1]!, !hasDeadLetters),
    ];
    this.#histories = this.#retention === "workqueue" ? [random.pick(both)] : both;
  }

  async start(): Promise<void> {
    const { net, spawn, note, random } = this.#environment;
    net.deliveryTaps.push((from, _to, ackSubject) => {
      const { stream, consumer, sequence } = parseAckSubject(ackSubject);
      const history = this.#histories.find(({ name }) => name === consumer);
      if (stream !== STREAM || history === undefined) return;
      note(`${from} sends ${sequence} for ${consumer}`);
      this.#deliveries.push({ history, sequence, acksBefore: history.acknowledged.size });
    });
    await this.#admin.createStream(STREAM, { subjects: ["jobs.>"], retention: this.#retention });
    await this.#admin.createStream("dead", { subjects: [random.pick(["dead.jobs", "dead.>"])] });
    for (const history of this.#histories) {
      const { name, hasDeadLetters } = history;
      await this.#admin.createConsumer(STREAM, name, {
        ack_policy: "explicit",
        ack_wait: 1_000 * NANOS_PER_MILLI,
        max_ack_pending: random.pick([8, 1_000]),
        max_deliver: hasDeadLetters ? 3 : -1,
        metadata: { "nss.order_by": name, "nss.dead_letter": hasDeadLetters ? "dead.jobs" : "" },
      });
      for (const n of [1, 2, 3]) spawn(() => this.#work(new Client(this.#environment, `w${name}-${n}`), history));
    }
    this.#publisher = spawn(() => this.#publish(new Client(this.#environment, "jobs-publisher")));
  }

  async verify(): Promise<void> {
    await this.#publisher;
    const blocked = await converge(this.#environment, () => Promise.resolve(this.#undelivered()));
    if (blocked !== undefined) throw new Violation("no message blocks a consumer", blocked);
    this.#isStuck = false;
    const stuck = await converge(this.#environment, async () => {
      for (const { name } of this.#histories) {
        const info = await this.#admin.api(`CONSUMER.INFO.${STREAM}.${name}`);
        if (info.num_pending + info.num_ack_pending > 0) return `${name} has ${info.num_pending} undelivered messages`;
      }
      const { messages } = (await this.#admin.api(`STREAM.INFO.${STREAM}`)).state;
      return this.#retention === "limits" || messages === 0 ? undefined : `${STREAM} keeps ${messages} messages`;
    });
    if (stuck !== undefined) throw new Violation("no message blocks a consumer", stuck);
    this.#isOver = true;
    const letters = await this.#admin.read("dead");
    for (const history of this.#histories) {
      const own = letters.filter(({ headers }) => headers.get("Dead-Letter-Consumer") === history.name);
      const dead = new Set(own.map(({ headers }) => Number(headers.get("Dead-Letter-Sequence"))));
      if (dead.size < own.length) throw new Violation("dead letters", `${history.name} has a dead letter twice`);
      this.#verifyOrder(history, dead);
    }
  }

  /** Names a message that is not delivered although its key is not stuck. */
  #undelivered(): string | undefined {
    for (const history of this.#histories) {
      const sent = new Set(this.#deliveries.filter((each) => each.history === history).map((each) => each.sequence));
      const waiting = [...this.#subjects].find(([sequence, name]) => !name.startsWith(STUCK) && !sent.has(sequence));
      if (waiting !== undefined) return `${history.name} does not deliver ${waiting.join(" on ")}`;
    }
  }

  /** A delivery repeats its key's last one, or is the key's next message after an ack or a dead letter of the last. */
  #verifyOrder(history: KeyHistory, dead: ReadonlySet<Sequence>): void {
    const { name, keyOf, acknowledged } = history;
    const ackOrder = new Map([...acknowledged].map((sequence, i) => [sequence, i]));
    const sequences = [...this.#subjects.keys()].sort((a, b) => a - b);
    const waiting = Map.groupBy(sequences, (sequence) => keyOf(this.#subjects.get(sequence)!));
    const newest = new Map<string, Sequence>();
    for (const { sequence, acksBefore } of this.#deliveries.filter((each) => each.history === history)) {
      const key = keyOf(this.#subjects.get(sequence)!);
      const before = newest.get(key);
      if (sequence === before) continue;
      const next = waiting.get(key)!.shift();
      if (sequence !== next) {
        throw new Violation("order per key", `${name} sent ${sequence} after ${before}, but ${next} is next on ${key}`);
      }
      if (before !== undefined && !dead.has(before) && (ackOrder.get(before) ?? Infinity) >= acksBefore) {
        throw new Violation("order per key", `${name} sent ${sequence} before the ack of ${before}`);
      }
      newest.set(key, sequence);
    }
    const lost = sequences.find((sequence) => !acknowledged.has(sequence) && !dead.has(sequence));
    if (lost !== undefined) throw new Violation("order per key", `${name} has finished without message ${lost}`);
  }

  async #publish(client: Client): Promise<void> {
    const { random } = client;
    for (let n = 0; this.#environment.isFaulty(); await client.pause(250)) {
      await Promise.all(Array.from({ length: random.between(1, 6) }, async () => {
        const subject = `jobs.${random.below(KEYS)}${random.chance(0.05) ? POISON : random.pick([".a", ".東"])}`;
        const { seq, error } = await client.publish(subject, `j${++n}`, Math.min(randomSize(random), 50_000));
        if (error === undefined) this.#subjects.set(seq, subject);
      }));
    }
  }

  async #work(client: Client, history: KeyHistory): Promise<void> {
    for (; !this.#isOver; await client.pause(this.#environment.isFaulty() ? 150 : 10)) {
      const messages = await client.pull(STREAM, history.name, { batch: client.random.between(1, 3) }, 350);
      for (const message of messages) this.#respond(client, history, message);
    }
  }

  /** Acks are not confirmed, so a crash loses some of them. */
  #respond(client: Client, history: KeyHistory, { subject, reply }: Message): void {
    if (this.#isStuck && subject.startsWith(STUCK)) return;
    const isFaulty = this.#environment.isFaulty();
    if (isFaulty && client.random.chance(0.03)) return;
    const fails = (isFaulty && client.random.chance(0.1)) || (history.hasDeadLetters && subject.endsWith(POISON));
    if (!fails) history.acknowledged.add(parseAckSubject(reply).sequence);
    client.send(reply, "", fails ? "-NAK" : "+ACK");
  }
}
