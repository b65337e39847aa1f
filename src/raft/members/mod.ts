/**
 * Cluster membership: discovery, joining, removal, and this node's member record. This folder deals with node ids,
 * incarnations and the cluster identity. It does not depend on logs, terms or replicated data.
 */
export { Discovery, drawIdentity, Presence, younger } from "./discovery.ts";
export { type Applicant, joinCluster, requestMembership } from "./join_request.ts";
export { type MemberRecord, newMember, readMember, writeMember } from "./member_file.ts";
export { MembershipService } from "./membership_service.ts";
export { listedIds, listedIncarnation, listText, memberText } from "./node_list.ts";
