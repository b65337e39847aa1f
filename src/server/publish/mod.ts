/**
 * The way into the log, shared by all protocols: publishes are batched, committed in arrival order and replied to.
 * Must not know subscriptions or consumers, nor which server led before.
 */
export { ByteTable } from "./byte_table.ts";
export { earlyRequestKey, EarlyRequests } from "./early_requests.ts";
export { copyOf, decoded, type Decoder, replyTo } from "./inbound.ts";
export { commit, commitBarrier, type CommitDependencies } from "./ordered_commit.ts";
export { type PlainReplies } from "./publish_replies.ts";
export { PublishBatch } from "./publish_batch.ts";
export { type KnownPublishes, Publisher, type PublishObserver } from "./publisher.ts";
export { refusedClose, refusedConnect, refusedSubscribe, refusedUnsubscribe } from "./refusal_lines.ts";
export type { RefusalCounts, RefusedPublishes } from "./refused_publishes.ts";
export { ReplyLog } from "./reply_log.ts";
export { isStreamPublish, RequestLedger } from "./request_ledger.ts";
export type { PlainPublish } from "./publish_batch.ts";
export { type StreamWrite, StreamWrites } from "./stream_writes.ts";
