/** The differences from nats-server that the test tolerates. Any other difference fails it. */
import { DELIBERATE_DIFFERENCES } from "./deliberate_differences.ts";
import { ORACLE_FAULTS } from "./oracle_faults.ts";
import type { Sighting } from "./sighting.ts";

export interface KnownDifference {
  readonly name: string;
  /** The servers' states differ from here on, so the rest of the history cannot be compared. */
  readonly diverges?: true;
  readonly matches: (sighting: Sighting) => boolean;
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  ...ORACLE_FAULTS,
  ...DELIBERATE_DIFFERENCES,
];
