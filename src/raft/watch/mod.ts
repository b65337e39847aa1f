/**
 * The monitors of a running node: its leader, its membership, and the agreement of states, clocks and cluster
 * identities. They use the members' presences, and do not depend on a node's files or on replicated data.
 */
export { AgreedTime, announcedReport } from "./agreed_time.ts";
export { Alarms } from "./alarms.ts";
export { Clocks } from "./clocks.ts";
export { Divergence } from "./divergence.ts";
export { LeaderProbe } from "./leader_probe.ts";
export { MembershipWatch } from "./membership_watch.ts";
export { Notices } from "./notices.ts";
export { unresponsivePeers } from "./roll_call.ts";
