/** A durable subscriber that acks everything. It must receive every message, with one first delivery each, in order. */
import type { Sequence } from "../../../src/protocol/units.ts";
import type { ClientBus, SimulatedClient } from "../servers/simulated_client.ts";
import { Violation } from "../simulation.ts";
import type { HostSimulation } from "./host_simulation.ts";
import type { SimulatedHost } from "./simulated_host.ts";

export class Subscriber {
  isSubscribed = false;
  readonly #sim: HostSimulation;
  readonly #client: SimulatedClient<ClientBus>;
  /** By sequence. */
  readonly #payloads = new Map<Sequence, string>();
  /** The sequence at which each payload was first received. */
  readonly #places = new Map<string, Sequence>();
  #newest: Sequence = 0;
  /** The sequences that arrived without the redelivered flag. */
  readonly #unmarked = new Set<Sequence>();

  constructor(sim: HostSimulation, readonly host: SimulatedHost, readonly channel: string) {
    this.#sim = sim;
    this.#client = sim.client(`sub-${channel}`, host);
    this.#work().catch((error) => sim.failed(error));
  }

  get lack(): string {
    return `${this.#payloads.size} messages came from ${this.channel}`;
  }

  async #work(): Promise<void> {
    const wanted = { channel: this.channel, durable: "d", queue: "", maxInFlight: 1024, ackWaitInSecs: 5 };
    await this.#client.connect();
    await this.#client.subscribe({ ...wanted, startPosition: 4 }, (sequence, payload, redelivered) => {
      this.#received(sequence, payload);
      if (!redelivered) this.#cameUnmarked(sequence);
      return 0;
    });
    this.isSubscribed = true;
  }

  #received(sequence: Sequence, payload: string): void {
    const known = this.#places.get(payload);
    if (known !== undefined && known !== sequence) {
      return this.#sim.failed(new Violation("stored once", `"${payload}" came as ${known} and as ${sequence}`));
    }
    if (known !== undefined) return;
    this.#places.set(payload, sequence);
    this.#payloads.set(sequence, payload);
    if (sequence < this.#newest) {
      this.#sim.failed(new Violation("first in order", `${sequence} comes for the first time after ${this.#newest}`));
    }
    this.#newest = sequence;
  }

  /** A first delivery may arrive after the next leader's redelivery, but only one delivery may lack the flag. */
  #cameUnmarked(sequence: Sequence): void {
    if (this.#unmarked.has(sequence)) {
      this.#sim.failed(new Violation("marked as redelivered", `${sequence} came twice as if it had never been sent`));
    }
    this.#unmarked.add(sequence);
  }

  /** Returns whether it has received every message that `leader` stores. */
  hasAll(leader: SimulatedHost): boolean {
    const last = leader.node?.server?.recorder.channels.get(this.channel)?.messages.last ?? 0;
    return this.#payloads.size === last;
  }
}
