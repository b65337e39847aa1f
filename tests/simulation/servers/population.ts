/**
 * The clients of the servers simulation: various publishers, and subscribers of every kind that connect and disconnect.
 */
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import { Violation } from "../simulation.ts";
import { POISON } from "./dead_letters.ts";
import { IDLE } from "./idle_channel.ts";
import type { ServerSimulation } from "./server_simulation.ts";
import { Forgotten, type HeldSubscription, SimulatedClient, type Subscribing } from "./simulated_client.ts";

export const CHANNELS = ["foo", "bär"] as const;
/** The minimum that a client may request, in seconds. */
const ACK_WAIT = 1;

/** This long after healing, no server has cause to evict a client. */
const SETTLED: Millis = 1_500;

/** The messages received by subscribers that share a position, by sequence. */
export interface Reception {
  readonly name: string;
  readonly channel: string;
  readonly payloads: Map<Sequence, string>;
  /** The incarnation, for a channel that is recreated repeatedly. */
  life: number;
  /** Whether all of the channel's messages must eventually be received. */
  readonly complete: boolean;
}

/** The behaviour of a publisher. */
interface Habit {
  /** The maximum number of publishes in flight. */
  readonly window: number;
  /** Sends the same message again, under the same guid, until it is acknowledged. */
  readonly retries: boolean;
  readonly timeout: Millis;
  readonly pause: Millis;
}

export class Population {
  readonly receptions: Reception[] = [];
  readonly clients: SimulatedClient[] = [];
  /** The number of publishes in flight. */
  publishing = 0;
  /** The number of subscribers that have reached their final state. */
  #settled = 0;
  #subscribers = 0;
  readonly #sim: ServerSimulation;
  readonly #random: SeededRandom;

