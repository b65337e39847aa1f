/**
 * STAN clients and subscriptions: admission, start positions, durables and their administration.
 * Knows a JetStream consumer as one member of a queue group.
 * Must not know how a consumer dispatches.
 */
export {
  admitClose,
  admitConnect,
  admitPing,
  admitSubscribe,
  admitUnsubscribe,
  type SubscribeContext,
} from "./admission.ts";
export { type Backlog, backlogOf, type Durable, durablesOf, missedBy, namesOf, unclaimedOf } from "./backlog.ts";
export { addClient, armHeartbeat, connect, disconnect, heartbeat, heartbeatDue, newClient, pinged } from "./clients.ts";
export { type Destination, inboxOf, movedTo } from "./moved.ts";
export { durableOf, sharedDurable, shareDurable } from "./shared_durables.ts";
export { askedStart, startOf, startTime } from "./start_position.ts";
export type { Leader } from "./subscription_condition.ts";
export { attachmentOf, positionBefore, revoke, subscribe, unsubscribe } from "./subscription_lifecycle.ts";
