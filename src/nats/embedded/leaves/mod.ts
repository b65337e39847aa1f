/**
 * Leaf nodes: servers that connect to a hub as a client would, and forward their clients' interest and messages.
 * Knows both sides of the leaf protocol, and reaches the server through `leaf_host.ts`.
 * Must not know clients, routes or monitoring pages.
 */
export type { LeafHost } from "./leaf_host.ts";
export { LeafPortFailed, type LeafTable, type LeafView, noLeaves } from "./leaf_table.ts";
export { MAX_WEB_SOCKET_MESSAGE, WEB_SOCKET_PATH } from "./leaf_urls.ts";

/** Only a server with leaf nodes or hubs loads their protocol. */
export function loadLeaves(): Promise<typeof import("./leaves.ts")> {
  return import("./leaves.ts");
}
