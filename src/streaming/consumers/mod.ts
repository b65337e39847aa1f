/**
 * JetStream consumers: creation, dispatch and acks.
 * Knows cursors, pending messages and the queue group that a consumer shares with STAN clients.
 * Must not know pull requests, deliver subjects or any other part of the wire protocol.
 */
export { type AckedDelivery, acknowledgeUpTo, learnDelivered, postpone } from "./consumer_acks.ts";
export { restartConsumer } from "./consumer_restart.ts";
export {
  attachConsumer,
  consumerGroup,
  consumerInUse,
  deleteConsumer,
  newConsumerSub,
  numberPending,
  restoreConsumer,
  resumeConsumers,
  setConsumer,
} from "./consumers.ts";
export {
  ackCapacity,
  endDispatch,
  hasDeliveries,
  markSent,
  nextDeliveries,
  priorDeliveries,
  skipMissing,
} from "./dispatch.ts";
export { resumeKeyOrder } from "./key_dispatch.ts";
export { mayCheckManyFilters, prepareSetConsumer } from "./queue_conflicts.ts";
export { moveSomeCursors, purgeFilterOf, releaseAllRemoved, releaseRemoved, releaseSome } from "./removed_messages.ts";
export { applyAcks, resumeUnfinished } from "./finished_messages.ts";
