/**
 * Leaf nodes: servers that connect to a hub as a client would, and pass on what their own clients want and say.
 * Knows both sides of the leaf protocol; the server is asked through `leaf_host.ts`.
 * Must not know: clients, members of the cluster, or monitoring pages.
 */
export type { LeafHost } from "./leaf_host.ts";
export { LeafPortFailed, listenForLeaves } from "./leaf_port.ts";
export { type LeafTable, type LeafView, noLeaves } from "./leaf_table.ts";
export { checkLeafNodes, Leaves } from "./leaves.ts";
export { MAX_WEB_SOCKET_MESSAGE, WEB_SOCKET_PATH } from "./leaf_urls.ts";
