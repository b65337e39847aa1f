/** Journals that only recover a server's state, without running it. */
import type { InheritedState } from "../../ports/predecessor.ts";
import { openStoppedNode, type StoppedNode } from "../../raft/mod.ts";
import type { JournalPlugin } from "../registry.ts";
import { SoloJournal } from "../../server/solo_journal.ts";
import { optionsOf, raftJournal } from "./raft_journal.ts";
import { soloJournal } from "./solo_journal.ts";

/** The state of a stopped server. `node` is set for a cluster node. */
export interface StoppedServer {
  readonly state: InheritedState;
  readonly node: StoppedNode | undefined;
}

/** Returns journals that call `use` once the whole state has been recovered. */
export function stoppedJournals(
  use: (server: StoppedServer) => void | Promise<void>,
): { readonly solo: JournalPlugin; readonly raft: JournalPlugin } {
  const solo: JournalPlugin = {
    ...soloJournal,
    open: ({ system: { clock }, onFatal }) => {
      const journal = new SoloJournal({ clock, firstIndex: 1, onFatal: (failure) => onFatal(failure.message, 1) });
      journal.start = async (replica) => await use({ state: replica.records!(), node: undefined });
      return journal;
    },
  };
  const raft: JournalPlugin = {
    ...raftJournal,
    open(context) {
      const { files, clock, random, log } = context.system;
      const ports = { files, clock, random, log };
      return openStoppedNode(optionsOf(context), ports, (node) => use({ state: node.state, node }));
    },
  };
  return { solo, raft };
}
