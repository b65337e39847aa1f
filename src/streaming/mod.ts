/**
 * What the server decides: who is connected, which messages go to whom, and when again.
 * Knows the protocol's words; state goes in and comes out as plain data and effects.
 * Must not know clocks, sockets, files, stores, agreement, or whether it runs alone.
 */
export * from "./administration.ts";
export * from "./admission.ts";
export { type Backlog, backlogsOf, namesOf } from "./backlog.ts";
export { isAhead, publishTime, timestampsOf } from "./channel_time.ts";
export { ackFloorOf, countPending, cursorOf } from "./consumer_position.ts";
export { redeliveriesKey } from "./consumer_records.ts";
export { consumerGroup, consumerInUse } from "./consumers.ts";
export { DELIVERY_BATCH } from "./context.ts";
export { ackRoom, hasDeliveries, priorDeliveries } from "./dispatch.ts";
export { copyMark } from "./mirror_positions.ts";
export { COPY_PREFIX, copyKey } from "./dead_letters.ts";
export { removedRanges } from "./index_snapshot.ts";
export { conditionsOfCopy } from "./publish_conditions.ts";
export { isLeft } from "./message_deletion.ts";
export { ChannelContents } from "./channel_contents.ts";
export { type Arrival, goneAt, isStrict, sizeOf } from "./retention.ts";
export type { StreamContents } from "./stream_contents.ts";
export type { Replay } from "./stream_replay.ts";
export { reservedBytes, type StorageBytes } from "./stream_usage.ts";
export { findRemovable, removesAcked } from "./interest_retention.ts";
export { filtersOf, selectionOf } from "./selection.ts";
export { needsIndex, refusalToCapture } from "./streams.ts";
export { DIGEST_SCHEME } from "./digest.ts";
export * from "./effects.ts";
export * from "./machine.ts";
export { type Destination, inboxOf, movedTo } from "./moved.ts";
export { type KnownPublishes } from "./recent_publishes.ts";
export * from "./recovery.ts";
export { type ChannelSnapshot, decodeSnapshot, SnapshotWriter, type StateSnapshot } from "./snapshot.ts";
export { durableOf, sharedDurable } from "./shared_durables.ts";
export * from "./start_position.ts";
export * from "./state.ts";
export { ackWait, ownerOf, recordOf } from "./subscription.ts";
export { readSummary, type StreamSummary, summaryOf } from "./stream_summary.ts";
export * from "./subscription_condition.ts";
