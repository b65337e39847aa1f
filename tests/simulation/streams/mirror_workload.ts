/** The hub mirrors and sources the edge's streams: one with limits, one with interest retention, and work queues. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, idOf, parseAckSubject, randomSize, type StoredMessage } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const external = { api: "$JS.edge.API" };

const ORIGINS: ReadonlyMap<string, object> = new Map([
  ["feed", {}],
  ["events", { retention: "interest" }],
  ["orders", { retention: "workqueue" }],
  ["outbox", { retention: "workqueue", max_msgs: 40, discard: "new" }],
]);

interface Copy {
  readonly name: string;
  readonly site: "edge" | "hub";
  readonly kind: "mirror" | "source";
  readonly origin: string;
  readonly filter?: string;
  /** The copy is a small work queue with a slow worker, so it is usually full and stalls its origin. */
  readonly isQueue?: true;
}

const COPIES: readonly Copy[] = [
  { name: "feed-mirror", site: "hub", kind: "mirror", origin: "feed" },
  { name: "feed-a", site: "hub", kind: "source", origin: "feed", filter: "feed.a" },
  { name: "feed-local", site: "edge", kind: "source", origin: "feed" },
  { name: "events-mirror", site: "hub", kind: "mirror", origin: "events" },
  { name: "events-local", site: "edge", kind: "source", origin: "events" },
  { name: "outbox-all", site: "hub", kind: "source", origin: "outbox" },
  { name: "orders-queue", site: "hub", kind: "source", origin: "orders", isQueue: true },
];

const QUEUE = { retention: "workqueue", max_msgs: 3, discard: "new" };

type Published = Pick<StoredMessage, "id" | "subject">;

