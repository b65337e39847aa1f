/**
 * The delivery of a message within its account.
 * Knows subscriptions, queue groups, and the interest of other servers.
 * Must not know sessions, sockets or permissions.
 */
export {
  Account,
  type ClientLimits,
  GLOBAL_ACCOUNT,
  type InterestListener,
  type LocalInterestListener,
  type OwnInterest,
  type PlaceWatcher,
} from "./account.ts";
export { Delivery, type Guard, type Interested } from "./delivery.ts";
export { RaftGuard } from "./raft_guard.ts";
export { RecentSubject } from "./recent_subject.ts";
export { leafClustersAt, listenersAt, MEMBER, type Origin, type Relation, type ServerLink } from "./server_link.ts";
export type { Carrier, Crossing, ServiceCrossing, Trace, TracedArrival, TracedPublish } from "./trace.ts";
