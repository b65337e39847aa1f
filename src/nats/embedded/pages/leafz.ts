/** `/leafz`: the connections with hubs and leaf nodes. */
import { LazyList } from "../../../protocol/json/json_page.ts";
import type { LeafView } from "../leaves/mod.ts";
import { booleanParameter, readable, spanText, timeText } from "./page_texts.ts";
import type { ShownServer } from "./shown_server.ts";

/** The page's object; with `acc` only connections of that account. Throws BadParameter. */
export function leafz(server: ShownServer, query: URLSearchParams): object {
  const withSubjects = booleanParameter(query, "subs");
  const account = query.get("acc") ?? "";
  const leaves = server.leaves.list().filter(({ accountName }) => account === "" || accountName === account);
  return {
    server_id: server.serverId,
    now: timeText(server.clock.wall()),
    leafnodes: leaves.length,
    // The Go STAN server has `null` for none, and nats-server 2.14 an empty list.
    leafs: leaves.length === 0 && server.options.jetstream !== true
      ? null
      : leaves.map((leaf) => view(leaf, withSubjects)),
  };
}

function view(leaf: LeafView, withSubjects: boolean) {
  const { interests } = leaf;
  return {
    id: leaf.id,
    name: leaf.remoteName,
    is_spoke: leaf.relation === "hub",
    account: leaf.accountName,
    ip: leaf.host,
    port: leaf.port,
    rtt: spanText(leaf.roundTrip),
    in_msgs: leaf.inMessages,
    out_msgs: leaf.outMessages,
    in_bytes: leaf.inBytes,
    out_bytes: leaf.outBytes,
    subscriptions: interests.length,
    ...(withSubjects && interests.length > 0
      ? { subscriptions_list: new LazyList(interests, ({ subject }) => readable(subject)) }
      : {}),
    ...(leaf.compression === "" ? {} : { compression: leaf.compression }),
    ...(leaf.proxyKey === undefined ? {} : { proxy: { key: leaf.proxyKey } }),
  };
}
