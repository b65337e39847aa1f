/**
 * The messages that a stream holds, without their bytes: one interface, a channel-backed and an indexed implementation.
 * Knows sequences, subjects, sizes and TTLs.
 * Must not know consumers, subscriptions or the rest of the state.
 */
export { ChannelContents } from "./channel_contents.ts";
export { DeletedSequences } from "./deleted_sequences.ts";
export type { IndexWatcher } from "./index_watcher.ts";
export { ID_BYTES, type IdRun, IDS_MAX, MessageIds, type StoredId } from "./message_ids.ts";
export { type ExpiryPage, MessageExpiries } from "./message_ttl.ts";
export type { RemovedMessage, StreamContents, SubjectMessages } from "./stream_contents.ts";
export type { Subject } from "./subject.ts";
export { ROW_BYTES, SubjectIndex, TTL_BYTES } from "./subject_index.ts";
export { memoryOfSubject } from "./subject_table.ts";
export { SubjectPatterns } from "./subject_patterns.ts";
export { countSubjects, findLastMatch, oldestLastValue } from "./subject_search.ts";
export { MessageSchedules, type ScheduleChanges } from "./message_schedules.ts";
export type { IdCutoff } from "./message_ids.ts";
