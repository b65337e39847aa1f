/** Pull and push consumers of one stream, whose clients limit bytes, stall flow control, refuse, cancel and vanish. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, idOf, type Message, NANOS_PER_MILLI, parseAckSubject, randomSize } from "./client.ts";
import { DeliveryHistory } from "./delivery_history.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const STREAM = "log";
const ack_wait = 1_500 * NANOS_PER_MILLI;
const FLOW_CONTROL = { flow_control: true, idle_heartbeat: 500 * NANOS_PER_MILLI };

interface ConsumerOptions {
  readonly ack_policy: "none" | "all" | "explicit";
  readonly deliver_subject?: string;
  readonly filter_subject?: string;
  readonly [option: string]: unknown;
}

export class DispatchWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admin: Client;
  /** One literal subject makes the stream a STAN channel; a wildcard makes it an indexed stream. */
  readonly #subjects: readonly string[];
  readonly #consumers: ReadonlyMap<string, ConsumerOptions>;
  readonly #histories = new Map<string, DeliveryHistory>();
  /** The deliver subjects that have a literal subscriber now. */
  readonly #subscribed = new Set<string>();
  readonly #acknowledged = new Map<Sequence, string>();
  /** Sequences whose removal was requested. */
  readonly #removable = new Set<Sequence>();
  readonly #writers: Promise<void>[] = [];
  #isOver = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#admin = new Client(environment, "log-admin");
    const isIndexed = environment.random.chance(0.6);
    this.#subjects = isIndexed ? ["log.a", "log.a", "log.bö", "log.bö", "log.*"] : ["log"];
    this.#consumers = new Map<string, ConsumerOptions>([
      ["pull-all", { ack_policy: "all", ack_wait }],
      ["pull-none", { ack_policy: "none" }],
      ["pull-explicit", { ack_policy: "explicit", ack_wait, max_ack_pending: 25, filter_subject: this.#subjects[0]! }],
      ["push-none", { ack_policy: "none", deliver_subject: "push.none", ...FLOW_CONTROL }],
      ["push-explicit", { ack_policy: "explicit", ack_wait, deliver_subject: "push.explicit", ...FLOW_CONTROL }],
    ]);
  }

  async start(): Promise<void> {
    const { net, spawn } = this.#environment;
    net.deliveryTaps.push((from, to, ackSubject) => this.#observe(from, to, ackSubject));
    await this.#admin.createStream(STREAM, { subjects: [this.#subjects.length > 1 ? "log.>" : "log"] });
    this.#admin.subscribe("push.>", () => {});
    for (const [name, options] of this.#consumers) {
      const history = new DeliveryHistory(name, options.ack_policy !== "none");
      this.#histories.set(name, history);
      await this.#admin.createConsumer(STREAM, name, options);
      const { deliver_subject: subject } = options;
      if (subject !== undefined) spawn(() => this.#listen(new Client(this.#environment, name), history, subject));
      else for (const n of [1, 2]) spawn(() => this.#pull(new Client(this.#environment, `${name}${n}`), history));
    }
    this.#writers.push(spawn(() => this.#publish(new Client(this.#environment, "l"))), spawn(() => this.#remove()));
    spawn(() => this.#audit());
  }

  async verify(): Promise<void> {
    await Promise.all(this.#writers);
    const stuck = await converge(this.#environment, async () => {
      for (const name of this.#consumers.keys()) {
        const { num_pending: unsent, num_ack_pending: pending } = await this.#info(name);
        if (unsent + pending > 0) return `${name} stays at ${unsent} undelivered and ${pending} ack-pending messages`;
      }
    });
    if (stuck !== undefined) throw new Violation("no message blocks a consumer", stuck);
    this.#isOver = true;
    const messages = await this.#admin.read(STREAM);
    const ids = new Map(messages.map(({ sequence, id }) => [sequence, id]));
    for (const [sequence, id] of this.#acknowledged) {
      if (ids.get(sequence) === id || (!ids.has(sequence) && this.#removable.has(sequence))) continue;
      throw new Violation("stored once", `${id} was acknowledged as ${sequence}, which is ${ids.get(sequence)}`);
    }
    if (new Set(ids.values()).size < ids.size) throw new Violation("stored once", `${STREAM} has a message twice`);
    for (const [name, { filter_subject: filter }] of this.#consumers) {
      const retained = messages.filter(({ subject }) => (filter ?? subject) === subject);
      this.#histories.get(name)!.verify(retained.map(({ sequence }) => sequence));
    }
  }

  #observe(from: string, to: string, ackSubject: string): void {
    const { note, fail, termOf } = this.#environment;
    const { stream, consumer, ...delivery } = parseAckSubject(ackSubject);
    if (stream !== STREAM) return;
    note(`${from} sends ${delivery.sequence} for ${consumer} as #${delivery.number}, try ${delivery.deliveries}`);
    if (to.startsWith("push.") && !this.#subscribed.has(to)) {
      fail(new Violation("push needs a subscriber", `${consumer} sent ${delivery.sequence} to a wildcard subscriber`));
    }
    try {
      this.#histories.get(consumer)!.record({ ...delivery, term: termOf(from) });
    } catch (error) {
      fail(error);
    }
  }

  async #publish(client: Client): Promise<void> {
    const { random } = client;
    for (let n = 0, bursts = 0; this.#environment.isFaulty(); await client.pause(200)) {
      // A burst is larger than the first flow control window.
      const isBurst = bursts < 2 && random.chance(0.03) && ++bursts > 0;
      await Promise.all(Array.from({ length: isBurst ? 30 : 1 }, async () => {
        const id = `l${++n}`;
        const size = isBurst ? random.between(10, 200_000) : randomSize(random);
        const { seq, error } = await client.publish(random.pick(this.#subjects), id, size);
        if (error === undefined) this.#acknowledged.set(seq, id);
      }));
    }
  }

  /** Deletes recent messages and purges old ones. */
  async #remove(): Promise<void> {
    const client = this.#admin;
    for (; this.#environment.isFaulty(); await client.pause(1_500)) {
      const last = Math.max(0, ...this.#acknowledged.keys());
      if (last < 10) continue;
      const isPurge = client.random.chance(0.15);
      const seq = isPurge ? client.random.between(2, last >> 1) : last - client.random.below(10);
      for (let each = isPurge ? 1 : seq; each < (isPurge ? seq : seq + 1); each++) this.#removable.add(each);
      this.#environment.note(`${STREAM}: ${isPurge ? "purge below" : "delete"} ${seq}`);
      await client.tryApi(`STREAM.${isPurge ? "PURGE" : "MSG.DELETE"}.${STREAM}`, { seq });
    }
  }

  async #pull(client: Client, history: DeliveryHistory): Promise<void> {
    const { random } = client;
    for (; !this.#isOver; await client.pause(this.#environment.isFaulty() ? 400 : 30)) {
      const isFaulty = this.#environment.isFaulty();
      const maxBytes = isFaulty ? random.pick([0, 300, 30_000, 300_000, 1_100_000]) : 0;
      const request = { batch: random.between(1, 30), max_bytes: maxBytes };
      const cancels = isFaulty && random.chance(0.2);
      const messages = await client.pull(STREAM, history.name, request, cancels ? random.between(0, 50) : 400);
      const replied = history.name === "pull-all" ? messages.slice(-1) : messages;
      await Promise.all(replied.map((message) => this.#acknowledge(client, history, message)));
    }
  }

  async #listen(client: Client, history: DeliveryHistory, subject: string): Promise<void> {
    const { spawn, isFaulty } = this.#environment;
    while (!this.#isOver) {
      this.#subscribed.add(subject);
      const subscription = client.subscribe(subject, (message) => {
        if (message.status === 0) {
          idOf(message.data);
          return void spawn(() => this.#acknowledge(client, history, message));
        }
        const flowSubject = message.reply || message.headers.get("Nats-Consumer-Stalled");
        if (flowSubject !== undefined) {
          void client.pause(isFaulty() ? 1_000 : 1).then(() => client.send(flowSubject, ""));
        }
      });
      do await client.pause(3_000); while (!isFaulty() && !this.#isOver);
      subscription.unsubscribe();
      this.#subscribed.delete(subject);
      await client.pause(2_000);
    }
  }

  async #acknowledge(client: Client, history: DeliveryHistory, { reply }: Message): Promise<void> {
    if (!history.hasAcks) return;
    if (this.#environment.isFaulty() && client.random.chance(0.1)) {
      if (client.random.chance(0.5)) client.send(reply, "", "-NAK");
      return;
    }
    if (await client.request(reply, "+ACK") === undefined) return;
    const { sequence } = parseAckSubject(reply);
    this.#environment.note(`${history.name}: the ack of ${sequence} is confirmed`);
    history.confirmed.add(sequence);
  }

  async #audit(): Promise<void> {
    for (const client = this.#admin; !this.#isOver; await client.pause(300)) {
      const history = client.random.pick([...this.#histories.values()]);
      const confirmed = history.confirmed.size;
      const info = await this.#info(history.name);
      history.recordInfo(info.num_ack_pending, info.ack_floor.stream_seq, confirmed);
    }
  }

  #info(consumer: string) {
    return this.#admin.api(`CONSUMER.INFO.${STREAM}.${consumer}`);
  }
}
