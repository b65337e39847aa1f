/** Compares this server with nats-server on seeded random histories. See README.md in this folder. */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { Scenario } from "../support/scenario.ts";
import { FEATURES } from "./features.ts";
import type { History } from "./history.ts";
import { KNOWN_DIFFERENCES } from "./known_differences.ts";
import { withoutEmptyMessages } from "./leaf_topology.ts";
import { compare, type Comparison, type Mismatch, type Outcome, signature } from "./lockstep.ts";
import { findOracle, startHubAndLeaf, startOracle, startOurs } from "./servers.ts";
import { shrink } from "./shrink.ts";
import { summaryOf, type Tally } from "./tally.ts";

const USAGE = `usage: deno task test:differential [options]
  --feature F,F the generators: ${[...FEATURES.keys()].join(", ")}; or all (core)
  --from N      the first seed (1)
  --count N     the number of histories per feature (100)
  --seed N,N    only these seeds
  --steps N     the steps of a history (50)
  --nodes 1|3   run this server standalone or as a cluster (1)
  --leaf        run both servers as a hub and a leaf node with two accounts
  --lenient     run both servers with strict: false, and add unknown fields to the feature spellings
  --grace MS    how long a difference must last (1000; 3000 with --leaf)
  --shrink N    shrink at most N distinct mismatches (5)
  --streams     leave out the steps of consumers
  --strict      tolerate no known difference
  --self        compare nats-server with a second nats-server, to test the test`;

interface Options {
  readonly features: readonly string[];
  readonly seeds: readonly number[];
  readonly steps: number;
  readonly nodes: 1 | 3;
  readonly leaf: boolean;
  readonly lenient: boolean;
  readonly grace: number;
  readonly shrink: number;
  readonly streams: boolean;
  readonly strict: boolean;
  readonly self: boolean;
}

function parseOptions(args: string[]): Options {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const numbers = { from: text, count: text, steps: text, nodes: text, grace: text, shrink: text };
  const flags = { leaf: flag, lenient: flag, streams: flag, strict: flag, self: flag };
  const { values } = parseArgs({
    args,
    options: { ...numbers, ...flags, seed: text, feature: text },
  });
  const number = (name: keyof typeof numbers, fallback: number, minimum = 1): number => {
    const value = Number(values[name] ?? fallback);
    if (Number.isSafeInteger(value) && value >= minimum) return value;
    throw new Error(`--${name} ${values[name]} is not an integer of at least ${minimum}`);
  };
  const nodes = number("nodes", 1);
  if (nodes !== 1 && nodes !== 3) throw new Error(`--nodes ${nodes} is neither 1 nor 3`);
  if (nodes === 3 && values.leaf) throw new Error("--leaf needs --nodes 1");
  if (values.lenient && (nodes === 3 || values.leaf)) throw new Error("--lenient needs standalone servers");
  if (!/^\d+(,\d+)*$/.test(values.seed ?? "1")) throw new Error(`--seed ${values.seed} is not a list of integers`);
  // nats-server does not reply to a reset through an import.
  const usable = [...FEATURES.keys()].filter((name) => !values.leaf || name !== "reset");
  const features = values.feature === "all" ? usable : (values.feature ?? "core").split(",");
  if (!features.every((name) => usable.includes(name))) throw new Error(`--feature takes ${usable.join(", ")} or all`);
  return {
    features,
    seeds: values.seed?.split(",").map(Number) ??
      Array.from({ length: number("count", 100) }, (_, i) => number("from", 1) + i),
    steps: number("steps", 50),
    nodes,
    leaf: values.leaf ?? false,
    lenient: values.lenient ?? false,
    // With leaf nodes, nats-server keeps an abandoned pull request for two seconds.
    grace: number("grace", values.leaf ? 3000 : 1000),
    shrink: number("shrink", 5, 0),
    streams: values.streams ?? false,
    strict: values.strict ?? false,
    self: values.self ?? false,
  };
}

/** Returns the client URLs of nats-server, and of the server that is compared with it. */
function startServers(
  scenario: Scenario,
  oracle: string,
  { leaf, lenient, self, nodes }: Options,
): Promise<[string[], string[]]> {
  if (lenient) Deno.writeTextFileSync(`${scenario.folder}/lenient.conf`, "jetstream { strict: false }");
  const args = lenient ? ["-c", "lenient.conf"] : [];
  const theirs = async (name: string): Promise<string[]> =>
    leaf ? await startHubAndLeaf(scenario, name, oracle) : [await startOracle(scenario, oracle, name, args)];
  const ours = () => leaf ? startHubAndLeaf(scenario, "ours") : startOurs(scenario, nodes, args);
  return Promise.all([theirs("oracle"), self ? theirs("twin") : ours()]);
}

