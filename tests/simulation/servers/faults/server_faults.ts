/** The faults of the servers simulation. Each may happen at any time. */
import { DISK_FAULTS } from "./disk_faults.ts";
import { NETWORK_FAULTS } from "./network_faults.ts";
import { OPERATION_FAULTS } from "./operation_faults.ts";
import { PROCESS_FAULTS } from "./process_faults.ts";
import type { ServerSimulation } from "../server_simulation.ts";
import type { ServerFault } from "./victim.ts";

const FAULTS = { ...NETWORK_FAULTS, ...PROCESS_FAULTS, ...DISK_FAULTS, ...OPERATION_FAULTS };

export type FaultName = keyof typeof FAULTS;

const NAMES = Object.keys(FAULTS) as FaultName[];

export class ServerFaults {
  readonly #sim: ServerSimulation;
  readonly #favourites: readonly FaultName[];
  readonly #chosen: boolean;

  /** Each seed favours different faults, unless `favourites` is given. */
  constructor(sim: ServerSimulation, favourites: readonly FaultName[] | undefined) {
    this.#sim = sim;
    this.#chosen = favourites !== undefined;
    this.#favourites = favourites ?? Array.from({ length: 4 }, () => sim.random.pick(NAMES));
  }

  /** Schedules one fault after another until the fault phase ends. */
  plan(): void {
    const sim = this.#sim;
    const { random } = sim;
    const pause = random.pick([25, 60, 120]);
    const next = () => {
      if (!sim.injectsFaults) return;
      sim.operator.stopExtras();
      if (!sim.operator.fragile) {
        const name = random.chance(this.#chosen ? 0.8 : 0.5) ? random.pick(this.#favourites) : random.pick(NAMES);
        const fault: ServerFault = FAULTS[name];
        if (fault(sim) !== false) sim.note(`FAULT ${name}`);
      }
      sim.later(random.between(1, 2 * pause), next);
    };
    sim.later(random.between(150, 400), next);
  }
}
