/**
 * Servers that each break one rule, to prove that the simulation detects it. A mutant is the production source with one
 * edit, so the product needs no test switches.
 */
import type { OpenFiles } from "../raft_disk_files.ts";
import type { InvariantName } from "../simulation.ts";
import type { FaultName } from "./faults/server_faults.ts";
import type { ServerSimulationOptions } from "./server_simulation.ts";
import type { ServerCode } from "./simulated_node.ts";

export interface ServerMutant {
  /** What the server does wrong. */
  readonly bug: string;
  /** The first seed to try. A seed that exposes the bug keeps the test short. */
  readonly seed: number;
  readonly changes: readonly Change[];
  /** The invariants that may catch the bug. */
  readonly caughtBy: readonly InvariantName[];
  /** Faults that expose the bug sooner. */
  readonly favourites: readonly FaultName[];
  /** Options of its simulations. */
  readonly sim?: Pick<ServerSimulationOptions, "synced" | "mistaken" | "idleAfter" | "spoiled">;
}

interface Change {
  /** Relative to `src/`. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

export const SERVER_MUTANTS: readonly ServerMutant[] = [
  {
    bug: "skips the vote's fsync",
    seed: 4,
    changes: [{
      file: "raft/log/hard_state.ts",
      find:
        "    this.#file.writeAt(bytes, 0);\n    this.#file.syncNow();\n    this.#file.writeAt(bytes, SECOND_COPY_AT);\n" +
        "    this.#file.syncNow();\n    this.#state = state;",
      replace:
        "    this.#file.writeAt(bytes, 0);\n    this.#file.writeAt(bytes, SECOND_COPY_AT);\n    this.#state = state;",
    }],
    caughtBy: ["acknowledged is durable", "one vote a term", "nothing sinks"],
    favourites: ["losePower"],
  },
  {
    bug: "commits an entry of an old term by counting",
    seed: 4,
    changes: [{
      file: "raft/core/leader.ts",
      find: " || log.termAt(index) !== state.term) return;",
      replace: ") return;",
    }],
    caughtBy: ["only voters count", "leader completeness", "state machine safety", "committed entries stay"],
    favourites: ["isolateLeader", "healNetwork", "losePower", "slowDisk"],
  },
  {
    bug: "counts a learner",
    seed: 7,
    changes: [{ file: "raft/core/progress.ts", find: "if (!member.voter) continue;", replace: "" }],
    caughtBy: ["only voters count", "acknowledged is durable", "leader completeness", "state machine safety"],
    favourites: ["wipe", "removeNode", "slowDisk"],
  },
  {
    bug: "changes the membership before it has committed an entry of its own term",
    seed: 28,
    changes: [{
      file: "raft/core/membership_changes.ts",
      find: 'if (!this.#leader.termCommitted) return "term not committed";',
      replace: "",
    }],
    caughtBy: ["one membership change"],
    favourites: ["removeNode", "wipe", "kill", "isolateLeader", "healNetwork", "slowDisk"],
  },
  {
    bug: "acknowledges entries before they are durable",
    seed: 3,
    changes: [{
      file: "raft/log/log_writer.ts",
      find: "if (!this.#mustSync) return this.#tell(this.#written);",
      replace: "this.#tell(this.#written);\n    if (!this.#mustSync) return;",
    }],
    caughtBy: ["acknowledged is durable", "only voters count"],
    favourites: ["losePower", "slowDisk"],
  },
  {
    bug: "applies what it has stored a second time after a restart",
    seed: 4,
    changes: [{
      file: "server/replica/operation_applier.ts",
      find: "step, first, time, followsGap: first > end.last + 1 });",
      replace:
        "step, time, first: Math.max(end.last, this.#recorder.channels.get(channel)?.messages.last ?? 0) + 1 });",
    }],
    caughtBy: ["state machine safety", "stored once", "no gaps", "dead letters"],
    favourites: ["kill", "restartAll"],
  },
  {
    bug: "delivers outside its lease",
    seed: 4,
    changes: [{
      file: "server/replica/outbound.ts",
      find: "return this.#leading && this.#journal.mayServe;",
      replace: "return this.#leading;",
    }],
    caughtBy: ["one lease at a time"],
    favourites: ["isolateLeader", "healNetwork", "stall", "pause"],
  },
  {
    bug: "keeps the subscriptions of a client that it evicted",
    seed: 5,
    changes: [{
      file: "streaming/stan/clients.ts",
      find: "  for (const subscription of [...client.subscriptions]) close(context, subscription, now);\n",
      replace: "",
    }],
    caughtBy: ["state machine safety", "one holder at a time", "recovery"],
    favourites: ["deafen"],
  },
  {
    bug: "serves on while it hands over, to one that does not wait for its lease",
    seed: 14,
    changes: [
      {
        file: "raft/core/leader.ts",
        find: "return this.transferring ? 0 : this.lease.until;",
        replace: "return this.lease.until;",
      },
      { file: "raft/core/leader.ts", find: 'if (result.kind === "started") this.lease.break();', replace: "" },
      {
        file: "raft/core/candidate.ts",
        find: "guardUntil: state.now + guardTicks, guardLeader });",
        replace: 'guardUntil: this.#kind === "transfer" ? 0 : state.now + guardTicks, guardLeader });',
      },
      {
        file: "raft/core/candidate.ts",
        find: "from: id, guardUntil, guardLeader });",
        replace: 'from: id, guardUntil: this.#kind === "transfer" ? 0 : guardUntil, guardLeader });',
      },
    ],
    caughtBy: ["one lease at a time"],
    favourites: ["handOver"],
  },
  {
    bug: "sends a follower as many messages as it likes",
    seed: 3,
    changes: [{
      file: "raft/core/progress.ts",
      find: "this.#lastOf.length >= this.#limits.windowMessages || ",
      replace: "",
    }],
    caughtBy: ["bounds"],
    favourites: ["slowDisk", "badNetwork"],
  },
  {
    bug: "forms a cluster by the list of peers of an earlier start, though it was corrected",
    seed: 7,
    changes: [{
      file: "raft/startup.ts",
      find: 'return directory.member.identity !== "" || ',
      replace: 'return directory.member.founders.length > 0 || directory.member.identity !== "" || ',
    }],
    caughtBy: ["one identity"],
    favourites: ["kill"],
    sim: { mistaken: true },
  },
  {
    bug: "tells others the list of peers of an earlier start while it looks around",
    seed: 7,
    changes: [{ file: "raft/startup.ts", find: "    this.#directory.updateMember({ founders: [] });\n", replace: "" }],
    caughtBy: ["one identity"],
    favourites: ["kill"],
    sim: { mistaken: true },
  },
  {
    bug: "does not notice that its disk has lost what it acknowledged",
    seed: 9,
    changes: [{
      file: "raft/core/follower.ts",
      find: "if ((commit > log.lastIndex || differs) &&",
      replace: "if (differs &&",
    }],
    caughtBy: ["acknowledged is durable"],
    favourites: ["lieAboutSyncs"],
    sim: { synced: true },
  },
  {
    bug: "gives a member what it has lost again without a word about the loss",
    seed: 3,
    changes: [{
      file: "raft/core/replication.ts",
      find: "if (lost) return peer.forgetUnnoticed(",
      replace: "if (lost) return peer.forget(",
    }],
    caughtBy: ["acknowledged is durable"],
    favourites: ["restoreBackup", "lieAboutSyncs"],
    sim: { synced: true },
  },
  {
    bug: "trusts its log though its machine lost power",
    seed: 98,
    changes: [{
      file: "raft/disk/raft_directory.ts",
      find: 'options.machineBoot !== "" && machineBoot !== options.machineBoot;',
      replace: "false;",
    }],
    caughtBy: [
      "leader completeness",
      "state machine safety",
      "stored once",
      "only voters count",
      "committed entries stay",
    ],
    favourites: ["losePower", "isolateLeader", "healNetwork"],
    sim: { synced: false },
  },
  {
    bug: "lets a shorter log than the longest lead after power failed everywhere",
    seed: 30,
    changes: [{
      file: "raft/core/elections.ts",
      find: " && state.reachesRequiredEnd(lastIndex, lastTerm);",
      replace: ";",
    }, {
      file: "raft/core/node_state.ts",
      find: "if (!this.reachesRequiredEnd(this.log.lastIndex, this.log.lastTerm)) return false;",
      replace: "",
    }],
    caughtBy: [
      "leader completeness",
      "state machine safety",
      "stored once",
      "only voters count",
      "committed entries stay",
    ],
    favourites: ["losePowerEverywhere", "cutOneLink", "healNetwork"],
    sim: { synced: false },
  },
  {
    bug: "cuts its log though its messages are in folders that were not synced",
    seed: 53,
    changes: [{
      file: "store/file/file_store.ts",
      find: "    await this.#context.writer.runBeside(this.#context.directories.syncSteps());\n",
      replace: "",
    }],
    caughtBy: ["state machine safety", "stored once", "no gaps", "recovery"],
    favourites: ["losePowerEverywhere"],
    sim: { synced: false },
  },
  {
    bug: "keeps every entry in memory",
    seed: 9,
    changes: [{
      file: "raft/core/log.ts",
      find: "while (this.cache.bytes > bytes && ",
      replace: "while (bytes < 0 && ",
    }],
    caughtBy: ["bounds"],
    favourites: ["kill"],
  },
  {
    bug: "deletes a channel that was used meanwhile",
    seed: 20,
    changes: [{
      file: "streaming/streams/channel.ts",
      find: "if (until > now) return wakeIdle(context, channel, until);",
      replace: "",
    }],
    caughtBy: ["stored once"],
    favourites: ["kill"],
    sim: { idleAfter: 80 },
  },
  {
    bug: "deletes a channel that got a message after the deletion was proposed",
    seed: 17,
    changes: [{
      file: "streaming/streams/channel.ts",
      find: "channel.last !== operation.last &&",
      replace: "false &&",
    }],
    caughtBy: ["stored once"],
    favourites: ["slowDisk", "cutOneLink", "healNetwork"],
    sim: { idleAfter: 80 },
  },
  {
    bug: "does not look after idle channels when it begins to lead",
    seed: 1,
    changes: [{
      file: "streaming/leader_state.ts",
      find: "    startIdling(context, channel, now);\n    if (channel.byAckInbox",
      replace: "    if (channel.byAckInbox",
    }],
    caughtBy: ["recovery"],
    favourites: ["kill", "isolateLeader", "healNetwork"],
    sim: { idleAfter: 80 },
  },
  {
    bug: "forgets where a durable stands when it takes a snapshot",
    seed: 1,
    changes: [{
      file: "streaming/snapshot/channel_writer.ts",
      find: "lastSent: copy.group === undefined ? lastSent : 0,",
      replace: "lastSent: 0,",
    }],
    caughtBy: ["one holder at a time", "state machine safety", "recovery", "dead letters"],
    favourites: ["kill", "restartAll", "wipe"],
  },
  {
    bug: "repairs corrupt messages only when they are read",
    seed: 165,
    changes: [{
      file: "server/replica/peer_fetcher.ts",
      find: "if (corrupt.length === 0) return;",
      replace: "return;",
    }],
    caughtBy: ["recovery"],
    favourites: ["kill"],
    sim: { synced: true, spoiled: true },
  },
];

const SOURCES = new URL("../../../src/", import.meta.url);
const COPIED = ["ports", "protocol", "raft", "server", "store", "streaming"];

/** Returns server code with the bug. `remove` deletes the mutated source. */
export async function mutateServers(
  { changes }: Pick<ServerMutant, "changes">,
): Promise<{ readonly code: ServerCode; readonly openNodeFiles: OpenFiles; remove(): Promise<void> }> {
  const folder = await Deno.makeTempDir({ prefix: "server_mutant_" });
  const open = new Set(changes);
  for (const name of COPIED) await copy(name, folder, open);
  if (open.size > 0) throw new Error(`no such file: ${[...open].map(({ file }) => file)}`);
  // The copy must share the production error classes: simulated disks throw them, and the simulation checks those of
  // stores.
  for (const name of ["files.ts", "store.ts"]) {
    await Deno.writeTextFile(
      `${folder}/ports/${name}`,
      `export * from ${JSON.stringify(`${SOURCES}ports/${name}`)};\n`,
    );
  }
  const [raft, server, store, admin] = await Promise.all(
    ["raft", "server", "store", "server/admin"].map((name) => import(`file://${folder}/${name}/mod.ts`)),
  );
  const { openNodeFiles } = await import(`file://${folder}/raft/disk/node_files.ts`);
  return {
    openNodeFiles,
    code: {
      openRaftJournal: raft.openRaftJournal,
      StreamingServer: server.StreamingServer,
      messagesOnly: store.messagesOnly,
      openFileStore: store.openFileStore,
      Administration: admin.Administration,
      Failover: (await server.loadFailover()).Failover,
    },
    remove: () => Deno.remove(folder, { recursive: true }),
  };
}

async function copy(path: string, folder: string, open: Set<Change>): Promise<void> {
  await Deno.mkdir(`${folder}/${path}`);
  for await (const { name, isDirectory } of Deno.readDir(new URL(path, SOURCES))) {
    const file = `${path}/${name}`;
    if (isDirectory) await copy(file, folder, open);
    else if (name.endsWith(".ts") && !name.endsWith("_test.ts")) {
      await Deno.writeTextFile(
        `${folder}/${file}`,
        changed(file, await Deno.readTextFile(new URL(file, SOURCES)), open),
      );
    }
  }
}

function changed(file: string, text: string, open: Set<Change>): string {
  for (const change of open) {
    if (change.file !== file) continue;
    if (text.split(change.find).length !== 2) throw new Error(`${file} does not have this once: ${change.find}`);
    text = text.replace(change.find, change.replace);
    open.delete(change);
  }
  return text;
}
