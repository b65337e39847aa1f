/** The hub mirrors and sources the edge's streams: one with limits, one with interest retention, and a work queue. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, randomSize, type StoredMessage } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const external = { api: "$JS.edge.API" };

const ORIGINS: ReadonlyMap<string, object> = new Map([
  ["feed", {}],
  ["events", { retention: "interest" }],
  ["outbox", { retention: "workqueue", max_msgs: 40, discard: "new" }],
]);

interface Copy {
  readonly name: string;
  readonly site: "edge" | "hub";
  readonly kind: "mirror" | "source";
  readonly origin: string;
  readonly filter?: string;
}

const COPIES: readonly Copy[] = [
  { name: "feed-mirror", site: "hub", kind: "mirror", origin: "feed" },
  { name: "feed-a", site: "hub", kind: "source", origin: "feed", filter: "feed.a" },
  { name: "feed-local", site: "edge", kind: "source", origin: "feed" },
  { name: "events-mirror", site: "hub", kind: "mirror", origin: "events" },
  { name: "events-local", site: "edge", kind: "source", origin: "events" },
  { name: "outbox-all", site: "hub", kind: "source", origin: "outbox" },
];

type Published = Pick<StoredMessage, "id" | "subject">;

export class MirrorWorkload implements Workload {
  readonly #environment: Environment;
  readonly #admins: Readonly<Record<Copy["site"], Client>>;
  /** By origin and sequence: what was acknowledged to the publisher, unless its deletion was requested. */
  readonly #published = new Map([...ORIGINS.keys()].map((name) => [name, new Map<Sequence, Published>()]));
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
    for (const { name, site, kind, origin, filter } of COPIES) {
      const source = { name: origin, filter_subject: filter, ...(site === "hub" ? { external } : {}) };
      await this.#admins[site].createStream(name, kind === "mirror" ? { mirror: source } : { sources: [source] });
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
      this.#compare(copy, await this.#admins[copy.site].read(copy.name));
      if (problem !== undefined) throw new Violation("copies are complete", problem);
    }
    for (const origin of ["events", "outbox"]) {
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
        const [id, subject] = [`${origin[0]}${++n}`, `${origin}.${random.pick(["a", "a", "b", "b", "*"])}`];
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

  #expected({ origin, filter }: Copy): [Sequence, Published][] {
    return [...this.#published.get(origin)!].filter(([, { subject }]) => (filter ?? subject) === subject);
  }

  async #unfinished(copy: Copy): Promise<string | undefined> {
    const client = this.#admins[copy.site];
    const last = await client.get(copy.name, { last_by_subj: ">" });
    const { mirror, sources } = await client.api(`STREAM.INFO.${copy.name}`);
    const status = mirror ?? sources![0]!;
    const position = last === undefined ? 0 : originSequence(copy, last);
    if (status.lag === 0 && this.#expected(copy).every(([sequence]) => sequence <= position)) return undefined;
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
