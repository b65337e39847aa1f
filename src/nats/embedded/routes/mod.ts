/**
 * Routes to the other NATS servers of a cluster: the mesh, and the exchange of interest and messages.
 * Knows the route protocol, gossip and dialing, and reaches the server through `route_host.ts`.
 * Must not know clients, their permissions, or monitoring pages.
 */
export { effectiveCluster, fixedInCluster } from "./cluster_reload.ts";
export type { RouteHost } from "./route_host.ts";
export { noRoutes, RoutePortFailed, type RouteTable, type RouteView } from "./route_table.ts";
export type { Routes } from "./routes.ts";

/** Only a server with a `cluster` block loads the route protocol. */
export function loadRoutes(): Promise<typeof import("./routes.ts")> {
  return import("./routes.ts");
}
