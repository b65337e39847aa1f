/**
 * Handles a node that stored messages in standalone mode. In a larger cluster, committed entries would overwrite them,
 * so they enter the log only if this node is the only member.
 */
import { StartFailed } from "../../protocol/errors.ts";
import { shellWord } from "../../protocol/shell_word.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { isSoleVoter } from "./store_repair.ts";

export function notInLog(nodeId: string): string {
  return `node ${nodeId} has stored messages while it ran without -clustered, which are not in its cluster's log`;
}

/** Throws StartFailed unless this node is its cluster's only member. */
export function refuseStandaloneStore(directory: RaftDirectory): void {
  const { member: { nodeId }, predecessor, stateLoss } = directory;
  const drop = "To do without these messages, start it with an empty store";
  if (predecessor !== undefined || stateLoss !== undefined) {
    throw new StartFailed(`${notInLog(nodeId)}. Go on without -clustered. ${drop}`);
  }
  if (isSoleVoter(directory)) return;
  throw new StartFailed(
    `${
      notInLog(nodeId)
    }: among others they would be lost. To go on with all that this node holds, stop the other nodes, ` +
      `run this command line once with -cluster_force_members ${
        shellWord(nodeId)
      }, then start it as usual: the others join it with ` +
      `empty stores. ${drop}`,
  );
}
