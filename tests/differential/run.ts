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

const USAGE = `usage: deno task test:differential [options]
  --feature F,F the generators: ${[...FEATURES.keys()].join(", ")}; or all (core)
  --from N      the first seed (1)
  --count N     the number of histories per feature (100)
  --seed N,N    only these seeds
  --steps N     the steps of a history (50)
  --nodes 1|3   run this server standalone or as a cluster (1)
  --leaf        run both servers as a hub and a leaf node with two accounts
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
  readonly grace: number;
  readonly shrink: number;
  readonly streams: boolean;
  readonly strict: boolean;
  readonly self: boolean;
}

function parseOptions(args: string[]): Options {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const numbers = { from: text, count: text, steps: text, nodes: text, grace: text, shrink: text };
  const flags = { leaf: flag, streams: flag, strict: flag, self: flag };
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
  { leaf, self, nodes }: Options,
): Promise<[string[], string[]]> {
  const theirs = async (name: string): Promise<string[]> =>
    leaf ? await startHubAndLeaf(scenario, name, oracle) : [await startOracle(scenario, oracle, name)];
  const ours = () => leaf ? startHubAndLeaf(scenario, "ours") : startOurs(scenario, nodes);
  return Promise.all([theirs("oracle"), self ? theirs("twin") : ours()]);
}

function pick(urls: readonly string[], seed: number): string {
  const url = urls[seed % urls.length];
  assert(url !== undefined);
  return url;
}

/** Returns the number of histories that failed. */
async function runSeeds(scenario: Scenario, oracle: string, options: Options): Promise<number> {
  const [expectedUrls, urls] = await startServers(scenario, oracle, options);
  const known = options.strict || options.self ? [] : KNOWN_DIFFERENCES;
  const sightings = new Map(known.map((entry) => [entry, 0]));
  const failures = new Map<string, number[]>();
  let [steps, failed] = [0, 0];
  for (const [feature, seed] of options.features.flatMap((name) => options.seeds.map((n) => [name, n] as const))) {
    const comparison = {
      expectedUrl: pick(expectedUrls, seed),
      actualUrl: pick(urls, seed),
      known,
      graceMs: options.grace,
    };
    const history = FEATURES.get(feature)!(seed, options.steps)
      .filter((step) => !(options.streams && "consumer" in step))
      .map((step) => options.leaf ? withoutEmptyMessages(step) : step);
    const outcome = await runSeed(seed, history, comparison);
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
  return failed;
}

/** nats-server is not fully deterministic, so a history fails only if it differs in three runs out of three. */
async function runSeed(seed: number, history: History, comparison: Comparison): Promise<Outcome> {
  let outcome = await compare(history, comparison);
  for (let run = 1; run < 3 && outcome.mismatch !== undefined; run++) {
    const { mismatch } = outcome;
    outcome = await compare(history, comparison);
    if (outcome.mismatch === undefined) console.log(`seed ${seed}: not reproducible: ${signature(mismatch)}`);
  }
  return outcome;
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
  let failed: number | undefined;
  try {
    failed = await runSeeds(scenario, oracle, options);
  } finally {
    await scenario.end(failed === undefined);
  }
  console.log(`differential: ${options.features.length * options.seeds.length - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main());
