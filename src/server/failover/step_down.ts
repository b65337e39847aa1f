/** JetStream's step-down requests, which transfer the Raft leadership. */
import type { Clock } from "../../ports/clock.ts";
import { isClusterJournal, type Journal } from "../../ports/journal.ts";
import { parseGoJson } from "../../protocol/go_json.ts";
import { type ApiError, ApiErrors, invalidJson, JsonFields, WrongField } from "../../protocol/jetstream/core.ts";

export interface StepDownDependencies {
  readonly journal: Pick<Journal, "describe" | "handOver" | "nodeId" | "role">;
  readonly clock: Clock;
  /** The name of the NATS cluster. */
  readonly clusterName: string;
}

/** Starts a leadership transfer after the current turn, so that the caller can still reply. Throws WrongField. */
export function stepDown(
  { journal, clock, clusterName }: StepDownDependencies,
  request: JsonFields,
): ApiError | { readonly success: true } {
  if (!isClusterJournal(journal)) return ApiErrors.clusterRequired;
  const placement = new JsonFields(request.value("placement") ?? {});
  const target = placement.text("preferred") || undefined;
  const unsuitable = (description: string) => ({ ...ApiErrors.noSuitablePeers, description });
  if (target === undefined) {
    if ((placement.texts("tags") ?? []).length > 0) {
      return unsuitable("placement by tags is not supported, name a server");
    }
    if (!["", clusterName].includes(placement.text("cluster") ?? "")) return ApiErrors.noSuitablePeers;
  }
  const candidates = journal.describe().members
    .filter(({ id, voter, silent }) => voter && id !== journal.nodeId && silent === undefined);
  if (!candidates.some(({ id }) => target === undefined || id === target)) return ApiErrors.noSuitablePeers;
  clock.soon(() => void journal.handOver(target));
  return { success: true };
}

/** Returns the reply to `$JS.API.META.LEADER.STEPDOWN`. Only the leader of a cluster replies. */
export function metaStepDown(deps: StepDownDependencies, request: string): string | undefined {
  const { journal } = deps;
  if (!isClusterJournal(journal) || journal.role !== "Leader") return undefined;
  const result = stepDownOrError(deps, request.trim());
  const type = "io.nats.jetstream.api.v1.meta_leader_stepdown_response";
  return JSON.stringify("err_code" in result ? { type, error: result } : { type, ...result });
}

function stepDownOrError(deps: StepDownDependencies, request: string): ReturnType<typeof stepDown> {
  try {
    // The nats command sends `null` for a request without a placement.
    return stepDown(deps, new JsonFields(/^[[{]/.test(request) ? parseGoJson(request) : {}));
  } catch (error) {
    if (error instanceof WrongField || error instanceof SyntaxError) return invalidJson(error);
    throw error;
  }
}
