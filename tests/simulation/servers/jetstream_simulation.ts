/**
 * Three servers under JetStream clients: publishers that retry under message ids, workers that share a consumer with a
 * STAN client, a push subscriber, and writers of a KV bucket. Acks are confirmed, while leaders are killed, lose power and
 * are partitioned.
 */
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { randomSurvival } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { type Simulation, type SimulationResult, Violation } from "../simulation.ts";
import { BUCKET, bucketConfig, BucketKeeper } from "./bucket_keeper.ts";
import { Harness, stored } from "./harness.ts";
import { JetStreamClient, type Taken } from "./jetstream_client.ts";
import { Forgotten, SimulatedClient } from "./simulated_client.ts";
import type { SimulatedNode } from "./simulated_node.ts";

const STREAM = "orders";
/** A stream that sources the first one. */
const COPY = "copy";
const CONSUMER = "workers";
const PUSHED = "pushed";
const CONSUMERS = { [CONSUMER]: {}, [PUSHED]: { deliver_subject: "pushed.here" } };
/** The STAN client reconnects after this long without a message. */
const STAN_TIMEOUT: Millis = 2_000;
const FAULTS = 5;
const HEALING: Millis = 60_000;
const POLL_INTERVAL: Millis = 10;
/** A delivery that was sent before its ack was confirmed may arrive this much later. */
const LATENCY_MAX: Millis = 3;

class JetStreamSimulation {
  readonly trace: string[] = [];
  events = 0;
  digest = 0;
  readonly #random: SeededRandom;
  readonly #harness: Harness;
  /** By text: the sequence in the publish ack. */
  readonly #published = new Map<string, Sequence>();
  /** By consumer: when the ack of a message was confirmed. */
  readonly #confirmed = new Map(Object.keys(CONSUMERS).map((name) => [name, new Map<Sequence, Millis>()]));
  /** The messages that the STAN client has acknowledged. */
  readonly #worked = new Set<Sequence>();
  readonly #keepers: BucketKeeper[] = [];
  #failure: unknown;
  #isFaulty = true;
  #publishing = 0;
  #ended = false;

  constructor(harness: Harness, seed: number) {
    this.#harness = harness;
    this.#random = new SeededRandom(seed);
    const ways = this.#random.fork();
    harness.net.delay = () => ways.between(1, 10 * LATENCY_MAX) / 10;
  }

