/** Chooses the test files of a suite by their recorded durations, and packs them into runtimes. */

/** Seconds by file, from `tests/durations.json`. */
export type Durations = Readonly<Record<string, number>>;

export const UNIT_FOLDERS: readonly string[] = ["src", "scripts", "tests/support", "tests/differential"];
export const INTEGRATION_FOLDERS: readonly string[] = ["tests/simulation", "tests/scenarios"];
/** The integration tests that run their servers in virtual time. */
const VIRTUAL_FOLDERS = ["tests/simulation", "tests/scenarios/jetstream_api", "tests/scenarios/mqtt"];

/** The tests of `tests/interop` whose programs CI installs. They are never quick. */
export const INTEROP_FILES: readonly string[] = [
  "tests/interop/mqtt_bridge_test.ts",
  "tests/interop/mqtt_credentials_test.ts",
  "tests/interop/mqtt_import_test.ts",
  "tests/interop/mqtt_mosquitto_test.ts",
  "tests/interop/nats/nats_splits_test.ts",
  "tests/interop/nats/super_cluster_test.ts",
  "tests/interop/status_page_browser_test.ts",
  "tests/interop/status_page_tasks_test.ts",
];

/** `.ci/run` runs these against the binary or the bundle, so the `ci` suite leaves them out. They are never quick. */
export const BINARY_FILES: readonly string[] = ["tests/scenarios/deployment_test.ts", "tests/scenarios/docs_test.ts"];

/** These take minutes each, so only the `long` suite has them. CI runs their simulations with `deno task sim`. */
export const LONG_SIMULATIONS: readonly string[] = [
  "tests/simulation/bridges/planted_bugs_test.ts",
  "tests/simulation/hosts/hosts_test.ts",
  "tests/simulation/mqtt/planted_bugs_test.ts",
  "tests/simulation/raft_simulation_test.ts",
  "tests/simulation/servers/inheritance_test.ts",
  "tests/simulation/servers/jetstream_simulation_test.ts",
  "tests/simulation/servers/server_mutants_test.ts",
  "tests/simulation/servers/server_simulation_test.ts",
  "tests/simulation/streams/planted_bugs_test.ts",
];

/** A file is quick up to this many seconds. That keeps `deno task test` below four minutes on two cores. */
const QUICK_SECONDS = 5;
/** A runtime takes about a second to load the server, and must compile its hot code again. */
const RUNTIME_SECONDS = 25;

export const SUITES = ["quick", "all", "long", "ci", "record"] as const;
export type Suite = typeof SUITES[number];

/** Without a record, a unit test counts as quick and any other as slow. */
function durationOf(file: string, durations: Durations): number {
  return durations[file] ?? (isIn(UNIT_FOLDERS, file) ? 0.5 : 3 * QUICK_SECONDS);
}

export function isQuick(file: string, durations: Durations): boolean {
  const isListed = [INTEROP_FILES, BINARY_FILES, LONG_SIMULATIONS].some((files) => files.includes(file));
  return durationOf(file, durations) <= QUICK_SECONDS && !isListed;
}

/** `scales` tells whether a file runs more rounds in the long series. */
export function filesOf(
  suite: Suite,
  files: readonly string[],
  durations: Durations,
  scales: (file: string) => boolean,
): string[] {
  const selects = {
    quick: (file: string) => isQuick(file, durations) && isIn(UNIT_FOLDERS, file),
    all: (file: string) => isQuick(file, durations),
    long: (file: string) => !isQuick(file, durations) || scales(file),
    ci: (file: string) => !isQuick(file, durations) && ![...BINARY_FILES, ...LONG_SIMULATIONS].includes(file),
    record: (file: string) => !BINARY_FILES.includes(file),
  };
  return files.filter(selects[suite]);
}

/** Whether a file's tests run in the test's own thread. The others start processes, and mostly wait for them. */
function runsInThread(file: string): boolean {
  return isIn(UNIT_FOLDERS, file) || isIn(VIRTUAL_FOLDERS, file);
}

/**
 * Returns the files of each runtime, the longest runtime first. Files that run in their thread share one with their
 * neighbours, which load the same code.
 */
export function runtimesOf(files: readonly string[], durations: Durations): string[][] {
  const secondsOf = (group: readonly string[]) => group.reduce((sum, file) => sum + durationOf(file, durations), 0);
  const groups: string[][] = [];
  for (const file of files.filter(runsInThread).sort()) {
    const last = groups.at(-1);
    if (last !== undefined && secondsOf([...last, file]) <= RUNTIME_SECONDS) last.push(file);
    else groups.push([file]);
  }
  const alone = files.filter((file) => !runsInThread(file)).map((file) => [file]);
  return [...groups, ...alone].sort((a, b) => secondsOf(b) - secondsOf(a));
}

function isIn(folders: readonly string[], file: string): boolean {
  return folders.some((folder) => file.startsWith(`${folder}/`));
}
