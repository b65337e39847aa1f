/**
 * Imports and exports between accounts. An import is interest in the exporting account, so routes carry it like any
 * other.
 * Knows subjects, subscriptions and requesters.
 * Must not know sessions, sockets or permissions.
 */
export { RemoteLatency } from "./remote_latency.ts";
export { AccountImports, type ImportHost } from "./account_imports.ts";
export { withoutRequestInfo, withRequesterOf } from "./request_info.ts";
export { ImportSubscription } from "./import_subscription.ts";
export { ServiceImport } from "./service_import.ts";
export { StreamImporter } from "./stream_imports.ts";
