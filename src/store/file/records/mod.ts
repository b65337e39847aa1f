/**
 * The files of typed records: a channel's `subs.dat` and `.notes`, the store's `clients.dat`, appended to, and compacted.
 * Knows what each record says.
 * Must not know messages, or how a corrupt file is recovered.
 */
export { ClientReplay, ClientsLog } from "./clients_log.ts";
export { FileMetadataLog, replayMetadata } from "./metadata_log.ts";
export { SubscriptionReplay } from "./subscription_records.ts";
export { FileSubscriptionsLog } from "./subscriptions_log.ts";
