/**
 * The vocabulary of the JetStream API: stream and consumer configurations, their validation, publish headers and errors.
 * Knows JSON, headers and subjects.
 * Must not know channels, or how a request is carried out.
 */
export * from "./api_error.ts";
export * from "./loaded_stream.ts";
export * from "./stream_state.ts";
export { parseApiTime } from "./api_time.ts";
export {
  type ConsumerConfig,
  extendedSettingOf,
  pauseLeft,
  refusalToChangeConsumer,
  samplePercent,
} from "./consumer_config.ts";
export { ORDER_NEEDS_INDEX } from "./consumer_metadata.ts";
export {
  changedByLimits,
  consumerNamesProblem,
  readConsumerConfig,
  readStoredConsumerConfig,
} from "./consumer_request.ts";
export { isSameConsumer, isSameStream, shownConsumerConfig, shownStreamConfig } from "./shown_config.ts";
export {
  FIRST_SEQUENCE_MAX,
  readStoredStreamConfig,
  readStreamConfig,
  readStreamConfigInSteps,
} from "./stream_request.ts";
export { refusalToChange, settingOfNewerRelease } from "./stream_update.ts";
export { headersProblem, keywordRanges, sourceHeaderRanges } from "./header_admission.ts";
export * from "./batches.ts";
export * from "./counters.ts";
export { editHeaders } from "./header_edits.ts";
export { atomicTooLarge, PublishErrors } from "./publish_errors.ts";
export { extendedPublishOption } from "./publish_options.ts";
export { isInRepublishCycle, timesRepublishedBy } from "./republish_cycles.ts";
export {
  type Priorities,
  type PriorityOptions,
  readPriorityOptions,
  refusalOfPriorityOptions,
} from "./priority_groups.ts";
export { JsonFields, WrongField } from "./json_fields.ts";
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
export { Names } from "./unique_names.ts";
export { recordedLimits, STREAM_KEY, streamLimits } from "./stream_limits.ts";
export { ScheduleErrors, scheduleProblem } from "./schedule_admission.ts";
export { producedHeaders, PURGE, readScheduleHeaders, type ScheduleHeaders } from "./schedule_headers.ts";
export { firstDueTime, nextDueTime, parseSchedulePattern, parseScheduleTime } from "./schedule_pattern.ts";
export { formatInZone, UTC } from "./time_zones.ts";
export { wantsCompression } from "./stream_compression.ts";
