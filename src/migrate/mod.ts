/**
 * Takes channels, durables and queue groups to JetStream while everything runs.
 * Knows `@nats-io/jetstream`, the words of operators' orders, and the ports.
 * Must not know how the streaming servers are reached, nor anything of them besides their answers.
 */
export { messagesIn, type Row } from "./channel_message.ts";
export { Bridge } from "./bridge.ts";
export { ChannelCopier } from "./channel_copier.ts";
export { compare, type Comparison } from "./comparison.ts";
export { CopyFailed } from "./copy_failed.ts";
export { Copying } from "./copying.ts";
export { Handover } from "./handover.ts";
export { Pace } from "./pace.ts";
export { type ConsumerPlan, obstacleTo, type Plan, Planner, type StreamPlan } from "./plan.ts";
export { planText, readPlan } from "./plan_file.ts";
export type { Source } from "./source.ts";
export { Target } from "./target.ts";
