/**
 * The released builds, oldest first. The tests of stored data, backups and rolling upgrades read this list. To add a
 * release, record its sample, list it here, and raise the version of the sources.
 */
export interface Release {
  /** The first two releases have no number of their own. */
  readonly version?: string;
  readonly commit: string;
  /** 0 before JetStream. */
  readonly operationsVersion: number;
  /** What `tests/golden/released/<commit>.tar.br` holds. */
  readonly sample: readonly SamplePart[];
}

/**
 * - `channels`: STAN's `one` (standalone) and `a`, `b`, `c` (a cluster). `log folders`: their Raft logs are beside the
 *   stores. `backup`: `one.backup`.
 * - `streams`: `js-killed` and `streams.json`. `clustered streams`: `js-n0` to `js-n2`.
 * - `accounts`: `more-killed`, `more-n0` to `more-n2` and `features.json`.
 * - `mqtt`: `mqtt-killed`, `mqtt-encrypted`, `mqtt-n0` to `mqtt-n2` and `mqtt.backup`.
 * - `copies`: `copies-killed`, `copies-clock` and `copies-n0` to `copies-n2`.
 */
export type SamplePart =
  | "channels"
  | "log folders"
  | "backup"
  | "streams"
  | "clustered streams"
  | "accounts"
  | "mqtt"
  | "copies";

export const RELEASES: readonly Release[] = [
  { commit: "240e0ae", operationsVersion: 0, sample: ["channels", "log folders"] },
  { commit: "e69ad43", operationsVersion: 0, sample: ["channels", "backup"] },
  {
    version: "1.3.0",
    commit: "f103c8db",
    operationsVersion: 1,
    sample: ["channels", "backup", "streams", "clustered streams"],
  },
  { version: "1.4.0", commit: "6be9f022", operationsVersion: 3, sample: ["channels", "backup", "streams", "accounts"] },
  // This build reports 1.4.0.
  { version: "1.5.0", commit: "a88d6f84", operationsVersion: 4, sample: ["channels", "backup", "accounts", "mqtt"] },
  {
    version: "1.6.0",
    commit: "705c2cd9",
    operationsVersion: 5,
    sample: ["channels", "backup", "accounts", "mqtt", "copies"],
  },
  {
    version: "1.7.0",
    commit: "4adfc52b",
    operationsVersion: 6,
    sample: ["channels", "backup", "accounts", "mqtt", "copies"],
  },
];

export function nameOf({ version, commit }: Release): string {
  return `release ${version ?? commit}`;
}

export function releasesWith(part: SamplePart): Release[] {
  return RELEASES.filter(({ sample }) => sample.includes(part));
}
