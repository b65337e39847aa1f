/**
 * Rebuilds a standalone server's state from what `server/recovery/` has read: first clients, channels and subscriptions,
 * then each stream's index, message by message. This folder does not depend on how a store keeps them.
 */
export * from "./recovery.ts";
export { Replay } from "./stream_replay.ts";
