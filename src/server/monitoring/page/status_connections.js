/** The connections of all nodes, as NATS reports them to the signed-in user. */

import { publish, session } from "./status_session.js";
import { counted, textOf } from "./status_text.js";

const PER_NODE_MAX = 1_024;

/** By the sort orders of `/connz`; the highest value comes first. */
const MEASURES = new Map([
  ["cid", (row) => -row.cid],
  ["subs", (row) => row.subscriptions],
  ["pending", (row) => row.pending_bytes],
  ["msgs_to", (row) => row.out_msgs],
  ["msgs_from", (row) => row.in_msgs],
  ["idle", (row) => -Date.parse(row.last_activity)],
  ["uptime", (row) => Date.parse(row.start)],
]);

/** The server logs each denial, so a denied request is not repeated. */
let denial;

/** Returns the fields that replace those of this node's `status`. */
export async function clusterConnections(status, query, length) {
  const local = (note) => ({ note, rows: status.rows.map((row) => ({ ...row, node: status.node_id })) });
  const only = "These are the connections of this node only";
  if (!session.user) return local(status.login ? `${only}. Sign in to see all nodes, and the users.` : `${only}.`);
  if (denial?.user === session.user) return local(`${only}: ${denial.message}`);
  try {
    return await merged(status, query, length);
  } catch ({ status: code, message }) {
    if (code === 403) denial = { user: session.user, message };
    return local(`${only}: ${message}`);
  }
}

async function merged({ nodes = [{}], offset, tabs }, query, length) {
  const sort = MEASURES.has(query.get("sort")) ? query.get("sort") : "cid";
  const search = query.get("search")?.toLowerCase() ?? "";
  const limit = search === "" ? Math.min(offset + length, PER_NODE_MAX) : PER_NODE_MAX;
  const data = JSON.stringify({ auth: true, internal: "false", sort, limit });
  const replies = await publish({ subject: "$SYS.REQ.SERVER.PING.CONNZ", data, replies: Math.max(1, nodes.length) });
  const pages = replies.map(({ bytes }) => JSON.parse(textOf(bytes)));
  for (const { error } of pages) if (error !== undefined) throw new Error(error.description);
  const all = pages.flatMap(({ server, data }) =>
    (data.connections ?? []).map((row) => ({ ...row, node: server.name }))
  );
  const total = pages.reduce((sum, { data }) => sum + data.total, 0);
  const measure = MEASURES.get(sort);
  const found = all.filter((row) =>
    [row.name, row.mqtt_client, row.authorized_user, row.account, row.ip, row.node].join("\n").toLowerCase().includes(
      search,
    )
  ).sort((a, b) => measure(b) - measure(a) || a.node.localeCompare(b.node));
  const notes = [
    `The connections that user ${session.user} may see, on ${counted(pages.length, "node")}.`,
    pages.length < nodes.length ? `${counted(nodes.length - pages.length, "node")} did not reply.` : "",
    limit === PER_NODE_MAX && all.length < total ? "Only the first 1,024 of each node are included." : "",
  ];
  return {
    ...{ rows: found.slice(offset, offset + length), note: notes.join(" "), isSearchable: true },
    total: limit === PER_NODE_MAX ? found.length : total,
    tabs: { ...tabs, connections: total },
  };
}
