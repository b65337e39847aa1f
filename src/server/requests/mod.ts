/**
 * Handles client requests (connect, subscribe, publish) and delivers messages.
 * Knows the replica, through which requests are committed, recorded and replied to.
 * Must not know which server led before, nor how requests survive a change of leader.
 */
export { ByteTable } from "./byte_table.ts";
export { DeadLetters } from "./dead_letters.ts";
export { Deliverer } from "./deliverer.ts";
export { EffectPerformer } from "./effect_performer.ts";
export { EarlyRequests } from "./early_requests.ts";
export { copyOf, replyTo } from "./inbound.ts";
export { commit, commitBarrier, type CommitDependencies } from "./ordered_commit.ts";
export { type PlainReplies } from "./publish_replies.ts";
export { PublishBatch } from "./publish_batch.ts";
export { Publisher } from "./publisher.ts";
export type { RefusalCounts, RefusedPublishes } from "./refused_publishes.ts";
export { ReplyLog } from "./reply_log.ts";
export { ARRIVAL_SKEW, isStreamPublish, RequestLedger } from "./request_ledger.ts";
export { type ClientRequest, clientRequests, type RequestHandlers, Router } from "./router.ts";
export { Sessions } from "./sessions.ts";
export { Subscriptions } from "./subscriptions.ts";
export type { PlainPublish } from "./publish_batch.ts";
export { type StreamWrite, StreamWrites } from "./stream_writes.ts";
