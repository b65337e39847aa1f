/**
 * The state of one server and its messages: committed operations are stored and applied, and their effects are
 * performed.
 * Knows the streaming machine, the store and the journal by their contracts.
 * Must not know requests: what clients sent reaches it as operations.
 */
export { firstYounger } from "./aged_messages.ts";
export { ClusterTime } from "./cluster_time.ts";
export { recoveredWithCompression } from "./compressed_log.ts";
export { Expiry } from "./expiry.ts";
export { Losses } from "./losses.ts";
export { MessageReader } from "./message_reader.ts";
export { Outbound, type Performers } from "./outbound.ts";
export { pendingTimes, type TimeOf } from "./pending_times.ts";
export { type PinnedStream, pinStream, whenUnstaged } from "./snapshots/pinned_streams.ts";
export { Recorder } from "./recorder.ts";
export { Replica, type ReplicaListener } from "./replica.ts";
export { type Removals, withEvictions } from "./removals.ts";
export { fieldsUnder, packStored, splitStored } from "./stored_message.ts";
export { TimeRecorder } from "./time_recorder.ts";
export { TimedPublishes } from "./timed_publishes.ts";
export { Timers } from "./timers.ts";
export { PAUSED_DELIVERY_RETRY } from "./write_policy.ts";
export { AgingAgenda } from "./aging_agenda.ts";
