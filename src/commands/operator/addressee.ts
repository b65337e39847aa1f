/**
 * Finds the one cluster that admin commands may reach. Behind a nats-server, several clusters can have the same id, and all
 * of them would execute a command.
 */
import type { ReplyHead } from "../../protocol/administration.ts";
import { CommandFailed } from "../command.ts";
import { shown } from "./table.ts";

/**
 * Returns the server that requests must name, given the replies to a probe. It is empty if they need none: a server passes
 * its own cluster's commands to no other, and partitions share their channels. Throws CommandFailed for several clusters.
 */
export function addresseeOf(clusterId: string, replies: readonly ReplyHead[]): string {
  if (replies.some(({ is_local: isLocal }) => isLocal === true) || replies.every(({ shared }) => shared === true)) {
    return "";
  }
  const [only, ...others] = replies;
  if (only !== undefined && others.length === 0) return only.server;
  const names = replies.map(({ server, place }) =>
    `${shown(server)}${place === undefined ? "" : ` (${shown(place)})`}`
  );
  throw new CommandFailed(
    `several clusters have the id ${JSON.stringify(clusterId)}; the servers ${names.sort().join(" and ")} replied. ` +
      "Connect to a node of one cluster with -s",
  );
}
