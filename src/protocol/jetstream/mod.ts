/**
 * The vocabulary of the JetStream API: stream and consumer configurations, their validation, publish headers and errors.
 * Knows JSON, headers and subjects.
 * Must not know channels, or how a request is carried out.
 */
export * from "./core.ts";
export * from "./streams/loaded_stream.ts";
export * from "./streams/stream_state.ts";
export { extendedSettingOf, pauseLeft, refusalToChangeConsumer, samplePercent } from "./consumers/consumer_config.ts";
export { ORDER_NEEDS_INDEX } from "./consumers/consumer_metadata.ts";
export {
  changedByLimits,
  readConsumerConfig,
  readStoredConsumerConfig,
  refusalOfConsumerNames,
} from "./consumers/consumer_request.ts";
export { isSameConsumer, isSameStream, shownConsumerConfig, shownStreamConfig } from "./shown_config.ts";
export {
  FIRST_SEQUENCE_MAX,
  readStoredStreamConfig,
  readStreamConfig,
  readStreamConfigInSteps,
} from "./streams/stream_request.ts";
export { randomTransformOf, refusalToChange, settingOfNewerRelease } from "./streams/stream_update.ts";
export { keywordRanges, refusalOfHeaders, sourceHeaderRanges } from "./publish/header_admission.ts";
export { extendedPublishOption } from "./streams/publish_options.ts";
export { isInRepublishCycle, timesRepublishedBy } from "./streams/republish_cycles.ts";
export {
  type Priorities,
  type PriorityOptions,
  readPriorityOptions,
  refusalOfPriorityOptions,
} from "./consumers/priority_groups.ts";
export { Names } from "./unique_names.ts";
export { destinationSetting, grantedReach, provenanceOf, reachOf, withReach } from "./destinations.ts";
export { skipsFullQueues } from "./consumers/consumer_metadata.ts";
