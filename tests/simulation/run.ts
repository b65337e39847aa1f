/**
 * Runs simulations: `deno task sim` runs many seeds, and `--seed N` runs one and prints its trace.
 *
 *     --seeds N     how many seeds of each simulation (1,000)
 *     --from N      the first of them (1)
 *     --seed N      only this one, with its trace
 *     --world NAME  only this simulation (all)
 *     --minutes N   begin no new seed of a simulation after so long (60)
 *     --jobs N      how many seeds run in parallel (one per core)
 *     --ci          the seeds that CI runs; at most four minutes per simulation
 *
 * The last line counts runs and failures; the exit code is 1 when there are any. Equal digests mean equal events, so a
 * refactoring leaves them unchanged.
 */
import { parseArgs } from "node:util";
import type { SimulationRequest, SimulationResult } from "./run_worker.ts";
import { failureText, type Simulation } from "./simulation.ts";
import { SIMULATIONS } from "./simulations.ts";

const FAILURES_SHOWN = 10;
const PROGRESS_EVERY_MS = 30_000;
const SEEDS = 1_000;
const MINUTES = 60;
/** By the name of the simulation. */
const CI_SEEDS: Readonly<Record<string, number>> = {
  raft: 10_000,
  servers: 2_500,
  hosts: 20,
  jetstream: 50,
  streams: 300,
  storage: 300,
  mqtt: 40,
  edge: 40,
  reads: 100,
  origins: 30,
  bridges: 30,
};
const CI_MINUTES = 4;

interface Series {
  readonly from: number;
  readonly count: number;
  readonly minutes: number;
  readonly jobs: number;
}

interface Tally {
  runs: number;
  events: number;
  failures: number;
  digest: number;
}

function numberFrom(name: string, text: string | undefined, otherwise: number): number {
  const value = text === undefined ? otherwise : Number(text);
  const mayBeFraction = name === "minutes";
  if (value >= 0 && (mayBeFraction || Number.isSafeInteger(value))) return value;
  console.error(`--${name} ${text}: ${mayBeFraction ? "a number" : "a whole number"} is needed`);
  Deno.exit(2);
}

async function replay({ name, run }: Simulation, seed: number): Promise<Tally> {
  const { trace, events, digest, failure } = await run(seed, { trace: true });
  for (const line of trace) console.log(line);
  console.log(`${name} seed ${seed}: ${events} events, ${failure === undefined ? "sound" : failureText(failure)}`);
  return { runs: 1, events, failures: failure === undefined ? 0 : 1, digest };
}

/** Runs one seed at a time in each worker. */
async function runMany({ name }: Simulation, { from, count, minutes, jobs }: Series): Promise<Tally> {
  const start = performance.now();
  const tally: Tally = { runs: 0, events: 0, failures: 0, digest: 0 };
  const seconds = () => `${((performance.now() - start) / 1_000).toFixed(0)} s`;
  const progress = setInterval(() => {
    console.log(`${name}: ${tally.runs} of ${count} runs, ${tally.failures} failed, ${seconds()}`);
  }, PROGRESS_EVERY_MS);
  let next = from;
  const wanted = (): SimulationRequest | undefined => {
    const isOver = next >= from + count || performance.now() - start >= minutes * 60_000;
    return isOver ? undefined : { simulation: name, seed: next++ };
  };
  await Promise.all(Array.from({ length: jobs }, () => work(wanted, (lived) => note(name, tally, lived))));
  clearInterval(progress);
  const digest = tally.digest.toString(16).padStart(8, "0");
  console.log(
    `${name}: ${tally.runs} runs, ${tally.events} events, digest ${digest}, ${tally.failures} failed, ${seconds()}`,
  );
  return tally;
}

function note(name: string, tally: Tally, { seed, events, digest, failure }: SimulationResult): void {
  tally.runs++;
  tally.events += events;
  // The sum does not depend on the order in which seeds finish.
  tally.digest = (tally.digest + Math.imul(digest, 2 * seed + 1)) >>> 0;
  if (failure === undefined || ++tally.failures > FAILURES_SHOWN) return;
  console.log(`${name} seed ${seed}: ${failure}\n    replay: deno task sim --world ${name} --seed ${seed}`);
}

/** Runs seeds in a worker thread until `wanted` returns none. */
function work(wanted: () => SimulationRequest | undefined, lived: (result: SimulationResult) => void): Promise<void> {
  const worker = new Worker(new URL("./run_worker.ts", import.meta.url), { type: "module" });
  return new Promise<void>((resolve, reject) => {
    const goOn = () => {
      const request = wanted();
      if (request === undefined) resolve();
      else worker.postMessage(request);
    };
    worker.onmessage = ({ data }: MessageEvent<SimulationResult>) => {
      lived(data);
      goOn();
    };
    worker.onerror = (event) => {
      event.preventDefault();
      reject(new Error(`a simulation ended its thread: ${event.message}`));
    };
    goOn();
  }).finally(() => worker.terminate());
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: "string" },
      seeds: { type: "string" },
      from: { type: "string" },
      world: { type: "string" },
      minutes: { type: "string" },
      jobs: { type: "string" },
      ci: { type: "boolean" },
    },
  });
  const chosen = SIMULATIONS.filter((each) => values.world === undefined || each.name === values.world);
  if (chosen.length === 0) {
    console.error(`--world ${values.world}: there are ${SIMULATIONS.map((each) => each.name).join(", ")}`);
    Deno.exit(2);
  }
  let runs = 0;
  let failures = 0;
  for (const simulation of chosen) {
    const tally = values.seed === undefined
      ? await runMany(simulation, {
        from: numberFrom("from", values.from, 1),
        count: numberFrom("seeds", values.seeds, values.ci ? CI_SEEDS[simulation.name]! : SEEDS),
        minutes: numberFrom("minutes", values.minutes, values.ci ? CI_MINUTES : MINUTES),
        jobs: Math.max(1, numberFrom("jobs", values.jobs, navigator.hardwareConcurrency)),
      })
      : await replay(simulation, numberFrom("seed", values.seed, 1));
    runs += tally.runs;
    failures += tally.failures;
  }
  console.log(`${runs} runs, ${failures} failed`);
  if (failures > 0) Deno.exit(1);
}

await main();
