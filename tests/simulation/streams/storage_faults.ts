/**
 * The fault model for storage. Each fault strikes one disk or all disks of a site for a while, and may end in a crash.
 *
 * | Fault          | What fails                                                              | The server may stop |
 * | -------------- | ----------------------------------------------------------------------- | ------------------- |
 * | full disk      | every allocation (ENOSPC), after a short write                          | no                  |
 * | greedy program | the same, and another program takes all space that becomes free         | no                  |
 * | no space       | any write, rename, new file or new directory, at random (ENOSPC)        | no                  |
 * | no descriptors | any open, and any fsync of a directory, at random (EMFILE)              | no                  |
 * | failed fsync   | any fsync (ENOSPC, EIO); a power loss may then drop what it covered     | yes                 |
 * | I/O errors     | any open, write, truncation, fsync, rename or removal, at random (EIO)  | yes                 |
 *
 * A failed write may have written a prefix. A power loss keeps any part of what was not fsynced. A successful fsync is
 * trusted, and stored bytes do not change: the `servers` simulation covers both.
 */
import type { FileCall, InjectedFailure, MemoryFiles } from "../../support/virtual/memory_files.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { ServerProcess, Site } from "./site.ts";
import type { Environment } from "./workload.ts";

const FAULTS = [
  ...["full disk", "full disk", "greedy program", "greedy program", "no space", "no descriptors"],
  ...["failed fsync", "I/O errors", "none"],
] as const;
const ENDINGS = ["heal", "heal", "stop", "kill", "power loss"] as const;
/** The size that a disk reports, which keeps the store's reserve small. */
const DISK_SIZE = 1024 * 1024;

type Fault = typeof FAULTS[number];

export class StorageFaults {
  readonly #environment: Environment;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  readonly prepare = (disk: MemoryFiles): void => {
    disk.space = () => ({ free: Math.max(0, disk.capacity - disk.used), size: DISK_SIZE });
  };

  /** Strikes, waits, and heals. Processes that have ended are left to the caller. */
  async inject(site: Site): Promise<void> {
    const { random, note, sleep } = this.#environment;
    const all = [...site.processes.values()];
    const victims = random.chance(0.5) ? all : [site.leader ?? random.pick(all)];
    const fault = random.pick(FAULTS);
    const needsRestart = fault === "failed fsync" || fault === "I/O errors";
    note(`FAULT: ${fault}, ${victims.map(({ name }) => name)}`);
    for (const process of victims) {
      process.mayStop = needsRestart;
      process.syncDelay = random.chance(0.3) ? random.between(5, 60) : 0;
      strike(process.disk, fault, random.fork());
    }
    await sleep(random.between(50, random.chance(0.2) ? 6_000 : 1_500));
    const ending = random.pick(needsRestart || fault === "none" ? ENDINGS.slice(2) : ENDINGS);
    // The records that follow a gap are the dangerous ones.
    if (ending === "heal" || random.chance(0.6)) {
      note("FAULT: the disk works again");
      for (const process of victims) heal(process);
      await sleep(random.between(0, 600));
    }
    note(`FAULT: ${ending}`);
    if (ending !== "heal") await Promise.all(victims.map((process) => this.#end(process, ending)));
    await sleep(random.between(10, 500));
  }

  async #end(process: ServerProcess, how: "stop" | "kill" | "power loss"): Promise<void> {
    const { random, sleep } = this.#environment;
    if (!process.isAlive) return;
    // A server reports it if it cannot flush at shutdown.
    process.mayStop = true;
    if (how === "stop") process.stop().catch(() => process.crash(false));
    else if (process.disk.onCall === undefined && random.chance(0.6)) {
      process.crashAtDiskCall(random.between(1, 12), how === "power loss");
    } else process.crash(how === "power loss");
    for (let i = 0; i < (how === "stop" ? 2_000 : 100) && process.isAlive; i++) await sleep(5);
    process.crash(how === "power loss");
  }
}

function heal(process: ServerProcess): void {
  process.syncDelay = 0;
  process.disk.capacity = Infinity;
  process.disk.onCall = undefined;
}

function strike(disk: MemoryFiles, fault: Fault, random: SeededRandom): void {
  if (fault === "none") return;
  if (fault === "full disk" || fault === "greedy program") disk.capacity = disk.used + random.pick([0, 100, 5_000]);
  if (fault === "full disk") return;
  const rate = random.pick([0.01, 0.1, 0.5, 1]);
  disk.onCall = (call) => {
    if (fault === "greedy program") return void (disk.capacity = Math.min(disk.capacity, disk.used + 100));
    return random.chance(rate) ? failureOf(call, fault, disk, random) : undefined;
  };
}

function allocates({ kind, path, length, mayCreate }: FileCall, disk: MemoryFiles): boolean {
  return kind === "open"
    ? mayCreate === true && !disk.exists(path)
    : kind === "write"
    ? length > 0
    : kind === "rename" || kind === "directory";
}

function failureOf(call: FileCall, fault: Fault, disk: MemoryFiles, random: SeededRandom): InjectedFailure | undefined {
  const { kind, path, length } = call;
  const written = random.below(length + 1);
  switch (fault) {
    case "no space":
      return allocates(call, disk) ? { code: "full", written } : undefined;
    case "no descriptors": {
      const isDirectorySync = kind === "sync" && disk.tree(path)[0]?.path !== path;
      return kind === "open" || isDirectorySync ? { code: "too-many-open" } : undefined;
    }
    case "failed fsync":
      return kind === "sync" ? { code: random.pick(["full", "other"] as const) } : undefined;
    default:
      return { code: "other", written };
  }
}
