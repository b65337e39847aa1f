/** The status page's list of leaf nodes and hubs, with the sources that read from each. */
import { MILLISECOND } from "../../protocol/jetstream/mod.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import type { Monitored } from "./pages.ts";
import { sortedPage } from "./paging.ts";
import type { ListPage, ListQuery } from "./status_query.ts";

interface LeafRow {
  readonly id?: number;
  /** The server's name, the remote's addresses, or the domain if no server of it is connected to this node. */
  readonly name: string;
  readonly domain?: string;
  readonly account: string;
  readonly hub?: boolean;
  readonly address?: string;
  /** In milliseconds. */
  readonly rtt?: number;
  /** Milliseconds since the last contact. */
  readonly idle?: number | undefined;
  readonly error?: string | undefined;
  readonly sources?: number;
  /** The messages that its sources lag in all, as of their last contact. */
  readonly lag?: number;
}

/** The mirrors and sources of one account that read from one domain. */
interface DomainCopies {
  readonly domain: string;
  readonly account: string;
  sources: number;
  lag: number;
  idle: number | undefined;
  error: string | undefined;
}

/** Rows with an error come first. */
export function leafRows(server: Monitored, query: ListQuery): ListPage {
  const copies = copiesByDomain(server);
  const absent = new Map(copies);
  const rows: LeafRow[] = [];
  for (const { id, name, domain, account, isHub, address, roundTrip, idle } of server.leaves?.connections() ?? []) {
    const key = keyOf(account, domain);
    rows.push({ ...copies.get(key), id, name, domain, account, hub: isHub, address, rtt: roundTrip, idle });
    absent.delete(key);
  }
  for (const { name, account, error } of server.leaves?.remotes() ?? []) {
    if (error !== undefined) rows.push({ name, account, hub: true, error });
  }
  for (const each of absent.values()) rows.push({ ...each, name: each.domain });
  const found = rows.filter(({ name, domain = "" }) => `${name} ${domain}`.toLowerCase().includes(query.search));
  const rank = ({ error, lag = 0 }: LeafRow) => query.sort === "lag" ? lag : Number(error !== undefined);
  return {
    total: found.length,
    rows: sortedPage(found, (a, b) => rank(b) - rank(a) || byBytes(a.domain || a.name, b.domain || b.name), query),
  };
}

function keyOf(account: string, domain: string): string {
  return JSON.stringify([account, domain]);
}

/** Only the leader knows the state of mirrors and sources. */
function copiesByDomain({ streaming, jetstream, leader, account: own }: Monitored): Map<string, DomainCopies> {
  const found = new Map<string, DomainCopies>();
  if (jetstream === undefined || leader !== "here") return found;
  for (const channel of streaming.streams.values()) {
    const account = channel.stream.account || own;
    for (const { external, lag, active, error } of jetstream.sources(channel)) {
      const domain = /^\$JS\.([^.]+)\.API$/.exec(external?.api ?? "")?.[1];
      if (domain === undefined) continue;
      const key = keyOf(account, domain);
      const copies = found.get(key) ?? { domain, account, sources: 0, lag: 0, idle: undefined, error: undefined };
      found.set(key, copies);
      copies.sources++;
      copies.lag += lag;
      copies.error ??= error?.description;
      if (active >= 0) copies.idle = Math.min(copies.idle ?? Infinity, active / MILLISECOND);
    }
  }
  return found;
}
