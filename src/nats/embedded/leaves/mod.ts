/**
 * Leaf nodes: servers that connect to a hub as a client would, and forward their clients' interest and messages.
 * Knows both sides of the leaf protocol, and reaches the server through `leaf_host.ts`.
 * Must not know clients, routes or monitoring pages.
 */
export type { LeafHost } from "./leaf_host.ts";
export { LeafPortFailed, listenForLeaves } from "./leaf_port.ts";
export { type LeafTable, type LeafView, noLeaves } from "./leaf_table.ts";
export { checkLeafNodes, Leaves } from "./leaves.ts";
export { MAX_WEB_SOCKET_MESSAGE, WEB_SOCKET_PATH } from "./leaf_urls.ts";
