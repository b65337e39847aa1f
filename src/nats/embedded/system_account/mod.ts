/**
 * The system account: events, and replies to tools such as `nats server list`.
 * Knows the monitoring pages and the connections.
 * Must not know sockets, or what clients' messages mean.
 */
export { leafView, requesterView, serverView, userView } from "./event_texts.ts";
export { SystemAccount, type SystemHost } from "./system_account.ts";
