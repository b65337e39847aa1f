/**
 * Stores snapshots, and transfers snapshots and their messages between nodes. This folder does not decide when one is
 * taken or installed, and does not interpret its state.
 */
export { Abandoned, Backfill, type IsDeleted } from "./backfill.ts";
export { BulkClient } from "./bulk_client.ts";
export { BulkService } from "./bulk_service.ts";
export { ChannelLifetimes } from "./channel_lifetimes.ts";
export { chooseSnapshot } from "./snapshot_choice.ts";
export { fetchFromPeers, type WantedMessages } from "./peer_fetch.ts";
export { SnapshotTransfer } from "./snapshot_transfer.ts";
export type { Snapshot } from "./snapshot_format.ts";
export { Snapshots } from "./snapshots.ts";
