/**
 * The part of the vocabulary that applying an operation needs. A server without JetStream imports only this, and so does
 * not load the validation of requests.
 */
export type { ConsumerConfig } from "./consumers/consumer_config.ts";
export { isCopying } from "./streams/copying.ts";
export type { ConsumerRecord, MessageIdRecord } from "./streams/stream_state.ts";
export * from "./api_error.ts";
export { parseApiTime } from "./api_time.ts";
export * from "./publish/batches.ts";
export * from "./publish/counters.ts";
export { editHeaders } from "./publish/header_edits.ts";
export { atomicTooLarge, PublishErrors } from "./publish/publish_errors.ts";
export { JsonFields, parseRequest, WrongField } from "./json_fields.ts";
export { isLiteralSubject, isName, isSubject, MILLISECOND, SECOND, SUBJECTS_MAX } from "./names.ts";
export { SOURCE_HEADER, sourceKey, type StreamSource } from "./streams/sources.ts";
export * from "./publish/publish_headers.ts";
export {
  channelOf,
  deduplicatesSources,
  isChannel,
  messageLimit,
  STREAM_CHANNEL_PREFIX,
  type StreamConfig,
  takesIn,
} from "./streams/stream_config.ts";
export { type RepublishRule, type SubjectRule } from "./streams/stream_additions.ts";
export { readTtl } from "./publish/message_ttl.ts";
export { recordedLimits, STREAM_KEY, streamLimits } from "./streams/stream_limits.ts";
export { refusalOfSchedule, ScheduleErrors } from "./publish/schedule_admission.ts";
export { producedHeaders, PURGE, readScheduleHeaders, type ScheduleHeaders } from "./publish/schedule_headers.ts";
export { firstDueTime, nextDueTime, parseSchedulePattern, parseScheduleTime } from "./publish/schedule_pattern.ts";
export { formatInZone, UTC } from "./publish/time_zones.ts";
export { wantsCompression } from "./streams/stream_compression.ts";