export class MirrorWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admins: Readonly<Record<Copy["site"], Client>>;
  /** By origin and sequence: what was acknowledged to the publisher, unless its deletion was requested. */
  readonly #published = new Map([...ORIGINS.keys()].map((name) => [name, new Map<Sequence, Published>()]));
  /** What the worker has taken from the copy that is a queue, by its sequence there. */
  readonly #consumed = new Map<Sequence, StoredMessage>();
  readonly #publishers: Promise<void>[] = [];

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#admins = { edge: new Client(environment, "edge-admin"), hub: new Client(environment, "hub-admin", "hub") };
  }

  async start(): Promise<void> {
    const { net, note, spawn, sleep } = this.#environment;
    const { edge } = this.#admins;
    net.deliveryTaps.push((from, _to, subject) => subject.includes(".JS_") && note(`${from} sends ${subject}`));
    for (const [name, config] of ORIGINS) await edge.createStream(name, { subjects: [`${name}.>`], ...config });
    for (const { name, site, kind, origin, filter, isQueue } of COPIES) {
      const source = { name: origin, filter_subject: filter, ...(site === "hub" ? { external } : {}) };
      const origins = kind === "mirror" ? { mirror: source } : { sources: [source] };
      await this.#admins[site].createStream(name, { ...origins, ...(isQueue ? QUEUE : {}) });
      if (isQueue !== true) continue;
      await this.#admins[site].createConsumer(name, "worker", { ack_policy: "explicit", ack_wait: 1e9 });
      spawn(() => this.#work(new Client(this.#environment, "worker", site), name));
    }
    // An interest stream retains nothing for a copy that has never connected.
    while ((await edge.api("STREAM.INFO.events")).state.consumer_count < 2) await sleep(20);
    for (const origin of ORIGINS.keys()) {
      this.#publishers.push(spawn(() => this.#publish(new Client(this.#environment, origin), origin)));
    }
  }

  async verify(): Promise<void> {
    await Promise.all(this.#publishers);
    for (const copy of COPIES) {
      const problem = await converge(this.#environment, () => this.#unfinished(copy));
      if (problem !== undefined) this.#environment.note(problem);
      this.#compare(copy, copy.isQueue ? this.#worked() : await this.#admins[copy.site].read(copy.name));
      if (problem !== undefined) throw new Violation("copies are complete", problem);
    }
    await this.#compareTimes();
    for (const origin of ["events", "outbox", "orders"]) {
      const problem = await converge(this.#environment, async () => {
        const { messages } = (await this.#admins.edge.api(`STREAM.INFO.${origin}`)).state;
        return messages === 0 ? undefined : `${origin} retains ${messages} messages that were copied`;
      });
      if (problem !== undefined) throw new Violation("copies are complete", problem);
    }
  }

  async #publish(client: Client, origin: string): Promise<void> {
    const { random } = client;
    const published = this.#published.get(origin)!;
    for (let n = 0, bursts = 0; this.#environment.isFaulty(); await client.pause(300)) {
      const isBurst = bursts < 1 && random.chance(0.03) && ++bursts > 0;
      await Promise.all(Array.from({ length: isBurst ? 25 : 1 }, async () => {
        const [id, subject] = [`${origin[1]}${++n}`, `${origin}.${random.pick(["a", "a", "b", "東", "*"])}`];
        const { seq, error } = await client.publish(
          subject,
          id,
          isBurst ? random.between(10, 200_000) : randomSize(random),
        );
        if (error !== undefined) return;
        published.set(seq, { id, subject });
        if (origin !== "feed" || !random.chance(0.1)) return;
        published.delete(seq);
        await client.tryApi("STREAM.MSG.DELETE.feed", { seq });
      }));
    }
  }

  async #work(client: Client, stream: string): Promise<void> {
    for (;; await client.pause(this.#environment.isFaulty() ? 1_200 : 10)) {
      for (const { subject, headers, data, reply } of await client.pull(stream, "worker", { batch: 3 })) {
        const { sequence } = parseAckSubject(reply);
        this.#consumed.set(sequence, { sequence, subject, headers, id: idOf(data) });
        client.send(reply, "", "+ACK");
      }
    }
  }

  async #compareTimes(): Promise<void> {
    const timeOf = ({ headers }: StoredMessage) => headers.get("Nats-Time-Stamp");
    const mirrored = new Map((await this.#admins.hub.read("feed-mirror")).map((each) => [each.sequence, timeOf(each)]));
    const other = (await this.#admins.edge.read("feed")).find((each) => mirrored.get(each.sequence) !== timeOf(each));
    if (other === undefined) return;
    const problem = `feed has ${other.sequence} at ${timeOf(other)}, and its mirror at ${mirrored.get(other.sequence)}`;
    throw new Violation("copies are complete", problem);
  }

  #worked(): StoredMessage[] {
    return [...this.#consumed.values()].sort((a, b) => a.sequence - b.sequence);
  }

  #expected({ origin, filter }: Copy): [Sequence, Published][] {
    return [...this.#published.get(origin)!].filter(([, { subject }]) => (filter ?? subject) === subject);
  }

  async #unfinished(copy: Copy): Promise<string | undefined> {
    const client = this.#admins[copy.site];
    const last = copy.isQueue ? this.#worked().at(-1) : await client.get(copy.name, { last_by_subj: ">" });
    const { mirror, sources, state } = await client.api(`STREAM.INFO.${copy.name}`);
    const status = mirror ?? sources![0]!;
    const position = last === undefined ? 0 : originSequence(copy, last);
    const unconsumed = copy.isQueue ? state.messages : 0;
    if (status.lag + unconsumed === 0 && this.#expected(copy).every(([sequence]) => sequence <= position)) {
      return undefined;
    }
    return `${copy.name} stays at ${position}: ${JSON.stringify(status)}`;
  }

  #compare(copy: Copy, messages: readonly StoredMessage[]): void {
    const fail = (problem: string): never => {
      throw new Violation("copies are complete", `${copy.name} ${problem}`);
    };
    const sequences = messages.map((message) => originSequence(copy, message));
    const disorder = sequences.findIndex((sequence, i) => sequence <= (sequences[i - 1] ?? 0));
    if (disorder >= 0) fail(`has ${sequences[disorder]} of ${copy.origin} after ${sequences[disorder - 1]}`);
    for (const [sequence, { id, subject }] of this.#expected(copy)) {
      const found = messages[sequences.indexOf(sequence)];
      if (found?.id === id && found.subject === subject) continue;
      fail(
        `has ${found?.id ?? "nothing"} for ${id}, which is ${sequence} of ${copy.origin}; it ends at ${
          sequences.at(-1)
        }`,
      );
    }
  }
}

function originSequence({ kind }: Copy, { sequence, headers }: StoredMessage): Sequence {
  return kind === "mirror" ? sequence : Number(headers.get("Nats-Stream-Source")!.split(" ")[1]);
}
