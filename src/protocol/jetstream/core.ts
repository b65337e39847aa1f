/**
 * The part of the vocabulary that applying an operation needs. A server without JetStream imports only this, and so does
 * not load the validation of requests.
 */
export type { ConsumerConfig } from "./consumer_config.ts";
export { isCopying } from "./copying.ts";
export type { ConsumerRecord, MessageIdRecord } from "./stream_state.ts";
export * from "./api_error.ts";
export { parseApiTime } from "./api_time.ts";
export * from "./batches.ts";
export * from "./counters.ts";
export { editHeaders } from "./header_edits.ts";
export { atomicTooLarge, PublishErrors } from "./publish_errors.ts";
export { JsonFields, parseRequest, WrongField } from "./json_fields.ts";
export { isLiteralSubject, isName, isSubject, MILLISECOND, SECOND, SUBJECTS_MAX } from "./names.ts";
export { SOURCE_HEADER, sourceKey, type StreamSource } from "./sources.ts";
export * from "./publish_headers.ts";
export {
  channelOf,
  deduplicatesSources,
  isChannel,
  messageLimit,
  STREAM_CHANNEL_PREFIX,
  type StreamConfig,
  takesIn,
} from "./stream_config.ts";
export { type RepublishRule, type SubjectRule } from "./stream_additions.ts";
export { readTtl } from "./message_ttl.ts";
export { recordedLimits, STREAM_KEY, streamLimits } from "./stream_limits.ts";
export { ScheduleErrors, scheduleProblem } from "./schedule_admission.ts";
export { producedHeaders, PURGE, readScheduleHeaders, type ScheduleHeaders } from "./schedule_headers.ts";
export { firstDueTime, nextDueTime, parseSchedulePattern, parseScheduleTime } from "./schedule_pattern.ts";
export { formatInZone, UTC } from "./time_zones.ts";
export { wantsCompression } from "./stream_compression.ts";
