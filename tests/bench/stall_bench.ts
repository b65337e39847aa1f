/**
 * Sends every kind of request to servers in large states, and prints how long each stalls the other clients, in
 * milliseconds of CPU time. `*` marks a request that the state refuses. A garbage collection can fall into any request,
 * so a state with a stall above 1 s is run three times, and its column shows the medians. The benchmark fails on a
 * median above 1 s, and also lists the single stalls above that. Needs Linux.
 *
 *     deno run -A tests/bench/stall_bench.ts [--cluster] [state ...]
 */
import { Scenario } from "../support/scenario.ts";
import { Refused } from "./growth/client.ts";
import { Deployment, THIS_SERVER } from "./growth/deployment.ts";
import { STALL_MAX } from "./growth/table.ts";
import { sleep } from "./growth/usage.ts";
import { PREPARATIONS, REQUESTS } from "./stalls/requests.ts";
import { Session } from "./stalls/session.ts";
import { type State, STATES } from "./stalls/states.ts";

/** The work that follows a reply, such as its audit advisory, counts too. Milliseconds. */
const AFTERMATH = 40;

const names = Deno.args.filter((each) => each !== "--cluster");
const unknown = names.find((name) => !STATES.some((state) => state.name === name));
if (unknown !== undefined) {
  console.error(`there is no state "${unknown}"; choose from: ${STATES.map(({ name }) => name).join(", ")}`);
  Deno.exit(2);
}
const states = STATES.filter(({ name }) => names.length === 0 || names.includes(name));
const missed: string[] = [];
const outliers: string[] = [];

interface Cell {
  readonly stall: number;
  readonly isRefused: boolean;
}

/** Returns one cell per request. */
async function measure(state: State): Promise<Cell[]> {
  const fixture = new Scenario();
  const cells: Cell[] = [];
  let hasFailed = true;
  try {
    const servers = await Deployment.start(fixture, THIS_SERVER, Deno.args.includes("--cluster") ? 3 : 1);
    const session = await Session.open(servers);
    await state.build(session);
    for (const [name, send] of Object.entries(REQUESTS)) {
      await PREPARATIONS[name]?.(session);
      let isRefused = false;
      const { stall } = await servers.costOf(async () => {
        await send(session).catch((error) => {
          if (!(error instanceof Refused)) throw new Error(`"${name}" failed with ${state.name}`, { cause: error });
          isRefused = true;
        });
        await sleep(AFTERMATH);
      });
      if (Number.isNaN(stall)) throw new Error(`a probe failed during "${name}" with ${state.name}`);
      cells.push({ stall, isRefused });
    }
    hasFailed = false;
  } finally {
    await fixture.end(hasFailed);
  }
  return cells;
}

async function column(state: State): Promise<string[]> {
  const runs = [await measure(state)];
  if (runs[0]!.some(({ stall }) => stall > STALL_MAX)) runs.push(await measure(state), await measure(state));
  return Object.keys(REQUESTS).map((name, i) => {
    const cells = runs.map((run) => run[i]!).sort((a, b) => a.stall - b.stall);
    const median = cells[cells.length >> 1]!;
    const line = `${name} with ${state.description}: ${cells.map(({ stall }) => Math.round(stall)).join(", ")} ms`;
    if (cells.at(-1)!.stall > STALL_MAX) (median.stall > STALL_MAX ? missed : outliers).push(line);
    return `${Math.round(median.stall)}${median.isRefused ? "*" : ""}`;
  });
}

function row(head: string, cells: readonly string[]): string {
  return `| ${[head.padEnd(60), ...cells.map((cell, i) => cell.padStart(states[i]!.name.length))].join(" | ")} |`;
}

const columns: string[][] = [];
for (const state of states) {
  console.log(`${state.name}: ${state.description}`);
  columns.push(await column(state));
}
console.log(row("Request", states.map(({ name }) => name)));
console.log(row("---", states.map(() => "---")));
Object.keys(REQUESTS).forEach((name, i) => console.log(row(name, columns.map((cells) => cells[i]!))));
for (const each of outliers) console.log(`once: ${each}`);
for (const each of missed) console.log(`MISSED: ${each}`);
Deno.exit(missed.length > 0 ? 1 : 0);
