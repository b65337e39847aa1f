/**
 * Cores that each break one rule, to prove that the simulation detects it. A mutant is the production source with one
 * edit, so the product needs no test switches.
 */
import type { CoreOptions, Raft } from "../../src/raft/core/mod.ts";

export interface Mutant {
  /** The rule that is broken. */
  readonly rule: string;
  /** The first seed to try; it exposed the bug when the mutant was written. */
  readonly seed: number;
  readonly changes: readonly Change[];
  /** Faults that expose the bug sooner. */
  readonly favourites?: readonly string[];
}

interface Change {
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

export const MUTANTS: readonly Mutant[] = [
  {
    rule: "messages wait until the vote and the term are durable",
    seed: 59,
    changes: [{
      file: "outbox.ts",
      find: "this.#messages.push({ message, after: this.unsavedHardState });",
      replace: "this.#messages.push({ message, after: 0 });",
    }],
  },
  {
    rule: "only entries of the own term are committed by counting",
    seed: 186,
    changes: [{ file: "leader.ts", find: " || log.termAt(index) !== state.term) return;", replace: ") return;" }],
  },
  {
    rule: "a learner counts for nothing",
    seed: 64,
    changes: [{ file: "progress.ts", find: "if (!member.voter) continue;", replace: "" }],
  },
  {
    rule: "a leader commits an entry of its own term before it changes the membership",
    seed: 116,
    changes: [{
      file: "membership_changes.ts",
      find: 'if (!this.#leader.termCommitted) return "term not committed";',
      replace: "",
    }],
  },
  {
    rule: "one change at a time",
    seed: 143,
    changes: [{
      file: "membership_changes.ts",
      find: 'return this.pending ? "change pending" : undefined;',
      replace: "return undefined;",
    }],
  },
  {
    rule: "an old append never shortens the log",
    seed: 140,
    changes: [{ file: "follower.ts", find: "if (held === entry.term) continue;", replace: "" }],
  },
  {
    rule: "a heartbeat's commit stays within what the follower holds",
    seed: 126,
    changes: [{
      file: "leader.ts",
      find: "const commit = Math.min(state.log.commit, Math.max(peer.match, peer.lost));",
      replace: "const commit = state.log.commit;",
    }],
  },
  {
    rule: "a vote needs a log that is complete enough",
    seed: 233,
    changes: [{
      file: "elections.ts",
      find: "return state.log.isUpToDate(lastIndex, lastTerm) && ",
      replace: "return ",
    }],
    favourites: ["isolateLeader", "healNetwork", "crash"],
  },
  {
    rule: "one vote a term",
    seed: 18,
    changes: [{
      file: "elections.ts",
      find: 'if (state.vote !== "" && state.vote !== message.from) return "voted";',
      replace: "",
    }],
  },
  {
    rule: "an acknowledged write counts only for what was not overwritten",
    seed: 198,
    changes: [{
      file: "log.ts",
      find: "for (const write of this.#writes) write.last = Math.min(write.last, index - 1);",
      replace: "",
    }],
  },
  {
    rule: "a new leader waits for the lease of the old one",
    seed: 153,
    changes: [{ file: "raft.ts", find: "new Leader(state, grants)", replace: "new Leader(state, [])" }],
    favourites: ["deposeByHint", "healNetwork"],
  },
  {
    rule: "a read is confirmed by a majority",
    seed: 113,
    changes: [{
      file: "lease.ts",
      find: "this.#pending[0]!.round <= round",
      replace: "this.#pending[0]!.round <= Infinity",
    }],
    favourites: ["deposeByHint", "healNetwork"],
  },
  {
    rule: "a wiped node is not the voter that it was",
    seed: 241,
    changes: [{
      file: "elections.ts",
      find: 'return isMemberAsked(state, message) ? undefined : "blank";',
      replace: "return undefined;",
    }, {
      file: "raft.ts",
      find: 'if (message.expected !== "" && message.expected !== state.incarnation) return;',
      replace: "",
    }, {
      file: "candidate.ts",
      find: 'if (member.incarnation !== "" && member.incarnation !== message.incarnation) return;',
      replace: "",
    }],
    favourites: ["wipe", "crash", "isolateLeader", "healNetwork"],
  },
  {
    rule: "a log that may lack acknowledged entries gives no vote",
    seed: 23,
    changes: [{
      file: "elections.ts",
      find: 'if (state.distrustLog) return "distrusted";',
      replace: "",
    }, {
      file: "node_state.ts",
      find: "if (!this.electable || this.distrustLog || this.left",
      replace: "if (!this.electable || this.left",
    }],
    favourites: ["loseEnd", "isolateLeader", "healNetwork"],
  },
  {
    rule: "what a heartbeat commits is equal at the leader",
    seed: 210,
    changes: [{
      file: "follower.ts",
      find: "if (held === commitTerm) state.commitThrough(commit);",
      replace: "state.commitThrough(Math.min(commit, log.lastIndex));",
    }],
    favourites: ["restoreBackup", "split", "healNetwork"],
  },
  {
    rule: "a disk that went back in time is noticed",
    seed: 25,
    changes: [{
      file: "follower.ts",
      find: "if ((commit > log.lastIndex || differs) && message.expected === state.incarnation) {",
      replace: "if (message.expected === '-') {",
    }, {
      file: "replication.ts",
      find: ": Math.min(refusal.lastIndex + 1, prevIndex) <= peer.match && peer.isAfterMatch(refusal.sequence);",
      replace: ": false;",
    }],
    favourites: ["restoreBackup", "split", "healNetwork"],
  },
  {
    rule: "a vote is for the process that asked, not for another process of the same name",
    seed: 53,
    changes: [{
      file: "elections.ts",
      find: "{ kind, reason, forTerm, guardTicks, guardLeader }, question.incarnation);",
      replace: "{ kind, reason, forTerm, guardTicks, guardLeader });",
    }],
    favourites: ["duplicate", "isolateLeader", "healNetwork", "pause"],
  },
  {
    rule: "no more is in flight to a follower than its window",
    seed: 76,
    changes: [{
      file: "progress.ts",
      find: "return this.#lastOf.length >= this.#limits.windowMessages || this.#bytes >= this.#limits.windowBytes;",
      replace: "return false;",
    }],
  },
  {
    rule: "what is not agreed on stays within its limit",
    seed: 235,
    changes: [{
      file: "leader.ts",
      find: "if (this.#uncommittedBytes > 0 && this.#uncommittedBytes + bytes > limits.uncommittedBytes) {",
      replace: "if (this.#uncommittedBytes < 0) {",
    }],
    favourites: ["isolateLeader", "changeDisks", "healNetwork"],
  },
  {
    rule: "no more is being applied than its limit",
    seed: 195,
    changes: [{ file: "apply_queue.ts", find: "this.#bytes < limits.applyBytes && ", replace: "" }],
  },
  {
    rule: "entries that nobody needs leave the memory",
    seed: 152,
    changes: [{ file: "raft.ts", find: "    log.shrinkCache(limits.cacheBytes);\n", replace: "" }],
  },
  {
    rule: "what is cut away is covered by a snapshot",
    seed: 26,
    changes: [{
      file: "raft.ts",
      find: "Math.min(log.snapshot.index, trailingAfter, log.applied, log.durable)",
      replace: "Math.min(trailingAfter, log.applied, log.durable)",
    }],
  },
];

const SOURCES = new URL("../../src/raft/core/", import.meta.url);

/** Creates cores that break the rule. `remove` deletes the mutated source. */
export interface MutatedCores {
  readonly makeCore: (options: CoreOptions) => Raft;
  remove(): Promise<void>;
}

export async function mutate(mutant: Mutant): Promise<MutatedCores> {
  const folder = await Deno.makeTempDir({ prefix: "raft_mutant_" });
  for await (const { name } of Deno.readDir(SOURCES)) {
    if (!name.endsWith(".ts") || name.endsWith("_test.ts")) continue;
    let text = (await Deno.readTextFile(new URL(name, SOURCES))).replaceAll(
      `"../../`,
      `"${new URL("../../", SOURCES)}`,
    );
    for (const { file, find, replace } of mutant.changes) {
      if (file !== name) continue;
      if (text.split(find).length !== 2) throw new Error(`${file} does not have this once: ${find}`);
      text = text.replace(find, replace);
    }
    await Deno.writeTextFile(`${folder}/${name}`, text);
  }
  const core = await import(`file://${folder}/mod.ts`) as { readonly Raft: typeof Raft };
  return {
    makeCore: (options) => new core.Raft(options),
    remove: () => Deno.remove(folder, { recursive: true }),
  };
}
