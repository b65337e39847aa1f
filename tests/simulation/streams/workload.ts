/** What a workload gets from the simulation, and what it provides. */
import type { Millis } from "../../../src/protocol/units.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import type { SiteNet } from "./site_net.ts";

export interface Environment {
  readonly clock: VirtualClock;
  readonly net: SiteNet;
  readonly random: SeededRandom;
  /** True until the last fault has healed. Clients misbehave and publish only while it is. */
  readonly isFaulty: () => boolean;
  /** Identifies one uninterrupted leadership of the server that owns a bus. */
  readonly termOf: (bus: string) => string;
  readonly note: (text: string) => void;
  /** Ends the simulation with the first failure. */
  readonly fail: (error: unknown) => void;
  /** Runs a client in the background; its failure ends the simulation. */
  readonly spawn: (task: () => Promise<void>) => Promise<void>;
  readonly sleep: (time: Millis) => Promise<void>;
}

/** A group of clients with streams of their own, and the invariants that they check. */
export interface Workload {
  /** Creates the streams and starts the clients. No fault happens before it resolves. */
  start(): Promise<void>;
  /** Called before some faults of the edge site. The returned function is called once the site serves again. */
  beforeFault?(): Promise<() => Promise<void>>;
  /** Called after the last fault has healed. Throws a Violation unless everything converges. */
  verify(): Promise<void>;
}

const CONVERGENCE: Millis = 60_000;

/** Polls until `problem` returns `undefined`, and returns its last result if that takes too long. */
export async function converge(
  { clock, sleep }: Environment,
  problem: () => Promise<string | undefined>,
): Promise<string | undefined> {
  for (const deadline = clock.now() + CONVERGENCE;; await sleep(250)) {
    const found = await problem();
    if (found === undefined || clock.now() > deadline) return found;
  }
}
