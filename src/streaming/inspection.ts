/** What admin commands, backups and monitoring pages ask of the state. */
export {
  admitChannelRemoval,
  admitEviction,
  admitPurge,
  durableRestoration,
  findSeen,
  refusalToStart,
  removalToJetStream,
  repositioning,
  type SeenChannel,
  shapeOf,
  subscriptionRemoval,
} from "./stan/administration.ts";
export {
  type Condition,
  type ConditionName,
  conditionNameOf,
  conditionOf,
  conditionPage,
  CONDITIONS,
  conditionText,
  isStalled,
  keepsFailing,
  nextFor,
  undeliveredTo,
} from "./stan/subscription_condition.ts";
export { messageIds, streamState } from "./stream_state.ts";
export { withPresumedAcks } from "./retention/presumed_acks.ts";
