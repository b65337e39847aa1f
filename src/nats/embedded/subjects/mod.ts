/**
 * Subject matching: the tree, its cache, and the rules for patterns.
 * Knows tokens, wildcards, queue groups and weights.
 * Must not know connections, or the contents of messages.
 */
export { type Interest, RemoteInterest } from "./interest.ts";
export { isSingleField, publishable } from "./publishable.ts";
export { SubjectCache } from "./subject_cache.ts";
export { covers } from "../../../protocol/subjects/subjects.ts";
export {
  ACKS,
  acksInDomain,
  BUCKETS,
  CALLOUT_INBOX,
  CALLOUT_SUBJECT,
  JETSTREAM_API,
  splitEntry,
  USER_INFO,
  wireEntries,
  withoutDomain,
} from "./subject_rules.ts";
export {
  hasWhitespace,
  type Match,
  type MatchedGroup,
  NO_MEMORY_TO_SUBSCRIBE,
  type Place,
  SubjectTree,
  validLiteral,
  validSubject,
} from "./subject_tree.ts";
export { NatsSubscription, sidKey, type Target } from "./nats_subscription.ts";
