/**
 * One streaming server: it receives requests, admits and commits them, and performs their effects.
 * Knows the ports, the protocol and the streaming machine.
 * Must not know which store, journal or NATS is plugged in.
 */
export * from "./monitoring/mod.ts";
export * from "./modes/mod.ts";
export { loadFailover } from "./failover/mod.ts";
export { StreamingServer } from "./server.ts";
export type { ServerDependencies, ServerSettings } from "./server_dependencies.ts";
export { type OfflineStore, offlineStoreOf, STORE_OFFLINE } from "./memory/mod.ts";