  async run(): Promise<void> {
    let isReady = false;
    const manager = this.#client("manager");
    this.#spawn(async () => {
      await manager.api(`STREAM.CREATE.${STREAM}`, { name: STREAM, num_replicas: 3 });
      await manager.api(`STREAM.CREATE.${COPY}`, { name: COPY, num_replicas: 3, sources: [{ name: STREAM }] });
      for (const [name, more] of Object.entries(CONSUMERS)) {
        const config = { durable_name: name, ack_policy: "explicit", ack_wait: 1_000_000_000, ...more };
        await manager.api(`CONSUMER.DURABLE.CREATE.${STREAM}.${name}`, { stream_name: STREAM, config });
      }
      await manager.api(`STREAM.CREATE.${BUCKET}`, bucketConfig);
      isReady = true;
    });
    await this.#until(() => isReady, "stream and consumer");
    for (const name of ["pub0", "pub1"]) this.#spawn(() => this.#publish(this.#client(name)));
    for (const name of ["keeper0", "keeper1"]) this.#spawn(() => this.#keep(this.#client(name)));
    for (const name of ["worker0", "worker1"]) this.#spawn(() => this.#work(this.#client(name)));
    this.#spawn(() => this.#workAsStanClient());
    this.#listen(this.#client("listener"));
    for (let i = 0; i < FAULTS; i++) {
      await this.#pass(this.#random.between(100, 1_500));
      await this.#injectFault();
      this.#check();
    }
    this.#note("everything heals");
    this.#isFaulty = false;
    await this.#until(() => this.#publishing === 0, "the last acknowledgement");
    await this.#compareBuckets();
    const messages = await this.#converged(STREAM);
    this.#compare(messages);
    await this.#copied(messages);
    const isDone = () => this.#done(CONSUMER).union(this.#worked).size === messages.length;
    await this.#until(isDone, "an ack of every message");
    await this.#until(() => this.#done(PUSHED).size === messages.length, "an ack of every message that was pushed");
    this.#ended = true;
    this.#note(`${messages.length} messages`);
  }

  #done(consumer: string): Set<Sequence> {
    return new Set(this.#confirmed.get(consumer)!.keys());
  }

  #client(name: string): JetStreamClient {
    return new JetStreamClient(name, this.#harness.net, this.#harness.clock);
  }

  /** Runs a client in the background; its failure ends the simulation. */
  #spawn(life: () => Promise<void>): void {
    life().catch((error: unknown) => this.#failure ??= error);
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #until(condition: () => boolean, what: string): Promise<void> {
    const { clock } = this.#harness;
    const end = clock.now() + HEALING;
    while (!condition()) {
      this.#check();
      if (clock.now() > end) throw new Violation("recovery", `${what} did not come within ${HEALING} ms`);
      await this.#pass(POLL_INTERVAL);
    }
    this.#check();
  }

  #pass(time: Millis): Promise<void> {
    const { clock } = this.#harness;
    return new Promise((resolve) => void clock.wakeAt(clock.now() + time, resolve));
  }

  /** The node that serves clients, once there is one. */
  async #leader(): Promise<SimulatedNode> {
    const serving = () => [...this.#harness.nodes.values()].find((node) => node.serving);
    await this.#until(() => serving() !== undefined, "a leader");
    return serving()!;
  }

  /** Returns a channel's messages once all nodes hold the same. */
  async #converged(channel: string): Promise<string[]> {
    const all = () => [...this.#harness.nodes.values()].map((node) => stored(node, channel));
    await this.#until(() => new Set(all().map((each) => each.join("\n"))).size === 1, "agreement of all nodes");
    return all()[0]!;
  }

  /** The copy has every message once, and in order. */
  async #copied(messages: readonly string[]): Promise<void> {
    const textOf = (message: string) => /Nats-Msg-Id: ([^\r]*)/.exec(message)![1];
    const place = `$JS.${COPY}`;
    const isThere = () =>
      [...this.#harness.nodes.values()].some((node) => stored(node, place).length >= messages.length);
    await this.#until(isThere, "the last copy");
    const copies = (await this.#converged(place)).map(textOf);
    if (String(copies) === String(messages.map(textOf))) return;
    throw new Violation("stored once", `of ${messages.length} messages the copy has ${copies.length}: ${copies}`);
  }

  #note(text: string): void {
    this.events++;
    const line = `${this.#harness.clock.now().toFixed(1).padStart(8)}  ${text}`;
    for (let i = 0; i < line.length; i++) this.digest = Math.imul(this.digest ^ line.charCodeAt(i), 0x01000193) >>> 0;
    this.trace.push(line);
  }

  async #publish(client: JetStreamClient): Promise<void> {
    const random = this.#random.fork();
    this.#publishing++;
    for (let n = 1; this.#isFaulty; n++) {
      const text = `${client.name} ${n}`;
      const sequence = await client.publish(STREAM, text, text);
      this.#note(`${text} is ${sequence}`);
      this.#published.set(text, sequence);
      await client.pause(random.between(1, 120));
    }
    this.#publishing--;
  }

  async #keep(client: JetStreamClient): Promise<void> {
    const keeper = new BucketKeeper(client, this.#random.fork());
    const random = this.#random.fork();
    this.#keepers.push(keeper);
    this.#publishing++;
    while (this.#isFaulty) {
      this.#note(await keeper.step());
      await client.pause(random.between(1, 120));
    }
    this.#publishing--;
  }

  /** Every node must hold the keys that the writers expect. */
  async #compareBuckets(): Promise<void> {
    const expected = this.#keepers.flatMap((keeper) => keeper.expected).sort().join("\n");
    for (const node of this.#harness.nodes.values()) {
      await this.#until(() => kept(node).sort().join("\n") === expected, `the right keys of ${node.name}`);
    }
  }

  async #work(client: JetStreamClient): Promise<void> {
    const random = this.#random.fork();
    while (!this.#ended) {
      const options = { stream: STREAM, consumer: CONSUMER, batch: random.between(1, 10), expires: 500 };
      const acks: Promise<void>[] = [];
      await client.pull(options, (message) => {
        this.#received(client.name, CONSUMER, message);
        // Some are forgotten, and come again.
        if (!random.chance(0.05)) acks.push(this.#acknowledge(client, CONSUMER, message));
      });
      await Promise.all(acks);
      await client.pause(random.between(1, 20));
    }
  }

  /** Subscribes to the push consumer. */
  #listen(client: JetStreamClient): void {
    const random = this.#random.fork();
    client.listen(CONSUMERS[PUSHED].deliver_subject, (message) => {
      this.#received(client.name, PUSHED, message);
      if (!random.chance(0.05)) this.#spawn(() => this.#acknowledge(client, PUSHED, message));
    });
  }

  /** A STAN client joins the consumer's group, and reconnects when it receives nothing. */
  async #workAsStanClient(): Promise<void> {
    const { net, clock } = this.#harness;
    const random = this.#random.fork();
    const client = new SimulatedClient("old", net, clock, (text) => this.#note(text));
    const options = { channel: STREAM, durable: CONSUMER, queue: CONSUMER, startPosition: 4 };
    while (!this.#ended) {
      let heardAt = clock.now();
      try {
        await client.connect();
        await client.subscribe({ ...options, maxInFlight: 5, ackWaitInSecs: 1 }, (sequence, text) => {
          heardAt = clock.now();
          this.#received(client.id, CONSUMER, { sequence, text });
          if (random.chance(0.05)) return undefined;
          this.#worked.add(sequence);
          return random.between(0, 20);
        });
        while (!this.#ended && clock.now() < heardAt + STAN_TIMEOUT) await this.#pass(POLL_INTERVAL * 10);
      } catch (error) {
        if (!(error instanceof Forgotten)) throw error;
      }
      await client.close();
    }
  }

  #received(name: string, consumer: string, { sequence, text }: Pick<Taken, "sequence" | "text">): void {
    this.#note(`${name} gets ${sequence}`);
    const known = this.#published.get(text);
    if (known !== undefined && known !== sequence) this.#fail("stored once", `"${text}" is ${known} and ${sequence}`);
    const confirmedAt = this.#confirmed.get(consumer)!.get(sequence) ?? Infinity;
    if (this.#harness.clock.now() <= confirmedAt + LATENCY_MAX) return;
    this.#fail("one holder at a time", `${name} got ${sequence}, whose ack was confirmed at ${confirmedAt}`);
  }

  async #acknowledge(client: JetStreamClient, consumer: string, message: Taken): Promise<void> {
    const { sequence } = message;
    await client.ack(message);
    const confirmed = this.#confirmed.get(consumer)!;
    if (confirmed.has(sequence)) return;
    this.#note(`${sequence} is done with ${consumer}`);
    confirmed.set(sequence, this.#harness.clock.now());
  }

  #fail(...why: ConstructorParameters<typeof Violation>): void {
    this.#failure ??= new Violation(...why);
  }

  /** Kills or partitions the leader, and then heals it. */
  async #injectFault(): Promise<void> {
    const harness = this.#harness;
    const random = this.#random;
    const leader = await this.#leader();
    const how = random.pick(["is killed", "loses power", "is cut off", "is cut off from the others"] as const);
    this.#note(`FAULT: ${leader.name} ${how}`);
    const time = random.between(200, 3_000);
    if (how === "is killed" || how === "loses power") {
      const files = how === "is killed" ? leader.files.afterKill() : leader.files.afterCrash(randomSurvival(random));
      leader.kill();
      await this.#pass(time);
      harness.begin(leader.name, files);
    } else {
      harness.net.reaches = this.#cut(leader, how === "is cut off from the others");
      await this.#pass(time);
      harness.net.heal();
    }
    await this.#leader();
  }

  #cut({ name }: SimulatedNode, seesClients: boolean): (from: string, to: string) => boolean {
    const nodeOf = (bus: string) => this.#harness.names.find((each) => bus.startsWith(`${each}-`));
    return (from, to) => {
      const [a, b] = [nodeOf(from), nodeOf(to)];
      if (a === b || (a !== name && b !== name)) return true;
      return seesClients && (a === undefined || b === undefined);
    };
  }

  /** Every acknowledged message must be stored once, at the acknowledged sequence. */
  #compare(messages: readonly string[]): void {
    for (const [text, sequence] of this.#published) {
      const places = messages.filter((message) => message.includes(`Nats-Msg-Id: ${text}\r`));
      if (places.length === 1 && places[0]!.startsWith(`${sequence} `)) continue;
      throw new Violation("stored once", `"${text}", acknowledged as ${sequence}, is stored ${places.length} times`);
    }
  }
}

