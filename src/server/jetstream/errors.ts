/** Turns the state machine's refusals, and a cluster that is not fully upgraded, into errors of the JetStream API. */
import type { Journal } from "../../ports/journal.ts";
import { type ApiError, ApiErrors } from "../../protocol/jetstream/mod.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import { allSupport, type Feature } from "../../protocol/features.ts";

const known = new Map(Object.values(ApiErrors).map((error) => [error.description, error]));

/** `other` builds the error for a text that is not one of the API's own. */
export function errorOf({ text }: Refusal, other: (text: string) => ApiError): ApiError {
  return known.get(text) ?? other(text);
}

/** Refuses every JetStream operation while a member's release has no JetStream: it would stop at the log entry. */
export function refusalByAge({ outdatedMembers: [node] = [] }: Journal): ApiError | undefined {
  if (node === undefined) return undefined;
  const description = `node ${JSON.stringify(node)} is of an older release, which has no JetStream: replace it first`;
  return { ...ApiErrors.notLeader, description };
}

/** Refuses `setting` until every member has announced the feature. */
export function refusalByVersion(journal: Journal, feature: Feature, setting: string): ApiError | undefined {
  if (allSupport(journal, feature)) return undefined;
  const description = `${setting} needs every node of the cluster to be upgraded and reachable`;
  return { ...ApiErrors.notLeader, description };
}
