/**
 * What STAN and JetStream share: queue groups, pending messages, acks, redelivery and dead letters.
 * Knows a JetStream consumer as one member of a queue group.
 * Must not know how a subscription is admitted, or how a consumer dispatches.
 */
export {
  acknowledgeOriginal,
  copiedBy,
  COPY_PREFIX,
  copyKey,
  deadLetterChannelOf,
  releaseExhausted,
  retainOriginal,
} from "./dead_letters.ts";
export { acknowledge, deliver } from "./delivery.ts";
export { forgetRedeliveries, proposeAck, proposesAcks, release } from "./pending.ts";
export {
  addSubscription,
  groupName,
  holderOf,
  join,
  learnFormerAcknowledged,
  learnSent,
  leave,
  newGroup,
  REASSIGNED,
  storeRecord,
  takesPlaceholder,
} from "./queue_group.ts";
export {
  countUp,
  missing,
  offerQueued,
  overdue,
  redeliver,
  redeliverAll,
  sentLate,
  undelivered,
} from "./redelivery.ts";
