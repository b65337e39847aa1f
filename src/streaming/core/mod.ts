/**
 * The state of the machine, the effects that it returns, and the records and indexes that belong to that state.
 * Knows clients, channels, streams, subscriptions and consumers as data.
 * Must not know how operations change them.
 */
export {
  type AckState,
  ackStateKey,
  applyStoredNumbers,
  checkpointAckState,
  type ClockReading,
  storeAckState,
  storedDeadlines,
} from "./ack_state.ts";
export { correctTime, isAhead, publishTime, timestampsOf } from "./channel_time.ts";
export {
  checkpoint,
  checkpointIfDue,
  CheckpointLog,
  checkpointRemovals,
  isQuiescent,
  latestCheckpoint,
  readCheckpoints,
  recordRemovals,
  restateAll,
} from "./checkpoints.ts";
export { CommittedAcks } from "./committed_acks.ts";
export { ackFloorOf, countPending, cursorOf, pinAckFloor, startOf } from "./consumer_position.ts";
export {
  consumerKey,
  deliveredKey,
  forgetCounts,
  keepDelivered,
  recoverUndeliverable,
  redeliveriesKey,
  setUndeliverable,
  storeConsumer,
  storeDelivered,
  undeliverableKey,
} from "./consumer_records.ts";
export { Context, DELIVERY_BATCH, type MachineSettings, type StreamChange } from "./context.ts";
export {
  isCounted,
  isExhausted,
  recordRedeliveries,
  repeatsOf,
  repeatsOfPending,
  repeatWait,
} from "./delivery_limits.ts";
export { DispatchState } from "./dispatch_state.ts";
export type { Effect, StreamEffect, WakeKey } from "./effects.ts";
export { awaitsFirstDelivery, awaitsKeys, mayBeHeld, ordersByKey, releaseKey, reserve } from "./key_delivery.ts";
export { keyOf } from "./held_messages.ts";
export { KeyOrder } from "./key_order.ts";
export { LegacyRemovals, type RecordedRemovals } from "./legacy_removals.ts";
export {
  allConsumersOf,
  consumerIndexOf,
  countUndelivered,
  dropSelection,
  excludesAll,
  filtersOf,
  firstUndelivered,
  indexedSelectionOf,
  isForNone,
  selectInAdvance,
  type Selection,
  selectionOf,
} from "./selection.ts";
export { RecordedSet } from "./recorded_set.ts";
export type { Rollup, StagedPublish, StoredMessages } from "./staged_publish.ts";
export {
  asStream,
  type Channel,
  type Client,
  type Consumer,
  emptyState,
  hasIndex,
  type IndexedChannel,
  indexOf,
  isIndexed,
  type QueueGroup,
  refusalDuringRebuild,
  removesAcked,
  type RestoreMark,
  type State,
  type Stream,
  type StreamChannel,
  type StreamLimits,
  type StreamSubscription,
  type Subscription,
  withStream,
} from "./state.ts";
export {
  accountState,
  registerStream,
  streamsCapturing,
  streamsOf,
  unregisterStream,
  unregisterSubjects,
} from "./accounts.ts";
export { countUsage, reservedBytes, type StorageBytes } from "./stream_usage.ts";
export {
  ackWait,
  armAtMost,
  bringOnline,
  durableKey,
  forgetLeadership,
  freeSlots,
  isFull,
  isShared,
  isUnwanted,
  ownerOf,
  PENDING_UNLIMITED,
  pendingInOrder,
  queueRedelivery,
  recordDeadline,
  recordOf,
  setDeadline,
  sortDeadlines,
  subscriptionOf,
  takeOffline,
  takeOver,
  waitOfLatest,
} from "./subscription.ts";
export { beginning, subscriptionLine } from "./subscription_line.ts";
export { FIRST_RETRY } from "./subscription_state.ts";
export type { FastBatch } from "./fast_batch.ts";
export { applyScheduleRecords, readScheduleRecords, recordSchedules } from "./schedule_records.ts";
export { beginEviction, endEviction, type Evictions, needsEverySequence, totalEvictions } from "./evictions.ts";
export { isAckLate, misses } from "./late_acks.ts";
