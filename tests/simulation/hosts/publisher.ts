/** Publishes messages one after another without retries, and waits for each ack as long as client libraries do. */
import type { Millis } from "../../../src/protocol/units.ts";
import type { ClientBus, SimulatedClient } from "../servers/simulated_client.ts";
import type { HostSimulation } from "./host_simulation.ts";
import type { SimulatedHost } from "./simulated_host.ts";

/** As in the client libraries. */
const TIMEOUT: Millis = 30_000;

export class Publisher {
  /** The number of publishes in flight. */
  waiting = 0;
  acknowledged = 0;
  /** The highest ack latency so far. */
  longest: Millis = 0;
  readonly #sim: HostSimulation;
  readonly #client: SimulatedClient<ClientBus>;
  readonly #pause: Millis;

  constructor(sim: HostSimulation, readonly host: SimulatedHost, readonly channel: string) {
    this.#sim = sim;
    this.#client = sim.client(`pub-${channel}`, host);
    this.#pause = sim.random.pick([10, 20, 40]);
    this.#work().catch((error) => sim.failed(error));
  }

  get lack(): string {
    return `${this.waiting} publishes to ${this.channel} wait`;
  }

  async #work(): Promise<void> {
    const { clock } = this.#sim;
    await this.#client.connect();
    for (let n = 1; this.#sim.injectsFaults; n++) {
      void this.#publish(`${this.channel} ${n}`);
      await new Promise<void>((resolve) => void clock.wakeAt(clock.now() + this.#pause, resolve));
    }
  }

  async #publish(payload: string): Promise<void> {
    const { clock } = this.#sim;
    const began = clock.now();
    this.waiting++;
    const result = await this.#client.publish(this.channel, payload, this.#client.newGuid(), TIMEOUT);
    this.waiting--;
    this.longest = Math.max(this.longest, clock.now() - began);
    if (result === "acked") this.acknowledged++;
    else this.#sim.note(`${payload}: ${result}`);
  }
}
