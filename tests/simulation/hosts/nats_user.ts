/** A core NATS client of one host. The NATS server must keep responding whatever the host's disk does. */
import type { Millis } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import type { HostSimulation } from "./host_simulation.ts";
import type { SimulatedHost } from "./simulated_host.ts";

const PAUSE: Millis = 300;
const TIMEOUT: Millis = 200;

export class NatsUser {
  readonly #sim: HostSimulation;
  readonly #host: SimulatedHost;

  constructor(sim: HostSimulation, host: SimulatedHost) {
    this.#sim = sim;
    this.#host = host;
    void this.#work();
  }

  async #work(): Promise<void> {
    const { clock } = this.#sim;
    const connection = this.#host.connect();
    while (this.#sim.injectsFaults) {
      const began = clock.now();
      const cancel = clock.wakeAt(began + TIMEOUT, () => {
        const { name, pausedUntil } = this.#host;
        if (pausedUntil < began) this.#sim.failed(new Violation("NATS goes on", `${name} does not respond`));
      });
      await connection.ping();
      cancel();
      await new Promise<void>((resolve) => void clock.wakeAt(clock.now() + PAUSE, resolve));
    }
  }
}
