/**
 * The soak test: KV overwrites, a work queue and clients that come and go, on three nodes that the kernel limits to 128 MB
 * each. It prints every node's memory and disk use once a minute, and fails if a node exits, a reply is wrong, or a curve
 * is not level. The last third of the run is compared with the middle third: memory by its mean, and disk use by its 5th
 * percentile. The Raft log and each stream are sawtooths, whose troughs a leak raises. Each has its own curve, because the
 * troughs of their sum depend on their phases. The store's reserve follows the largest slice of the last ten minutes, so it has no
 * trend to compare, and must stay below its bound instead. Needs Linux and root. `STREAMING_SERVER` names another program.
 *
 *     deno task soak [minutes] [puts per second]
 */
import { STORE_RESERVE_MAX } from "../../src/protocol/disk_budget.ts";
import { defaultFileStoreOptions } from "../../src/store/file/file_store_options.ts";
import { canLimitMemory } from "../support/processes/control_group.ts";
import { Scenario } from "../support/scenario.ts";
import { Deployment, type Node, THIS_SERVER } from "./growth/deployment.ts";
import { SoakLoad } from "./growth/soak_load.ts";
import { diskUsage, sleep } from "./growth/usage.ts";

const MEMORY_LIMIT = 128;
const SAMPLES_PER_MINUTE = 30;
/** A level curve rises by at most this factor, plus {@link NOISE} MB. */
const RISE_MAX = 1.05;
const NOISE = 2;
/** The next snapshot is expected to hold every consumer that was created since the last one. In MB. */
const SNAPSHOT_MAX = 4;
/** The part for records, one slice, and the next snapshot. */
const RESERVE_MAX = (STORE_RESERVE_MAX + defaultFileStoreOptions.sliceMaxBytes) / 2 ** 20 + SNAPSHOT_MAX;

const [minutes = 30, rate = 1_000] = Deno.args.map(Number);
if (!Number.isInteger(minutes) || minutes < 1 || !(rate >= 1) || !canLimitMemory) {
  console.error("usage, as root on Linux: deno task soak [minutes] [puts per second]");
  Deno.exit(2);
}

/** Returns a node's memory and the disk use of its parts, in MB. Every file belongs to one part. */
function sampleOf({ memory, folder }: Node): Record<string, number> {
  const [store, parts] = [`${folder}/store`, ["$JS.B", "$JS.Q", ".reserve"]];
  const others = [...Deno.readDirSync(store)].filter(({ name }) => !parts.includes(name));
  return {
    "memory": memory,
    "disk, Raft log": diskUsage(`${folder}/log`),
    ...Object.fromEntries(parts.map((name) => [`disk, ${name}`, diskUsage(`${store}/${name}`)])),
    "disk, other files": others.reduce((sum, { name }) => sum + diskUsage(`${store}/${name}`), 0),
  };
}

/** Returns the curves by name. */
async function record(servers: Deployment, load: SoakLoad): Promise<Map<string, number[]>> {
  const curves = new Map<string, number[]>();
  for (let minute = 1; minute <= minutes; minute++) {
    const cpu = servers.cpu;
    const peaks = servers.nodes.map(() => ({ memory: 0, disk: 0 }));
    for (let sample = 0; sample < SAMPLES_PER_MINUTE; sample++) {
      await sleep(60_000 / SAMPLES_PER_MINUTE);
      for (const [i, node] of servers.nodes.entries()) {
        if (!node.process.running) throw new Error(`node ${i + 1} exited with ${await node.process.exit()}`);
        for (const [part, size] of Object.entries(sampleOf(node))) {
          const name = `${part} of node ${i + 1}`;
          curves.set(name, [...curves.get(name) ?? [], size]);
        }
        peaks[i] = { memory: Math.max(peaks[i]!.memory, node.memory), disk: Math.max(peaks[i]!.disk, node.disk) };
      }
    }
    const all = (kind: "memory" | "disk") => peaks.map((peak) => peak[kind].toFixed(0)).join(" ");
    const busy = ((servers.cpu - cpu) / 600).toFixed(0);
    console.log(
      `minute ${minute}: memory ${all("memory")} MB, disk ${all("disk")} MB, CPU ${busy} %; ` +
        `${load.puts} puts, ${load.jobs} jobs, ${load.visitors} clients`,
    );
  }
  load.stop();
  return curves;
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

function isBounded(name: string, curve: readonly number[]): boolean {
  const peak = Math.max(...curve);
  const bounded = peak <= RESERVE_MAX;
  console.log(`${name}: peak ${peak.toFixed(0)} MB, ${bounded ? "within" : "ABOVE"} its bound of ${RESERVE_MAX} MB`);
  return bounded;
}

const fixture = new Scenario();
let hasPassed = false;
try {
  const servers = await Deployment.start(fixture, THIS_SERVER, 3, MEMORY_LIMIT);
  const load = new SoakLoad(servers, await servers.connect());
  await load.prepare();
  const [curves] = await Promise.all([record(servers, load), load.run(rate)]);
  hasPassed = [...curves].map(([name, curve]) => (name.includes(".reserve") ? isBounded : isLevel)(name, curve)).every(
    Boolean,
  );
} catch (error) {
  console.error(error);
} finally {
  await fixture.end(!hasPassed);
}
Deno.exit(hasPassed ? 0 : 1);
