/**
 * What the server decides: who is connected, which messages go to whom, and when again.
 * Knows the protocol's words; state goes in and comes out as plain data and effects.
 * Must not know clocks, sockets, files, stores, consensus, or whether it runs standalone.
 *
 * `inspection.ts` is imported directly, because a running server seldom needs it.
 */
export { copiedBy, COPY_PREFIX, copyKey, deadLetterChannelOf } from "./delivery/mod.ts";
export {
  admitClose,
  admitConnect,
  admitPing,
  admitSubscribe,
  admitUnsubscribe,
  askedStart,
  attachmentOf,
  type Backlog,
  backlogOf,
  type Destination,
  type Durable,
  durableOf,
  durablesOf,
  inboxOf,
  type Leader,
  missedBy,
  movedTo,
  namesOf,
  sharedDurable,
  startTime,
  unclaimedOf,
} from "./stan/mod.ts";
export {
  accountState,
  ackFloorOf,
  ackWait,
  allConsumersOf,
  asStream,
  type Channel,
  type Client,
  type Consumer,
  countPending,
  cursorOf,
  DELIVERY_BATCH,
  type Effect,
  emptyState,
  excludesAll,
  filtersOf,
  hasIndex,
  type IndexedChannel,
  indexedSelectionOf,
  indexOf,
  isAhead,
  isIndexed,
  ownerOf,
  type QueueGroup,
  recordOf,
  redeliveriesKey,
  refusalDuringRebuild,
  removesAcked,
  reservedBytes,
  selectionOf,
  type State,
  type StorageBytes,
  type StoredMessages,
  type Stream,
  type StreamChannel,
  type StreamEffect,
  streamsCapturing,
  streamsOf,
  type Subscription,
  timestampsOf,
} from "./core/mod.ts";
export {
  ackCapacity,
  consumerGroup,
  consumerInUse,
  hasDeliveries,
  priorDeliveries,
  purgeFilterOf,
} from "./consumers/mod.ts";
export {
  conditionsOfCopy,
  type Copied,
  type CopiedTime,
  copiesRange,
  copyMark,
  type CopyProgress,
  copyProgress,
  firingMark,
  firstRefusalOfBatch,
  goneAt,
  hasDormantTtls,
  identifications,
  isOfInterest,
  type Micros,
  microsFromNanos,
  needsIndex,
  NEVER,
  type OriginIdentity,
  readSummary,
  recordsTtls,
  refusalToCapture,
  removedRanges,
  scheduleOf,
  schedulesOf,
  setUntimedPosition,
  sizeOf,
  type StreamSummary,
  summaryOf,
} from "./streams/mod.ts";
export {
  ChannelContents,
  ID_BYTES,
  IDS_MAX,
  memoryOfSubject,
  MessageExpiries,
  ROW_BYTES,
  type StreamContents,
  type Subject,
  type SubjectMessages,
  SubjectPatterns,
  TTL_BYTES,
} from "./contents/mod.ts";
export {
  countMemory,
  MEMORY_OF,
  memoryOfDefinition,
  memoryOfMessages,
  memoryOfReaders,
  memoryOfRecord,
  MESSAGES_MIN,
  STAN_CLIENTS_MIN,
} from "./memory_use.ts";
export { standaloneRecords } from "./standalone_records.ts";
export { loadingChannel } from "./stream_load.ts";
export { DIGEST_SCHEME } from "./digest.ts";
export * from "./machine.ts";
export * from "./recovery/mod.ts";
export {
  type ChannelSnapshot,
  decodeSnapshot,
  decodeSnapshotInSteps,
  recentPublishes,
  SnapshotWriter,
  type StateSnapshot,
} from "./snapshot/mod.ts";
export { counterBefore, isLeftByRestore, mayEndInTornBatch, restoreCounter } from "./streams/mod.ts";
export { needsMark, timeMarkRecords } from "./streams/mod.ts";
export type { Evictions } from "./core/mod.ts";
export { Agenda, type Watched } from "./agenda.ts";
export { ChannelChanges } from "./snapshot/mod.ts";
