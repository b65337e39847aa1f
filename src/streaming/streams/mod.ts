/**
 * Channels and streams: creation, publishes, retention, purges and deletions.
 * Knows which messages a stream keeps, and which consumers are interested in them.
 * Must not know how messages are delivered.
 */
export {
  addChannel,
  channelLimits,
  createChannel,
  deleteChannel,
  expire,
  idled,
  keepChannel,
  logStream,
  newChannel,
  planChannel,
  publish,
  refusalToCreate,
  setLimits,
  startIdling,
  stopIdling,
} from "./channel.ts";
export { needsIndex } from "./index_building.ts";
export { removedRanges } from "./index_snapshot.ts";
export { isOfInterest, retainArrival } from "./arrivals.ts";
export { deleteMessage, forgetDeleted, recordAllDeleted, restoreDeleted } from "./message_deletion.ts";
export {
  type Copied,
  type CopiedTime,
  copiesRange,
  copyMark,
  type CopyProgress,
  copyProgress,
  identifications,
  identifyOrigin,
  type Micros,
  microsFromNanos,
  type OriginIdentity,
  recordOrigins,
  type RecoveredCopy,
  restartSource,
  restoreOrigins,
  restoreSourcePosition,
  setUntimedPosition,
} from "./mirror_positions.ts";
export { firstRefusalOfBatch } from "./batch_check.ts";
export { mayEndInTornBatch } from "./batch_recovery.ts";
export { counterBefore, loadCounter, restoreCounter } from "./counters.ts";
export { stage, unstage } from "./publish_conditions.ts";
export { conditionsOfCopy } from "./staged_message.ts";
export { purge } from "./purge.ts";
export { isLeftByRestore, markRestore, recoverRestoreMark } from "./restore_marks.ts";
export { type Arrival, goneAt, hasDormantTtls, limit, NEVER, recordsTtls, sizeOf, take, trim } from "./retention.ts";
export { concatenation, fieldOf, type Pieces, type Writing } from "./snapshot_pieces.ts";
export { addSchedule, enableSchedules, firingMark, loadSchedule, scheduleOf, schedulesOf } from "./schedules.ts";
export { afterStreamChange, beforeStreamChange, measured, refusalBySeal } from "./stream_changes.ts";
export { restoreStreamFrom, StreamSnapshot, writeStream } from "./stream_snapshot.ts";
export { readSummary, resume, type StreamSummary, summaryOf } from "./stream_summary.ts";
export {
  encodeStreamRecord,
  prepareSetStream,
  refusalToCapture,
  restoreStream,
  setStream,
  upgradeStream,
} from "./streams.ts";
export { markTime, needsMark, recoverTimeMarks, setTime, timeMarkRecords } from "./time_marks.ts";