  constructor(sim: ServerSimulation) {
    this.#sim = sim;
    this.#random = sim.random.fork();
    const random = this.#random;
    const publishers = random.between(2, 3);
    for (let i = 0; i < publishers; i++) {
      this.#publisher(`pub${i}`, CHANNELS[i % 2]!, {
        window: random.pick([1, 3, 10]),
        retries: i === 0 || random.chance(0.3),
        timeout: random.pick([150, 400, 900]),
        pause: random.pick([10, 25, 60]),
      });
    }
    if (sim.idleAfter > 0) this.#idlers();
    this.#subscriber("dur", { channel: "foo", durable: "d", queue: "" });
    const kinds = random.pick(["plain", "queue", "durable queue", "all"]);
    if (kinds === "plain" || kinds === "all") this.#subscriber("plain", { channel: "bär", durable: "", queue: "" });
    if (kinds === "queue" || kinds === "all") this.#group("bär", "", random.between(1, 3));
    if (kinds === "durable queue" || kinds === "all") this.#group("foo", "dq", 2);
    if (sim.letters === undefined) return;
    this.#publisher("pubp", POISON, { window: 1, retries: false, timeout: 400, pause: 100 });
    this.#subscriber("victim", { channel: POISON, durable: "v", queue: "" });
  }

  /** Starts the clients of the channel that is deleted after inactivity. */
  #idlers(): void {
    const { idle } = this.#sim;
    const random = this.#random;
    this.#publisher("pubi", IDLE, {
      window: random.pick([1, 3]),
      retries: false,
      timeout: 400,
      pause: random.pick([60, 150]),
    });
    const kind = random.pick(["none", "none", "plain", "durable"]);
    idle.isWanted = kind !== "none";
    if (idle.isWanted) this.#subscriber("idler", { channel: IDLE, durable: kind === "durable" ? "d" : "", queue: "" });
  }

  get isSettled(): boolean {
    return this.publishing === 0 && this.#settled === this.#subscribers;
  }

  get lack(): string {
    const receptions = this.receptions.map((each) => `${each.name} on ${each.channel} got ${each.payloads.size}`);
    return [...receptions, `${this.publishing} publishes wait, ${this.#settled} of ${this.#subscribers} settled`]
      .join("; ");
  }

  /** Handles a power loss on all hosts: `left` has the last surviving sequence of each channel. */
  forget(left: ReadonlyMap<string, Sequence>): void {
    for (const { channel, payloads } of this.receptions) {
      const last = left.get(channel);
      if (last === undefined) continue;
      for (const sequence of payloads.keys()) if (sequence > last) payloads.delete(sequence);
    }
  }

  #client(id: string): SimulatedClient {
    const client = new SimulatedClient(id, this.#sim.net, this.#sim.clock, (text) => this.#sim.note(text));
    this.clients.push(client);
    return client;
  }

  #wait(time: Millis): Promise<void> {
    const { clock } = this.#sim;
    return new Promise<void>((resolve) => void clock.wakeAt(clock.now() + time, resolve));
  }

  #publisher(id: string, channel: string, habit: Habit): void {
    const sim = this.#sim;
    const random = this.#random.fork();
    const client = this.#client(id);
    const work = async () => {
      let { losses } = sim;
      await client.connect();
      // Servers may have forgotten who is connected.
      const isForgotten = async () => losses !== sim.losses || await this.#isForgotten(client);
      const comeBack = async () => {
        losses = sim.losses;
        await this.#reconnect(client);
      };
      for (let n = 1; sim.injectsFaults; n++) {
        if (random.chance(0.01)) await this.#comeBack(client, random);
        if (this.publishing < 40) this.#publish(client, channel, `${id} ${n}${paddingOf(random)}`, habit);
        do {
          await this.#wait(random.between(1, 2 * habit.pause));
          const looks = losses !== sim.losses || (sim.evicts && random.chance(0.2));
          if (looks && await isForgotten()) await comeBack();
        } while (this.publishing >= habit.window * 3);
      }
      while (sim.evicts || losses !== sim.losses) {
        await this.#wait(100);
        if (await isForgotten()) await comeBack();
      }
    };
    void work();
  }

  #publish(client: SimulatedClient, channel: string, payload: string, habit: Habit): void {
    const sim = this.#sim;
    const guid = client.newGuid();
    sim.attempted(guid, channel, payload);
    this.publishing++;
    const send = async () => {
      for (;;) {
        const result = await client.publish(channel, payload, guid, habit.timeout);
        if (result !== "acked") sim.note(`${payload.slice(0, 20)}: ${result}`);
        if (result === "acked" || !habit.retries || !sim.retrying) break;
        sim.history.repeated.add(payload);
        if (result === "refused") await this.#wait(50);
      }
      this.publishing--;
    };
    void send();
  }

  /** Returns whether the servers have evicted this client. After healing they have no cause to. */
  async #isForgotten(client: SimulatedClient): Promise<boolean> {
    const sim = this.#sim;
    const { connectedAt } = client;
    if (!sim.evicts || !await client.isForgotten()) return false;
    sim.note(`${client.id} was evicted`);
    const healedAt = sim.healedAt ?? Infinity;
    if (connectedAt > healedAt && sim.clock.now() > healedAt + SETTLED) {
      throw new Violation("recovery", `${client.id} was evicted, though it answers`);
    }
    return true;
  }

  async #reconnect(client: SimulatedClient): Promise<void> {
    client.vanish();
    await client.connect();
  }

  /** Closes or drops the connection, and reconnects with the same id. */
  async #comeBack(client: SimulatedClient, random: SeededRandom): Promise<void> {
    const leaves = random.chance(0.5);
    this.#sim.note(`${client.id} ${leaves ? "closes" : "vanishes"} and comes back`);
    if (leaves) await client.close();
    else client.vanish();
    await this.#wait(random.between(1, 200));
    await client.connect();
  }

  #group(channel: string, durable: string, members: number): void {
    const reception = this.#reception(`group ${durable}:g`, channel);
    for (let i = 0; i < members; i++) {
      this.#subscriber(`${durable === "" ? "q" : "dq"}${i}`, { channel, durable, queue: "g" }, reception);
    }
  }

  #reception(name: string, channel: string): Reception {
    const reception = { name, channel, payloads: new Map(), life: 0, complete: true };
    this.receptions.push(reception);
    return reception;
  }

  #subscriber(
    id: string,
    which: Pick<Subscribing, "channel" | "durable" | "queue">,
    reception = this.#reception(id, which.channel),
  ): void {
    const sim = this.#sim;
    const random = this.#random.fork();
    const client = this.#client(id);
    const wanted = { ...which, maxInFlight: random.pick([1, 3, 20]), ackWaitInSecs: ACK_WAIT, startPosition: 4 };
    const forgets = wanted.durable === "" && wanted.queue === "";
    this.#subscribers++;
    let { losses } = sim;
    const subscribe = async () => {
      if (forgets) reception.payloads.clear();
      const received = (sequence: Sequence, payload: string) => {
        this.#received(reception, sequence, payload);
        if (which.channel === POISON || random.chance(0.02)) return undefined;
        return random.chance(0.5) ? 0 : random.between(1, 30);
      };
      for (;;) {
        losses = sim.losses;
        try {
          const held = await client.subscribe(wanted, received, () => losses !== sim.losses);
          sim.subscribed(held);
          return held;
        } catch (error) {
          if (!(error instanceof Forgotten)) throw error;
          sim.note(`${client.id} is not known any more`);
          await this.#reconnect(client);
        }
      }
    };
    const work = async () => {
      await client.connect();
      let held = await subscribe();
      this.#settled++;
      while (sim.injectsFaults || sim.evicts || losses !== sim.losses) {
        await this.#wait(random.between(50, sim.evicts ? 250 : 800));
        if (losses !== sim.losses || await this.#isForgotten(client)) {
          this.#settled--;
          await this.#reconnect(client);
          held = await subscribe();
          this.#settled++;
        }
        if (!sim.injectsFaults || random.chance(sim.evicts ? 0.7 : 0.4)) continue;
        this.#settled--;
        held = await this.#change(client, held, random, subscribe);
        this.#settled++;
      }
    };
    void work();
  }

  /** A subscriber leaves its subscription or its connection, and then resumes. */
  async #change(
    client: SimulatedClient,
    held: HeldSubscription,
    random: SeededRandom,
    subscribe: () => Promise<HeldSubscription>,
  ): Promise<HeldSubscription> {
    const how = random.pick(["unsub", "subclose", "close", "vanish"] as const);
    // A new subscription would receive every message again, and again leave it unacknowledged.
    if (held.channel === POISON && how === "unsub") return held;
    this.#sim.note(`${client.id}: ${how}`);
    if (how === "close" || how === "vanish") {
      await this.#leave(client, how);
      await this.#wait(random.between(1, 200));
      await client.connect();
    } else await client.end(how, held);
    return await subscribe();
  }

  async #leave(client: SimulatedClient, how: "close" | "vanish"): Promise<void> {
    if (how === "vanish") return client.vanish();
    await client.close();
  }

  #received(reception: Reception, sequence: Sequence, payload: string): void {
    const { name, channel, payloads } = reception;
    if (channel === POISON) return void payloads.set(sequence, payload);
    if (channel === IDLE) return this.#sim.idle.received(name, reception, sequence, payload);
    const stored = this.#sim.history.at(channel, sequence);
    // The delivery was in flight when power failed.
    if (stored?.payload !== payload && this.#sim.history.isLost(channel, sequence, payload)) return;
    // The message may have expired on all nodes between two checks.
    if (stored === undefined && this.#sim.history.hasGaps) return void payloads.set(sequence, payload);
    if (stored?.payload !== payload) {
      throw new Violation(
        "state machine safety",
        `${name} got "${payload.slice(0, 30)}" as ${channel} ${sequence}, which is "${stored?.payload.slice(0, 30)}"`,
      );
    }
    payloads.set(sequence, payload);
  }
}

/** Some messages are large, so that entries are chunked when NATS has a small maximum payload. */
function paddingOf(random: SeededRandom): string {
  return random.chance(0.03) ? ` ${"x".repeat(random.between(3_000, 7_000))}` : "";
}