function pick(urls: readonly string[], seed: number): string {
  const url = urls[seed % urls.length];
  assert(url !== undefined);
  return url;
}

async function runSeeds(scenario: Scenario, oracle: string, options: Options): Promise<Tally> {
  const [expectedUrls, urls] = await startServers(scenario, oracle, options);
  const known = options.strict || options.self ? [] : KNOWN_DIFFERENCES;
  const sightings = new Map(known.map((entry) => [entry, 0]));
  const failures = new Map<string, number[]>();
  let [steps, failed, unsteady] = [0, 0, 0];
  for (const [feature, seed] of options.features.flatMap((name) => options.seeds.map((n) => [name, n] as const))) {
    const comparison = {
      expectedUrl: pick(expectedUrls, seed),
      actualUrl: pick(urls, seed),
      known,
      graceMs: options.grace,
    };
    const history = FEATURES.get(feature)!(seed, options.steps)
      .filter((step) => !(options.streams && "consumer" in step))
      .map((step) => options.leaf ? withoutEmptyMessages(step) : step)
      .map((step) => step.spelling ? { ...step, spelling: { ...step.spelling, isLenient: options.lenient } } : step);
    const { outcome, earlier } = await runSeed(history, comparison);
    if (earlier !== undefined) {
      unsteady++;
      print(`UNSTEADY ${feature}, seed ${seed}, which agreed in a later run`, earlier);
    }
    steps += outcome.steps;
    for (const entry of outcome.known) sightings.set(entry, sightings.get(entry)! + 1);
    if (outcome.mismatch === undefined) continue;
    failed++;
    const key = `${signature(outcome.mismatch)}: --feature ${feature}`;
    failures.set(key, [...failures.get(key) ?? [], seed]);
    if (failures.get(key)!.length > 1) continue;
    print(
      `${feature}, seed ${seed}`,
      failures.size > options.shrink ? outcome.mismatch : await minimize(outcome.mismatch, comparison),
    );
  }
  for (const [{ name }, count] of sightings) console.log(`known, in ${count} histories: ${name}`);
  for (const [key, seeds] of failures) console.log(`FAILED ${key} --seed ${seeds.join()}`);
  console.log(`${steps} steps agreed`);
  return { failed, unsteady };
}

/** Runs a history that differs up to three times. `earlier` is its first mismatch, if the last run has none. */
async function runSeed(
  history: History,
  comparison: Comparison,
): Promise<{ readonly outcome: Outcome; readonly earlier: Mismatch | undefined }> {
  let outcome = await compare(history, comparison);
  const { mismatch: first } = outcome;
  for (let run = 1; run < 3 && outcome.mismatch !== undefined; run++) outcome = await compare(history, comparison);
  return { outcome, earlier: outcome.mismatch === undefined ? first : undefined };
}

/** Shrinks with a short grace period for speed, and confirms the result with the full one. */
async function minimize(mismatch: Mismatch, comparison: Comparison): Promise<Mismatch> {
  const hasty = { ...comparison, graceMs: comparison.graceMs / 16 };
  const smallest = await shrink(mismatch.history, async (candidate) => {
    const found = (await compare(candidate, hasty)).mismatch;
    return found !== undefined && signature(found) === signature(mismatch) ? found.history : undefined;
  });
  return (await compare(smallest, comparison)).mismatch ?? mismatch;
}

function print(title: string, mismatch: Mismatch): void {
  console.log(`\n--- ${title}: ${signature(mismatch)}`);
  for (const line of mismatch.transcript) console.log(`  ${line}`);
  for (const { path, expected, actual } of mismatch.differences) {
    console.log(`  ! ${path}: nats-server ${JSON.stringify(expected)}, ours ${JSON.stringify(actual)}`);
  }
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = parseOptions(Deno.args);
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const oracle = findOracle();
  if (oracle === undefined) return 2;
  const scenario = new Scenario();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => scenario.end(false).finally(() => Deno.exit(1)));
  }
  let tally: Tally | undefined;
  try {
    tally = await runSeeds(scenario, oracle, options);
  } finally {
    await scenario.end(tally === undefined);
  }
  console.log(summaryOf(options.features.length * options.seeds.length, tally));
  return tally.failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main());
