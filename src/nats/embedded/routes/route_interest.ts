/** The interest that this server announces on a route. */
import { type Account, leafClustersAt, type OwnInterest } from "../delivery/mod.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import type { RoutePermissions } from "./route_permissions.ts";

/** The lines that are sent in one turn. The whole interest may have hundreds of thousands. */
const LINES_PER_TURN = 2_000;

/** The peer of the route. */
export interface InterestListener {
  readonly permissions: RoutePermissions;
  /** Whether it gets the interest of each leaf cluster separately, and so does not send a cluster its own messages. */
  readonly namesLeafClusters: boolean;
}

/**
 * Returns the line for a change of local interest; empty if a peer that gets only totals sees no change. `isFirst`
 * means that the peer does not know this interest yet.
 */
export function interestLine(
  account: Account,
  interest: OwnInterest,
  namesLeafClusters: boolean,
  isFirst = false,
): string {
  const { subject, queue, leafCluster, total } = interest;
  const count = namesLeafClusters ? interest.count : total;
  if (isFirst ? count === 0 : queue === undefined && !namesLeafClusters && total !== interest.count) return "";
  const isSeparate = namesLeafClusters && leafCluster !== "";
  const what = `${isSeparate ? `${leafCluster} ` : ""}${account.name} ${subject}${
    queue === undefined ? "" : ` ${queue}`
  }`;
  const verb = isSeparate ? "LS" : "RS";
  if (count === 0) return `${verb}- ${what}\r\n`;
  return queue === undefined ? `${verb}+ ${what}\r\n` : `${verb}+ ${what} ${count}\r\n`;
}

/**
 * Sends all local interest in batches. `pause` is awaited between them, and returns `false` if the route has closed.
 * Changes are sent concurrently, which is safe because each line is made from the current state.
 */
export async function announceAll(
  accounts: Iterable<Account>,
  { permissions, namesLeafClusters }: InterestListener,
  write: (bytes: Uint8Array) => void,
  pause: () => Promise<boolean>,
): Promise<void> {
  let lines = "";
  let told = 0;
  for (const account of accounts) {
    for (const { subject, queue, place } of account.tree.places()) {
      if (!permissions.mayTell(subject)) continue;
      const leafClusters = namesLeafClusters && place.remotes.length > 0 ? leafClustersAt(place) : [];
      for (const leafCluster of ["", ...leafClusters]) {
        lines += interestLine(
          account,
          account.ownInterest(place, subject, queue, leafCluster),
          namesLeafClusters,
          true,
        );
      }
      if (++told % LINES_PER_TURN !== 0) continue;
      write(latin1Bytes(lines));
      lines = "";
      if (!await pause()) return;
    }
  }
  if (lines !== "") write(latin1Bytes(lines));
}
