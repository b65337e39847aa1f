/** Disk faults. */
import { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { Violation } from "../../simulation.ts";
import type { Host } from "../host.ts";
import { BEYOND_REPAIR } from "../operator.ts";
import type { ServerSimulation } from "../server_simulation.ts";
import { type ServerFault, victim } from "./victim.ts";

const INJECTED = /injected failure|no space left|damaged|cannot be read|corrupt|checksum|edited/i;
const DOWN = [1, 50, 400] as const;

/** A server must stop at once when an fsync fails. */
const failSync: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  host.excuse = INJECTED;
  const { files } = host;
  files.onCall = ({ kind }) => {
    if (kind !== "sync") return undefined;
    files.onCall = undefined;
    return { code: "other" };
  };
};

const failRead: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  host.excuse = INJECTED;
  const { files } = host;
  files.failsRead = () => sim.random.chance(0.3);
  sim.later(sim.random.between(20, 200), () => files.failsRead = undefined);
};

const fillDisk: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  host.excuse = INJECTED;
  const { files } = host;
  files.capacity = files.tree("").reduce((sum, { size }) => sum + size, 0) + sim.random.below(3_000);
  const time = sim.random.between(50, 700);
  // The server retries the write a little later.
  host.lagsUntil = sim.clock.now() + time + 600;
  sim.later(time, () => files.capacity = Infinity);
};

const slowDisk: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined) return false;
  const { files } = host;
  const { clock } = host.node!;
  const longest = sim.random.pick([10, 60, 400]);
  files.onSync = (done) => clock.wakeAt(clock.now() + sim.random.below(longest), done);
  sim.later(sim.random.between(50, 700), () => files.onSync = (done) => done());
};

/** Flips a bit in old data, which goes unnoticed until it is read. */
const rot: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || !sim.operator.mayLose(host)) return false;
  const where = sim.random.pick(["/raft", "/store"]);
  const files = host.files.tree(where).filter(({ size }) => size > 64);
  if (files.length === 0) return false;
  const { path, size } = sim.random.pick(files);
  host.files.rot(path, sim.random.below(Math.ceil(size * 0.8)));
  sim.operator.suspect(host);
};

const wipe: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || !sim.operator.mayLose(host)) return false;
  sim.operator.wipe(host);
  sim.operator.startLater(host, sim.random.pick(DOWN));
};

/** Backs up a follower's disk, and restores it later. */
const restoreBackup: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || !isRestorable(sim, host)) return false;
  const backup = host.files.afterKill();
  const { boot } = host;
  sim.later(sim.random.between(20, 500), () => {
    if (host.boot !== boot || !sim.operator.mayLose(host) || !isRestorable(sim, host)) return;
    sim.note(`backup of ${host.name} comes back`);
    sim.network.heal();
    sim.operator.turnBack(host, backup.afterKill());
    sim.operator.startLater(host, sim.random.pick(DOWN));
  });
};

/**
 * A disk lies about fsync and then loses power, so any part of the data synced meanwhile is lost. As with a restored
 * backup, no other fault may happen until this is detected, because no cluster survives the combination.
 */
const lieAboutSyncs: ServerFault = (sim) => {
  const host = victim(sim);
  if (host === undefined || !isRestorable(sim, host)) return false;
  const { files, boot } = host;
  files.lies = true;
  let tries = 5;
  const fail = () => {
    if (host.files !== files || host.boot !== boot || !files.lies) return;
    if (!sim.injectsFaults) return files.settle();
    if (!sim.operator.mayLose(host) || !isRestorable(sim, host)) {
      if (--tries > 0) sim.later(30, fail);
      else files.settle();
      return;
    }
    sim.note(`${host.name} loses power, and what its disk had lied about`);
    sim.network.heal();
    sim.operator.turnBack(host, host.loseLies());
    host.excuse = BEYOND_REPAIR;
    sim.operator.startLater(host, sim.random.pick(DOWN));
  };
  sim.later(sim.random.between(20, 300), fail);
};

/**
 * No other node knows a leader's own acknowledgements. Entries that only the leader and this host hold could also be
 * lost: before this host detects its rollback, it may vote for a lagging node.
 */
function isRestorable(sim: ServerSimulation, host: Host): boolean {
  const leader = sim.leader();
  if (leader?.serving !== true || leader === host || !sim.synced) return false;
  const { commit } = leader.seen;
  return [...sim.hosts.values()].every((each) => {
    return each.running && (each === host || each.ownLog.durableIndex >= commit);
  });
}

/** Starts a server with another node's Raft log, which it must refuse, and then with its own. */
const wrongDirectory: ServerFault = (sim) => {
  const host = victim(sim);
  const other = sim.random.pick([...sim.hosts.values()]);
  const { weak } = sim.operator;
  if (host === undefined || other === host || host === weak || other === weak) return false;
  if (other.incarnation === "" || !other.files.exists("/raft/sim/member")) return false;
  const own = host.files.afterKill();
  const mixed = new MemoryFiles();
  copyTree(own, mixed, "/store");
  copyTree(other.files.afterKill(), mixed, "/raft");
  host.logAside = host.log;
  host.putBack(mixed);
  host.excuse = /does not match/;
  host.start();
  sim.later(1, () => {
    if (host.excuse !== undefined) {
      throw new Violation("one identity", `${host.name} takes the log of ${other.name}`);
    }
    host.putBack(own);
    host.logAside = undefined;
    sim.operator.startLater(host, sim.random.pick(DOWN));
  });
};

function copyTree(from: MemoryFiles, to: MemoryFiles, directory: string): void {
  for (const { path, size } of from.tree(directory)) {
    const bytes = new Uint8Array(size);
    const source = from.open(path, { mode: "read" });
    source.readAt(bytes, 0);
    source.close();
    const folder = path.slice(0, path.lastIndexOf("/"));
    to.makeDirectory(folder);
    const copy = to.open(path, { mode: "create" });
    copy.writeAt(bytes, 0);
    copy.close();
  }
}

export const DISK_FAULTS = {
  failSync,
  failRead,
  fillDisk,
  slowDisk,
  rot,
  wipe,
  restoreBackup,
  lieAboutSyncs,
  wrongDirectory,
};
