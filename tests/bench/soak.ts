/**
 * The soak test: KV overwrites, a work queue and clients that come and go, on three nodes that the kernel limits to 128 MB
 * each. It prints every node's memory and disk use once a minute, and fails if a node exits, a reply is wrong, or a curve
 * is not level. The last third of the run is compared with the middle third: memory by its mean, and disk use by its 5th
 * percentile. Snapshots and compaction make disk use a sum of sawtooths, whose mean depends on their phases, whereas a leak
 * raises their troughs. Needs Linux and root. `STREAMING_SERVER` names another program.
 *
 *     deno task soak [minutes] [puts per second]
 */
import { canLimitMemory } from "../support/processes/control_group.ts";
import { Scenario } from "../support/scenario.ts";
import { Deployment, THIS_SERVER } from "./growth/deployment.ts";
import { SoakLoad } from "./growth/soak_load.ts";
import { sleep } from "./growth/usage.ts";

const MEMORY_LIMIT = 128;
const SAMPLES_PER_MINUTE = 30;
/** A level curve rises by at most this factor, plus {@link NOISE} MB. */
const RISE_MAX = 1.05;
const NOISE = 2;

const [minutes = 30, rate = 1_000] = Deno.args.map(Number);
if (!Number.isInteger(minutes) || minutes < 1 || !(rate >= 1) || !canLimitMemory) {
  console.error("usage, as root on Linux: deno task soak [minutes] [puts per second]");
  Deno.exit(2);
}

/** Returns the curves by name, in MB. */
async function record(servers: Deployment, load: SoakLoad): Promise<Map<string, number[]>> {
  const [memory, disk] = [servers.nodes.map((): number[] => []), servers.nodes.map((): number[] => [])];
  const peaks = (curves: number[][]) => curves.map((curve) => Math.max(...curve.slice(-SAMPLES_PER_MINUTE)).toFixed(0));
  for (let minute = 1; minute <= minutes; minute++) {
    const cpu = servers.cpu;
    for (let sample = 0; sample < SAMPLES_PER_MINUTE; sample++) {
      await sleep(60_000 / SAMPLES_PER_MINUTE);
      for (const [i, node] of servers.nodes.entries()) {
        if (!node.process.running) throw new Error(`node ${i + 1} exited with ${await node.process.exit()}`);
        memory[i]!.push(node.memory);
        disk[i]!.push(node.disk);
      }
    }
    console.log(
      `minute ${minute}: memory ${peaks(memory).join(" ")} MB, disk ${peaks(disk).join(" ")} MB, ` +
        `CPU ${
          ((servers.cpu - cpu) / 600).toFixed(0)
        } %; ${load.puts} puts, ${load.jobs} jobs, ${load.visitors} clients`,
    );
  }
  load.stop();
  return new Map(servers.nodes.flatMap((_, i) => [
    [`memory of node ${i + 1}`, memory[i]!],
    [`disk of node ${i + 1}`, disk[i]!],
  ]));
}

function isLevel(name: string, curve: readonly number[]): boolean {
  const third = Math.floor(curve.length / 3);
  const mean = (samples: readonly number[]) => samples.reduce((sum, sample) => sum + sample, 0) / samples.length;
  const trough = (samples: readonly number[]) => samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 20)]!;
  const thirds = [curve.slice(third, -third), curve.slice(-third)];
  const [middle, last] = thirds.map(name.startsWith("disk") ? trough : mean) as [number, number];
  const level = last <= middle * RISE_MAX + NOISE;
  const both = (figure: typeof mean) => thirds.map((samples) => figure(samples).toFixed(0)).join(" and ");
  const figures = `means of ${both(mean)} MB, troughs of ${both(trough)} MB, peak ${Math.max(...curve).toFixed(0)} MB`;
  console.log(`${name}: ${figures}, ${level ? "level" : "RISING"}`);
  return level;
}

const fixture = new Scenario();
let hasPassed = false;
try {
  const servers = await Deployment.start(fixture, THIS_SERVER, 3, MEMORY_LIMIT);
  const load = new SoakLoad(servers, await servers.connect());
  await load.prepare();
  const [curves] = await Promise.all([record(servers, load), load.run(rate)]);
  hasPassed = [...curves].map(([name, curve]) => isLevel(name, curve)).every(Boolean);
} catch (error) {
  console.error(error);
} finally {
  await fixture.end(!hasPassed);
}
Deno.exit(hasPassed ? 0 : 1);
