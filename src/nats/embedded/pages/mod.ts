/**
 * The monitoring pages of the NATS server, as functions of its state.
 * Knows the format of the Go server's pages, and reads the server through `shown_server.ts`.
 * Must not know HTTP, and must not change the server.
 */
export { accountTagView, userTokenView } from "./account_view.ts";
export { trafficOf } from "./accountz.ts";
export { clientFailures } from "./varz.ts";
export { ClosedClients } from "./closed_clients.ts";
export { viewOfSession } from "./connection_view.ts";
export { monitoringPage, monitoringPieces } from "./monitoring.ts";
export { timeText } from "./page_texts.ts";
export type { ShownServer } from "./shown_server.ts";
