/** The code whose tests are measured by mutation. */

export interface Target {
  /** Files or folders. Their unit tests run first. */
  readonly sources: readonly string[];
  /** Further test files or folders, which run if the unit tests pass. The long ones among them are left out. */
  readonly tests: readonly string[];
}

const API = "tests/scenarios/jetstream_api";
const SECURITY = "src/nats/embedded/security";

export const TARGETS: ReadonlyMap<string, Target> = new Map([
  ["raft", {
    sources: ["src/raft"],
    tests: [
      "tests/scenarios/raft",
      "tests/simulation/servers",
      "tests/simulation/hosts",
      "tests/simulation/edge",
      "tests/simulation/read_simulation_test.ts",
    ],
  }],
  ["store", {
    sources: ["src/store/file"],
    tests: [
      "src/store/conformance_test.ts",
      "src/store/model_test.ts",
      "src/server/replica/placeholders_test.ts",
      "src/server/replica/snapshots/sparse_restore_test.ts",
    ],
  }],
  ["streaming", { sources: ["src/streaming"], tests: ["src/server", API] }],
  ["mirror", {
    sources: ["src/server/jetstream/mirror"],
    tests: [
      ...["mirror_gaps", "recreated_origin", "source_consumer", "source_header"].map((name) =>
        `${API}/copies/${name}_test.ts`
      ),
      `${API}/consumers/queue_copies_test.ts`,
      ...["lost_hosts", "repeated_deliveries", "returning_links", "reverted_origins", "stream_identity"].map((name) =>
        `tests/scenarios/operations/${name}_test.ts`
      ),
    ],
  }],
  ["tls", { sources: ["src/system/tls"], tests: [] }],
  ["permissions", {
    sources: [`${SECURITY}/permissions.ts`, `${SECURITY}/deny_list.ts`, `${SECURITY}/destinations.ts`],
    tests: [SECURITY, "src/nats/embedded/access_test.ts"],
  }],
]);
