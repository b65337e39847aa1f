/** The process's memory limit: the lowest of its control groups' limits, the machine's memory and the stated limit. */

let limit: number | undefined;
let ofHeap: number | undefined;

/** Returns bytes, or 0 if the limit is unknown. */
export function memoryLimit(): number {
  return limit ??= leastOf([...groupLimits(), machineMemory()]);
}

/** Lowers the limit to `bytes`, unless that is 0. It is for a host without control groups. */
export function stateMemoryLimit(bytes: number): void {
  limit = leastOf([memoryLimit(), bytes]);
}

/** Returns the bytes of JavaScript objects at which the runtime ends the process. */
export function heapLimit(): number {
  return ofHeap ??= process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit;
}

function groupLimits(): number[] {
  return limitFiles(textOf("/proc/self/cgroup")).map((path) => Number(textOf(path)));
}

/** Returns the limit files of the groups in `/proc/self/cgroup` and of their ancestors, for cgroup v1 and v2. */
export function limitFiles(groups: string): string[] {
  return groups.split("\n").flatMap((line) => {
    const [, number, controllers, group] = /^(\d+):([^:]*):(.*)$/.exec(line) ?? [];
    if (group === undefined) return [];
    // Above `memory.high` the kernel throttles the process until it is of no use.
    if (number === "0") return ["memory.max", "memory.high"].flatMap((file) => upwards("/sys/fs/cgroup", group, file));
    if (!controllers!.split(",").includes("memory")) return [];
    return upwards("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes");
  });
}

/** A container that sees its group as the root may still be given the group's path on the host. */
function upwards(root: string, group: string, file: string): string[] {
  const names = group.split("/").filter((name) => name !== "");
  return [...names, ""].map((_, i) => [root, ...names.slice(0, names.length - i), file].join("/"));
}

/** Returns the smallest positive number, or 0 if there is none. */
export function leastOf(limits: readonly number[]): number {
  const known = limits.filter((each) => each > 0);
  return known.length === 0 ? 0 : Math.min(...known);
}

/** Returns 0 without the permission to ask. */
function machineMemory(): number {
  try {
    return Deno.systemMemoryInfo().total;
  } catch {
    return 0;
  }
}

/** Returns an empty text if the file is missing. `node:fs` would add 1 MB to a server that uses no files. */
function textOf(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}
