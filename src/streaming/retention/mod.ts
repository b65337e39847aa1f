/**
 * Interest and work-queue retention. A message leaves such a stream only when an operation shows that no consumer needs
 * it. Missing state keeps messages.
 * Knows what the log says about each consumer's acks.
 * Must not know how messages are delivered.
 */
export { commitAcks, importAcks, loadAcks, retainingConsumer } from "./acks.ts";
export { beginAcks, followRetention, withChangedInterest } from "./consumer_changes.ts";
export { commitsAcks, hasAcknowledged, hasExhausted, unfinishedUpTo } from "./evidence.ts";
export { type FinishedMessages, legacyAcks, retentionOperations } from "./proposals.ts";
export { admitsCopies } from "./queue_copies.ts";
export {
  consumersWithAcks,
  forgetAcks,
  restoreAcks,
  restoreExhausted,
  storeAcks,
  storeAllAcks,
  storeExhausted,
} from "./records.ts";
export { removeMessages } from "./removal.ts";
