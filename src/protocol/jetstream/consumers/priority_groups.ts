/**
 * Priority groups, which decide which pull clients of a consumer are served first: configuration and request fields.
 */
import { type ApiError, ApiErrors, invalidConsumer } from "../api_error.ts";
import { type JsonFields, WrongField } from "../json_fields.ts";
import { SECOND } from "../names.ts";

export interface Priorities {
  /** Exactly one name, which pull requests must specify. */
  readonly priority_groups?: readonly string[];
  /**
   * `overflow`: a request may be served only above a backlog. `pinned_client`: one client gets all messages while it
   * keeps pulling. `prioritized`: requests with a lower priority number are served first.
   */
  readonly priority_policy?: "overflow" | "pinned_client" | "prioritized";
  /** How long the pinned client stays pinned without pulling. */
  readonly priority_timeout?: number;
}

const POLICIES: readonly string[] = ["overflow", "pinned_client", "prioritized"];
const TIMEOUT = 120 * SECOND;
const LOWEST = 9;

export function readPriorities(fields: JsonFields): Priorities {
  const groups = fields.texts("priority_groups") ?? [];
  const policy = fields.text("priority_policy") || "none";
  const timeout = fields.whole("priority_timeout") || (policy === "pinned_client" ? TIMEOUT : 0);
  if (policy !== "none" && !POLICIES.includes(policy)) throw new WrongField("priority_policy");
  return {
    ...(groups.length === 0 ? {} : { priority_groups: groups }),
    ...(policy === "none" ? {} : { priority_policy: policy as "overflow" }),
    ...(timeout === 0 ? {} : { priority_timeout: timeout }),
  };
}

export function refusalOfPriorities(
  { priority_groups: groups = [], priority_policy: policy, deliver_subject: push }: Priorities & {
    readonly deliver_subject?: string;
  },
): ApiError | undefined {
  if (policy === undefined) return groups.length === 0 ? undefined : ApiErrors.consumerPriorityGroupsWithoutPolicy;
  if (push !== undefined) return ApiErrors.consumerPushWithPriorities;
  if (groups.length === 0) return ApiErrors.consumerPriorityPolicyWithoutGroup;
  if (groups.includes("")) return ApiErrors.consumerPriorityGroupEmpty;
  if (groups.some((group) => !/^[\w/=-]{1,16}$/.test(group))) return ApiErrors.consumerPriorityGroupInvalid;
  return groups.length === 1 ? undefined : invalidConsumer("this server does not support several priority groups");
}

/** The priority fields of a pull request; 0 or empty if absent. */
export interface PriorityOptions {
  readonly group: string;
  /** The pin id that the server gave to the pinned client. */
  readonly id: string;
  /** The request is served if this many messages are pending, or if `minAckPending` are unacknowledged. */
  readonly minPending: number;
  readonly minAckPending: number;
  readonly priority: number;
}

export function readPriorityOptions(fields: JsonFields): PriorityOptions {
  return {
    group: fields.text("group") ?? "",
    id: fields.text("id") ?? "",
    minPending: fields.whole("min_pending") ?? 0,
    minAckPending: fields.whole("min_ack_pending") ?? 0,
    priority: fields.whole("priority") ?? 0,
  };
}

/** Returns the status with which to refuse the pull request, or `undefined` if it is valid. */
export function refusalOfPriorityOptions(
  { group, id, minPending, minAckPending, priority }: PriorityOptions,
  { priority_groups: groups = [], priority_policy: policy }: Priorities,
): string | undefined {
  const refuse = (reason: string) => `400 Bad Request - ${reason}`;
  if (policy !== undefined && group === "") return refuse("Priority Group missing");
  if (policy !== undefined && !groups.includes(group)) return refuse("Invalid Priority Group");
  if (id !== "" && policy !== "pinned_client") return refuse("Not a Pinned Client Priority consumer");
  const isOverflow = minPending > 0 || minAckPending > 0;
  if (isOverflow && policy !== "overflow") return refuse("Not a Overflow Priority consumer");
  return priority < 0 || priority > LOWEST ? refuse(`Priority must be between 0 and ${LOWEST}`) : undefined;
}
