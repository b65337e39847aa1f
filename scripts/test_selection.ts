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

/** A file is quick up to this many seconds. That keeps `deno task test` below four minutes on two cores. */
const QUICK_SECONDS = 1.5;
/** A runtime takes about a second to load the server, and must compile its hot code again. */
const RUNTIME_SECONDS = 25;

export const SUITES = ["quick", "all", "long", "ci", "record"] as const;
export type Suite = typeof SUITES[number];

/** A file without a record is quick, so that a new test runs by default. */
export function isQuick(file: string, durations: Durations): boolean {
  return (durations[file] ?? 0) <= QUICK_SECONDS && !INTEROP_FILES.includes(file) && !BINARY_FILES.includes(file);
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
    ci: (file: string) => !isQuick(file, durations) && !BINARY_FILES.includes(file),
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
  const secondsOf = (group: readonly string[]) => group.reduce((sum, file) => sum + (durations[file] ?? 0.5), 0);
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
