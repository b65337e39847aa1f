/** Names the remedies before a node loads a state that may exhaust its memory, because a killed process logs nothing. */
import type { Replica } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";
import { shellWord } from "../../protocol/shell_word.ts";
import type { RaftDirectory } from "../disk/mod.ts";

export function reportOversized(
  { replica, directory: { wal }, log }: { replica: Replica; directory: RaftDirectory; log: Log },
  state: Uint8Array,
): void {
  const channel = replica.omissions?.oversizedIn(state);
  if (channel === undefined) return;
  log.error(
    `The state exceeds this node's memory budget, and ${
      channelLabel(channel)
    } takes the most. If the node runs out of ` +
      "memory, give it more. Or, if a majority runs, purge the stream there and start this node with an empty store. " +
      `Or else stop all nodes, and run each once with -cluster_force_delete ${shellWord(channel)} ` +
      "-cluster_force_members <all nodes>. List first the node whose log has the highest term, and then the highest " +
      `entry: this one ends in term ${wal.lastTerm} with entry ${wal.lastIndex}`,
  );
}
