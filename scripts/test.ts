/**
 * Runs a suite of tests: `deno run -A scripts/test.ts <quick|all|long|ci> [options of deno test]`. The short tests of a
 * folder that need no process are imported into one module, because starting a runtime for each file takes longer than
 * most of the tests.
 */
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));

const UNIT_FOLDERS = ["src", "scripts", "tests/support", "tests/differential"];
const INTEGRATION_FOLDERS = ["tests/simulation", "tests/scenarios"];
/** The integration tests that run their servers in virtual time. */
const VIRTUAL_FOLDERS = ["tests/simulation", "tests/scenarios/jetstream_api", "tests/scenarios/mqtt"];

/**
 * The files that only `test:long` and CI run. To keep `deno task test` under
 * three minutes on two cores, add a file here if it takes more than about 5 s of CPU time.
 */
export const LONG_FILES: readonly string[] = [
  "scripts/bundle_test.ts",
  "tests/differential/certificates/chains_test.ts",
  "tests/differential/certificates/subjects_test.ts",
  "tests/interop/mqtt_credentials_test.ts",
  "tests/interop/mqtt_import_test.ts",
  "tests/interop/mqtt_mosquitto_test.ts",
  "tests/interop/nats/nats_splits_test.ts",
  "tests/interop/nats/super_cluster_test.ts",
  "tests/interop/status_page_browser_test.ts",
  "tests/interop/status_page_tasks_test.ts",
  "tests/scenarios/accounts/cluster_test.ts",
  "tests/scenarios/accounts/operator_test.ts",
  "tests/scenarios/bad_input_test.ts",
  "tests/scenarios/cluster/cluster_start_test.ts",
  "tests/scenarios/cluster/cluster_test.ts",
  "tests/scenarios/cluster/corrupt_cluster_test.ts",
  "tests/scenarios/cluster/emergency_test.ts",
  "tests/scenarios/cluster/fault_tolerance_test.ts",
  "tests/scenarios/cluster/follower_reads_test.ts",
  "tests/scenarios/cluster/force_members_test.ts",
  "tests/scenarios/cluster/local_cluster_test.ts",
  "tests/scenarios/cluster/lost_log_test.ts",
  "tests/scenarios/cluster/lost_majority_test.ts",
  "tests/scenarios/cluster/partitioning_test.ts",
  "tests/scenarios/cluster/peer_remove_test.ts",
  "tests/scenarios/cluster/streams_without_cluster_test.ts",
  "tests/scenarios/cluster/three_hosts_test.ts",
  "tests/scenarios/cluster/time_model_test.ts",
  "tests/scenarios/cluster/wrong_clocks_test.ts",
  "tests/scenarios/config_files_test.ts",
  "tests/scenarios/corrupt_files_test.ts",
  "tests/scenarios/dead_letters_test.ts",
  "tests/scenarios/deployment_test.ts",
  "tests/scenarios/docs_test.ts",
  "tests/scenarios/extreme_shapes_test.ts",
  "tests/scenarios/full_disks/definitions_test.ts",
  "tests/scenarios/full_disks/deletions_test.ts",
  "tests/scenarios/full_disks/members_test.ts",
  "tests/scenarios/full_disks/recovery_test.ts",
  "tests/scenarios/jetstream/buckets_cluster_test.ts",
  "tests/scenarios/jetstream/buckets_test.ts",
  "tests/scenarios/jetstream/declared_streams_test.ts",
  "tests/scenarios/jetstream/encrypted_streams_test.ts",
  "tests/scenarios/jetstream/jetstream_cluster_test.ts",
  "tests/scenarios/jetstream/jetstream_restart_test.ts",
  "tests/scenarios/jetstream/stream_recovery_test.ts",
  "tests/scenarios/jetstream_api/copies/backup_transfers_test.ts",
  "tests/scenarios/jetstream_api/permissions_test.ts",
  "tests/scenarios/mqtt/mosquitto_test.ts",
  "tests/scenarios/mqtt/ports_test.ts",
  "tests/scenarios/mqtt/retained_test.ts",
  "tests/scenarios/nats/external_server_test.ts",
  "tests/scenarios/nats/leaf_streaming_test.ts",
  "tests/scenarios/nats/mesh_test.ts",
  "tests/scenarios/nats/nats_client_load_test.ts",
  "tests/scenarios/odd_names_test.ts",
  "tests/scenarios/operations/findings_test.ts",
  "tests/scenarios/operations/remedies_test.ts",
  "tests/scenarios/operations/administration_test.ts",
  "tests/scenarios/operations/backup_test.ts",
  "tests/scenarios/operations/jetstream_backup_test.ts",
  "tests/scenarios/operations/monitoring_rules_test.ts",
  "tests/scenarios/operations/monitoring_test.ts",
  "tests/scenarios/operations/restore_faults_test.ts",
  "tests/scenarios/operations/restore_test.ts",
  "tests/scenarios/operations/signals_and_logs_test.ts",
  "tests/scenarios/operations/status_page_test.ts",
  "tests/scenarios/operations/status_problems_test.ts",
  "tests/scenarios/operations/whole_backup_test.ts",
  "tests/scenarios/restart_test.ts",
  "tests/scenarios/security/damaged_traffic_test.ts",
  "tests/scenarios/security/denied_payloads_test.ts",
  "tests/scenarios/security/destinations_test.ts",
  "tests/scenarios/security/login_table_test.ts",
  "tests/scenarios/security/operators_test.ts",
  "tests/scenarios/security/page_login_test.ts",
  "tests/scenarios/shared_folder_test.ts",
  "tests/scenarios/store_kill_test.ts",
  "tests/scenarios/store_type_test.ts",
  "tests/scenarios/surface/replies_test.ts",
  "tests/scenarios/upgrades/go_cluster_test.ts",
  "tests/scenarios/upgrades/nats_import_cluster_test.ts",
  "tests/scenarios/upgrades/nats_import_test.ts",
  "tests/scenarios/upgrades/released_backups_test.ts",
  "tests/scenarios/upgrades/released_stores_test.ts",
  "tests/scenarios/upgrades/released_streams_test.ts",
  "tests/scenarios/upgrades/rolling_upgrade_test.ts",
  "tests/scenarios/whole_numbers_test.ts",
  "tests/simulation/hosts/cut_off_test.ts",
  "tests/simulation/hosts/hosts_test.ts",
  "tests/simulation/hosts/hung_disk_test.ts",
  "tests/simulation/hosts/leader_cut_off_test.ts",
  "tests/simulation/mqtt/planted_bugs_test.ts",
  "tests/simulation/raft_simulation_test.ts",
  "tests/simulation/servers/inheritance_test.ts",
  "tests/simulation/servers/jetstream_simulation_test.ts",
  "tests/simulation/servers/replay_test.ts",
  "tests/simulation/servers/server_mutants_test.ts",
  "tests/simulation/servers/server_simulation_test.ts",
  "tests/simulation/streams/planted_bugs_test.ts",
];

