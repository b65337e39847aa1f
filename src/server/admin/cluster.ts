/** The admin commands for cluster membership and leadership. */
import type { MemberChange } from "../../ports/journal.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";

const STANDALONE: Result = { kind: "refused", text: "this server is standalone: it belongs to no cluster" };

export function clusterCommands({ journal }: AdminDependencies): AdminHandlers {
  const change = (what: MemberChange) => async (request: AdminRequest): Promise<Result> => {
    if (journal.changeMembers === undefined) return STANDALONE;
    const problem = await journal.changeMembers(what, request.text("node"), request.flag("force"));
    return problem === undefined ? { kind: "done" } : { kind: "refused", text: problem };
  };
  const describe = (): Result => {
    const cluster = journal.describe?.();
    return cluster === undefined ? STANDALONE : { kind: "done", what: { cluster } };
  };
  return {
    "cluster.info": () => Promise.resolve(describe()),
    "cluster.add": change("adding"),
    "cluster.remove": change("removing"),
    "cluster.transfer": async (request) => {
      if (journal.handOver === undefined) return STANDALONE;
      // The node that led when the command was issued has already transferred leadership.
      if (request.text("from") !== journal.nodeId) return describe();
      const to = request.has("to") ? request.text("to") : undefined;
      const member = journal.describe?.().members.find(({ id }) => id === to);
      if (to !== undefined && member?.voter !== true) {
        return { kind: "refused", text: `the cluster has no node ${JSON.stringify(to)} that could lead` };
      }
      await journal.handOver(to);
      // This reply is sent only if this node still leads. Otherwise the new leader replies to the caller's retry.
      const text = to === undefined
        ? "nobody took over: the other nodes are down, or not up to date"
        : `node ${JSON.stringify(to)} did not take over: it is down, or not up to date`;
      return { kind: "refused", text };
    },
  };
}
