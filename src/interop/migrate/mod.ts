/**
 * Migrates channels, durables and queue groups to another JetStream server without downtime.
 * Knows `@nats-io/jetstream`, the admin protocol and the ports.
 * Must not know how the streaming servers are reached, or anything about them besides their replies.
 */
export { messagesIn, type Row } from "./channel_message.ts";
export { Bridge } from "./bridge.ts";
export { ChannelCopier } from "./channel_copier.ts";
export { compare, type Comparison } from "./comparison.ts";
export { CopyFailed } from "./copy_failed.ts";
export { Copying } from "./copying.ts";
export { Handover } from "./handover.ts";
export { Pace } from "./pace.ts";
export { type ConsumerPlan, type Plan, Planner, refusalToCopy, type StreamPlan } from "./plan.ts";
export { planText, readPlan } from "./plan_file.ts";
export type { Source } from "./source.ts";
export { Target } from "./target.ts";
export { compareWhole } from "./whole_comparison.ts";
export { copyWhole, type WholeCopies } from "./whole_streams.ts";
