/**
 * Sends every kind of request to servers in large states, and prints how long each stalls the other clients, in
 * milliseconds of CPU time. `*` marks a request that the state refuses. The benchmark fails on a stall above 50 ms.
 * Needs Linux.
 *
 *     deno run -A tests/bench/stall_bench.ts [--cluster] [state ...]
 */
import { Scenario } from "../support/scenario.ts";
import { Refused } from "./growth/client.ts";
import { Deployment, THIS_SERVER } from "./growth/deployment.ts";
import { STALL_MAX } from "./growth/table.ts";
import { sleep } from "./growth/usage.ts";
import { REQUESTS } from "./stalls/requests.ts";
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

/** Returns one cell per request. */
async function measure(state: State): Promise<string[]> {
  const fixture = new Scenario();
  const cells: string[] = [];
  let hasFailed = true;
  try {
    const servers = await Deployment.start(fixture, THIS_SERVER, Deno.args.includes("--cluster") ? 3 : 1);
    const session = await Session.open(servers);
    await state.build(session);
    for (const [name, send] of Object.entries(REQUESTS)) {
      let mark = "";
      const { stall } = await servers.costOf(async () => {
        await send(session).catch((error) => {
          if (!(error instanceof Refused)) throw new Error(`"${name}" failed with ${state.name}`, { cause: error });
          mark = "*";
        });
        await sleep(AFTERMATH);
      });
      cells.push(`${Math.round(stall)}${mark}`);
      if (!(stall <= STALL_MAX)) missed.push(`${name} with ${state.description}: ${Math.round(stall)} ms`);
    }
    hasFailed = false;
  } finally {
    await fixture.end(hasFailed);
  }
  return cells;
}

function row(head: string, cells: readonly string[]): string {
  return `| ${[head.padEnd(60), ...cells.map((cell, i) => cell.padStart(states[i]!.name.length))].join(" | ")} |`;
}

const columns: string[][] = [];
for (const state of states) {
  console.log(`${state.name}: ${state.description}`);
  columns.push(await measure(state));
}
console.log(row("Request", states.map(({ name }) => name)));
console.log(row("---", states.map(() => "---")));
Object.keys(REQUESTS).forEach((name, i) => console.log(row(name, columns.map((cells) => cells[i]!))));
for (const each of missed) console.log(`MISSED: ${each}`);
Deno.exit(missed.length > 0 ? 1 : 0);
