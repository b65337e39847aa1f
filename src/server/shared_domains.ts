/** Finds leaf nodes that have the same JetStream domain without being one cluster. A copy reads from at most one of them. */
import type { LeafConnectionState } from "../ports/leaf_links.ts";
import type { Millis } from "../protocol/units.ts";
import type { State } from "../streaming/mod.ts";

/** A connection notes a contact up to this much later. */
const CONTACT_DELAY: Millis = 3_000;

/** Returns a warning for each such domain that a mirror or source reads from. */
export function sharedDomains(leaves: readonly LeafConnectionState[], { streams }: Pick<State, "streams">): string[] {
  // The streams of the streaming account do not name it.
  const isRead = ({ domain, account: own }: LeafConnectionState) =>
    streams.values().some(({ stream: { account, config: { mirror, sources = [] } } }) =>
      (account || own) === own &&
      [mirror, ...sources].some((origin) => origin?.external?.api === `$JS.${domain}.API`)
    );
  const groups = Map.groupBy(leaves.filter(({ domain }) => domain !== ""), (each) => `${each.account} ${each.domain}`);
  return [...groups.values()].flatMap((group) => {
    // The connection of a host that has lost power stays open for a while after its next one.
    const newest = group.reduce((least, { age }) => Math.min(least, age), Infinity);
    const [first, ...others] = group.filter(({ age, idle }) => age === newest || idle + CONTACT_DELAY <= newest);
    const other = others.find(({ cluster }) => cluster === "" || cluster !== first?.cluster);
    if (first === undefined || other === undefined || !isRead(first)) return [];
    const places = `${first.address} and ${other.address}`;
    const domain = JSON.stringify(first.domain);
    return `unrelated leaf nodes at ${places} have the domain ${domain}, so they cannot both be copied`;
  });
}