/** The long files that `.ci/run` runs against the binary or the bundle, and that the `ci` suite therefore leaves out. */
export const BINARY_FILES: readonly string[] = ["tests/scenarios/deployment_test.ts", "tests/scenarios/docs_test.ts"];

/** CI runs the simulations with `deno task sim`. Their long tests would take it beyond its 30 minutes. */
const SIMULATIONS = "tests/simulation/";

export const SUITES = ["quick", "all", "long", "ci"] as const;
export type Suite = typeof SUITES[number];

/**
 * Selects a suite's files from those in the test folders. `scales` tells whether a file runs more rounds in the long
 * series.
 */
export function filesOf(suite: Suite, files: readonly string[], scales: (file: string) => boolean): string[] {
  const short = files.filter((file) => !LONG_FILES.includes(file));
  switch (suite) {
    case "quick":
      return short.filter(isUnitTest);
    case "all":
      return short;
    case "long":
      return [...LONG_FILES, ...short.filter(scales)];
    case "ci":
      return LONG_FILES.filter((file) => !BINARY_FILES.includes(file) && !file.startsWith(SIMULATIONS));
  }
}

function isUnitTest(file: string): boolean {
  return UNIT_FOLDERS.some((folder) => file.startsWith(`${folder}/`));
}

function sharesModule(file: string): boolean {
  return isUnitTest(file) ||
    (!LONG_FILES.includes(file) && VIRTUAL_FOLDERS.some((each) => file.startsWith(`${each}/`)));
}

/** Returns one module per folder that imports the folder's test files, by a file name derived from the folder. */
export function modulesOf(files: readonly string[], url: (file: string) => string): Map<string, string> {
  const modules = new Map<string, string>();
  for (const file of files.toSorted()) {
    const name = `${file.slice(0, file.lastIndexOf("/")).replaceAll("/", ".")}_test.ts`;
    modules.set(name, `${modules.get(name) ?? ""}import ${JSON.stringify(url(file))};\n`);
  }
  return modules;
}

/** Yields all test files below a folder, as paths from the root. */
function* testFilesIn(folder: string): Generator<string> {
  for (const { name, isDirectory } of Deno.readDirSync(root + folder)) {
    if (isDirectory) yield* testFilesIn(`${folder}/${name}`);
    else if (name.endsWith("_test.ts")) yield `${folder}/${name}`;
  }
}

async function main(): Promise<number> {
  const [name, ...options] = Deno.args;
  const suite = SUITES.find((each) => each === name);
  if (suite === undefined) {
    console.error(`usage: test.ts <${SUITES.join("|")}> [options of deno test]`);
    return 2;
  }
  const found = [...UNIT_FOLDERS, ...INTEGRATION_FOLDERS].flatMap((each) => [...testFilesIn(each)]);
  const files = filesOf(suite, found, (file) => /\/series\.ts";$/m.test(Deno.readTextFileSync(root + file)));
  Deno.mkdirSync(`${root}dist`, { recursive: true });
  const folder = Deno.makeTempDirSync({ dir: `${root}dist`, prefix: "tests-" });
  try {
    const modules = modulesOf(files.filter(sharesModule), (file) => new URL(`../${file}`, import.meta.url).href);
    for (const [name, text] of modules) Deno.writeTextFileSync(`${folder}/${name}`, text);
    const skips = Deno.env.get("TEST_SKIPS") ?? `${folder}/skips`;
    Deno.writeTextFileSync(skips, "", { append: true });
    const { code } = await new Deno.Command(Deno.execPath(), {
      args: [
        "test",
        "-A",
        "--no-check",
        "--parallel",
        ...options,
        ...files.filter((file) => LONG_FILES.includes(file) && !sharesModule(file)),
        folder,
        ...files.filter((file) => !LONG_FILES.includes(file) && !sharesModule(file)),
      ],
      env: {
        // Many tests spend part of their time waiting for processes.
        DENO_JOBS: `${2 * navigator.hardwareConcurrency}`,
        TEST_SKIPS: skips,
        ...(suite === "long" ? { TEST_SERIES: suite } : {}),
      },
      cwd: root,
    }).spawn().status;
    for (const reason of new Set(Deno.readTextFileSync(skips).match(/.+/g))) console.log(reason);
    return code;
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

if (import.meta.main) Deno.exit(await main());