/** `<sequence> <subject>` of all messages that a node has in the bucket. */
function kept({ server }: SimulatedNode): string[] {
  const found: string[] = [];
  const index = server?.machine.state.streams.get(BUCKET)?.stream?.index;
  index?.visit(0, (sequence, { name }) => found.push(`${sequence} ${name}`) > 0);
  return found;
}

/** Returns whether the error comes from a process that was already killed. */
function isFromKilledProcess(error: unknown): boolean {
  return error instanceof Error && error.message.includes("its process is gone");
}

async function live(seed: number, trace: boolean): Promise<SimulationResult> {
  const harness = await Harness.start({}, seed, { jetstream: true });
  const sim = new JetStreamSimulation(harness, seed);
  let failure: Error | undefined;
  try {
    await inMacrotask(() => {
      let isOver = false;
      const life = sim.run().finally(() => isOver = true);
      harness.clock.settleNow();
      while (!isOver) harness.clock.step(Infinity);
      return life;
    }, (error) => !isFromKilledProcess(error));
  } catch (error) {
    failure = error instanceof Error ? error : new Error(String(error));
  }
  harness.stop();
  const { events, digest } = sim;
  return { seed, events, digest, failure, trace: trace ? sim.trace : [] };
}

export const jetStreamSimulation: Simulation = { name: "jetstream", run: (seed, { trace }) => live(seed, trace) };
