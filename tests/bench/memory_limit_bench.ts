/**
 * Measures how much memory a server needs. Servers run in a cgroup with a limit, under a load of 20 kB messages, 1,000
 * of them in flight, and then of 256 B messages. The kernel kills a server that exceeds the limit. Memory is measured
 * again a minute later. Needs Linux and root. `STREAMING_SERVER` names another program, such as a binary.
 *
 *     deno run -A tests/bench/memory_limit_bench.ts [MB ...]
 */
import { limited, removeGroupOf } from "../support/processes/control_group.ts";
import { Scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { arrange, type Arrangement } from "./arrangements.ts";
import { client } from "./load_client.ts";

const LIMITS = { alone: [48, 64, 1024], hosts: [96, 128, 1024] } as const;
const LOADS = [["5000", "20000"], ["5000", "20000"], ["5000", "20000"], ["100000", "256"]] as const;
const WINDOW = "1000";
const given = Deno.args.map(Number);

/** Returns a process's unreclaimable memory in MB, or `undefined` if it has exited. */
function keptBy(pid: number): number | undefined {
  try {
    const text = Deno.readTextFileSync(`/proc/${pid}/smaps_rollup`);
    return Math.round(Number(/^Private_Dirty:\s+(\d+)/m.exec(text)![1]) / 1024);
  } catch {
    return undefined;
  }
}

function pause(seconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1_000 * seconds));
}

async function measure(arrangement: Arrangement, limit: number): Promise<string> {
  const fixture = new Scenario();
  let pids: readonly number[] = [];
  try {
    const args = arrangement === "alone" ? ["-store", "file", "-dir", "data"] : [];
    const command = limited(serverCommand(), limit * 2 ** 20);
    const arranged = await arrange(fixture, arrangement, args, { command, env: { DENO_USE_CGROUPS: "1" } });
    pids = arranged.pids;
    const all = () => pids.map(keptBy);
    await pause(30);
    const idle = all();
    let seconds = 0;
    for (const [count, size] of LOADS) {
      // A client whose server is gone waits for ever.
      const load = client(arranged.url, "pub", count, size, WINDOW);
      const done = load.seconds.catch(() => undefined);
      while (await Promise.race([done, pause(0.5).then(() => "busy")]) === "busy") {
        if (all().includes(undefined)) load.stop();
      }
      if (all().includes(undefined)) return `killed (idle: ${idle.join(", ")} MB)`;
      seconds += await done ?? 0;
    }
    const busy = all();
    await pause(60);
    const times = `idle ${idle.join(", ")} MB, after ${seconds.toFixed(0)} s of load ${busy.join(", ")} MB`;
    return `lives: ${times}, a minute later ${all().join(", ")} MB`;
  } finally {
    await fixture.end(false);
    pids.forEach(removeGroupOf);
  }
}

for (const arrangement of ["alone", "hosts"] as const) {
  for (const limit of given.length > 0 ? given : LIMITS[arrangement]) {
    console.log(`${arrangement}, ${limit} MB: ${await measure(arrangement, limit)}`);
  }
}
Deno.exit(0);
