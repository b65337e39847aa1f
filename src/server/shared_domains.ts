/** Finds leaf nodes that have the same JetStream domain without being one cluster. A copy reads from at most one of them. */
import type { LeafConnectionState } from "../ports/leaf_links.ts";
import type { State } from "../streaming/mod.ts";

/** Returns a warning for each such domain that a mirror or source reads from. */
export function sharedDomains(leaves: readonly LeafConnectionState[], { streams }: Pick<State, "streams">): string[] {
  // The streams of the streaming account do not name it.
  const isRead = ({ domain, account: own }: LeafConnectionState) =>
    streams.values().some(({ stream: { account, config: { mirror, sources = [] } } }) =>
      (account || own) === own &&
      [mirror, ...sources].some((origin) => origin?.external?.api === `$JS.${domain}.API`)
    );
  const groups = Map.groupBy(leaves.filter(({ domain }) => domain !== ""), (each) => `${each.account} ${each.domain}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    const other = others.find(({ cluster }) => cluster === "" || cluster !== first?.cluster);
    if (first === undefined || other === undefined || !isRead(first)) return [];
    const places = `${first.address} and ${other.address}`;
    return `unrelated leaf nodes at ${places} have the domain ${
      JSON.stringify(first.domain)
    }, so they cannot both be copied`;
  });
}
