/** The JetStream requests of the system account, which concern the whole cluster. */
import { isClusterJournal, type Journal } from "../../ports/journal.ts";
import { parseGoJson } from "../../protocol/json/go_json.ts";
import {
  type ApiError,
  ApiErrors,
  badRequest,
  invalidJson,
  JsonFields,
  WrongField,
} from "../../protocol/jetstream/core.ts";
import type { MetaReply, MetaRequest } from "../../protocol/meta_requests.ts";
import { refusalOfApiRequest } from "../../protocol/refused_requests.ts";
import { metaStepDown, type StepDownDependencies } from "./step_down.ts";

export type MetaDependencies = StepDownDependencies & { readonly journal: Journal };

const REMOVE_TYPE = "meta_server_remove_response";
const NOT_A_MEMBER: ApiError = { code: 400, err_code: 10044, description: "server is not a member of the cluster" };

/** Returns `undefined` if another node replies. */
export async function metaRequest(deps: MetaDependencies, request: MetaRequest): Promise<MetaReply | undefined> {
  const { journal } = deps;
  const { subject, operation, text } = request;
  const isClustered = isClusterJournal(journal);
  if (operation === "META.LEADER.STEPDOWN") {
    if (!isClustered) return refusal("meta_leader_stepdown_response", ApiErrors.clusterRequired);
    const reply = await metaStepDown(deps, text);
    return reply === undefined ? undefined : { text: reply };
  }
  // A rescue is asked for when there is no leader.
  if (isClustered && journal.role !== "Leader" && operation !== "META.RESCUE") return undefined;
  if (operation === "SERVER.REMOVE") return await removeServer(journal, text.trim());
  return refusal("error", badRequest(refusalOfApiRequest(subject, operation, true)));
}

/** A node's name and its peer ID are both its node ID. The removal is refused if it would cost the quorum. */
async function removeServer(journal: Journal, text: string): Promise<MetaReply> {
  if (!isClusterJournal(journal)) return refusal(REMOVE_TYPE, ApiErrors.clusterRequired);
  const id = peerIn(text);
  if (typeof id !== "string") return refusal(REMOVE_TYPE, id);
  if (!journal.describe().members.some((member) => member.id === id)) return refusal(REMOVE_TYPE, NOT_A_MEMBER);
  const problem = await journal.changeMembers("removing", id, false);
  if (problem !== undefined) return refusal(REMOVE_TYPE, { code: 500, err_code: 10041, description: problem });
  return { ...reply(REMOVE_TYPE, { success: true }), removed: id };
}

function peerIn(text: string): string | ApiError {
  try {
    const fields = new JsonFields((text === "" ? undefined : parseGoJson(text)) ?? {});
    return fields.text("peer_id") || fields.text("peer") || badRequest('the request needs "peer" or "peer_id"');
  } catch (error) {
    if (error instanceof WrongField || error instanceof SyntaxError) return invalidJson(error);
    throw error;
  }
}

function refusal(type: string, error: ApiError): MetaReply {
  return reply(type, { error });
}

function reply(type: string, result: object): MetaReply {
  return { text: JSON.stringify({ type: `io.nats.jetstream.api.v1.${type}`, ...result }) };
}
