/** The interest that this server announces on a route. */
import { accountOnRoute } from "./account_names.ts";
import { type ByteText, byteText, joinBytes, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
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
  /** Whether it is a server of this project. */
  readonly sameKind: boolean;
}

/**
 * Returns the line for a change of local interest; empty if a peer that gets only totals sees no change. `isFirst`
 * means that the peer does not know this interest yet.
 */
export function interestLine(
  account: Account,
  interest: OwnInterest,
  { namesLeafClusters, sameKind }: Omit<InterestListener, "permissions">,
  isFirst = false,
): ByteText {
  const { subject, queue, leafCluster, total } = interest;
  const count = namesLeafClusters ? interest.count : total;
  if (isFirst ? count === 0 : queue === undefined && !namesLeafClusters && total !== interest.count) return NO_BYTES;
  const name = accountOnRoute(account.name, sameKind);
  const what = queue === undefined ? byteText`${name} ${subject}` : byteText`${name} ${subject} ${queue}`;
  const sign = count === 0 ? byteText`-` : byteText`+`;
  const line = namesLeafClusters && leafCluster !== ""
    ? byteText`LS${sign} ${leafCluster} ${what}`
    : byteText`RS${sign} ${what}`;
  return count === 0 || queue === undefined ? byteText`${line}\r\n` : byteText`${line} ${count}\r\n`;
}

/**
 * Sends all local interest in batches. `pause` is awaited between them, and returns `false` if the route has closed.
 * Changes are sent concurrently, which is safe because each line is made from the current state.
 */
export async function announceAll(
  accounts: Iterable<Account>,
  peer: InterestListener,
  write: (bytes: Uint8Array) => void,
  pause: () => Promise<boolean>,
): Promise<void> {
  const { permissions, namesLeafClusters } = peer;
  let lines: ByteText[] = [];
  let told = 0;
  for (const account of accounts) {
    for (const { subject, queue, place } of account.tree.places()) {
      if (!permissions.mayTell(subject)) continue;
      const leafClusters = namesLeafClusters && place.remotes.length > 0 ? leafClustersAt(place) : [];
      for (const leafCluster of [NO_BYTES, ...leafClusters]) {
        lines.push(interestLine(account, account.ownInterest(place, subject, queue, leafCluster), peer, true));
      }
      if (++told % LINES_PER_TURN !== 0) continue;
      write(latin1Bytes(joinBytes(lines)));
      lines = [];
      if (!await pause()) return;
    }
  }
  const rest = joinBytes(lines);
  if (rest !== "") write(latin1Bytes(rest));
}
