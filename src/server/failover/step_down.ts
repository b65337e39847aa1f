/** JetStream's step-down requests, which transfer the Raft leadership. */
import { type Clock, sleep } from "../../ports/clock.ts";
import { type ClusterJournal, isClusterJournal, type Journal } from "../../ports/journal.ts";
import { parseGoJson } from "../../protocol/json/go_json.ts";
import { type ApiError, ApiErrors, invalidJson, JsonFields, WrongField } from "../../protocol/jetstream/core.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";

export interface StepDownDependencies {
  readonly journal: Pick<Journal, "describe" | "handOver" | "nodeId" | "role">;
  readonly clock: Clock;
  /** The name of the NATS cluster. */
  readonly clusterName: string;
  /** Whether a node has one of the `server_tags`. Absent: none has any. */
  readonly hasTag?: ((nodeId: string, tag: string) => boolean) | undefined;
}

type Outcome = ApiError | { readonly success: true };

/** A request that is admitted. `transfer` carries it out, and resolves to the reply. */
export interface StepDown {
  transfer(): Promise<Outcome>;
}

/** How long the former leader waits to hear from the next one. */
const ELECTION_TIMEOUT: Millis = 2_000;
const POLL_INTERVAL: Millis = 10;

/** Throws WrongField. */
export function stepDown(deps: StepDownDependencies, request: JsonFields): ApiError | StepDown {
  const { journal, clusterName } = deps;
  if (!isClusterJournal(journal)) return ApiErrors.clusterRequired;
  const placement = new JsonFields(request.value("placement") ?? {});
  const preferred = placement.text("preferred") || undefined;
  const tags = placement.texts("tags") ?? [];
  if (preferred === undefined && !["", clusterName].includes(placement.text("cluster") ?? "")) {
    return ApiErrors.noSuitablePeers;
  }
  const fits = (id: string) => preferred === undefined ? tags.every((tag) => deps.hasTag?.(id, tag)) : id === preferred;
  const [best] = journal.describe().members
    .filter(({ id, voter, silent }) => voter && id !== journal.nodeId && silent === undefined && fits(id))
    .sort((a, b) => (b.match ?? 0) - (a.match ?? 0));
  if (best === undefined) return preferred === undefined ? ApiErrors.noSuitablePeers : unsuitable(journal, preferred);
  const target = preferred === undefined && tags.length === 0 ? undefined : best.id;
  return { transfer: () => transfer(journal, deps.clock, target) };
}

function unsuitable({ nodeId }: Pick<Journal, "nodeId">, preferred: string): ApiError {
  const reason = preferred === nodeId ? "already leads all streams and consumers" : "is not a running voter";
  const description = `no suitable peers for placement, preferred server ${JSON.stringify(preferred)} ${reason}`;
  return { ...ApiErrors.noSuitablePeers, description };
}

async function transfer(
  journal: Pick<ClusterJournal, "describe" | "handOver" | "nodeId">,
  clock: Clock,
  target: string | undefined,
): Promise<Outcome> {
  await journal.handOver(target);
  const deadline = clock.now() + ELECTION_TIMEOUT;
  while (journal.describe().leader === "" && clock.now() < deadline) await sleep(clock, POLL_INTERVAL);
  const { leader } = journal.describe();
  if (target === undefined ? leader !== journal.nodeId : leader === target) return { success: true };
  const wanted = target === undefined ? "no other server took over" : `server "${target}" did not take over`;
  return { code: 500, err_code: 10041, description: `${wanted}: ${leader === "" ? "none" : `"${leader}"`} leads` };
}

/** Returns the reply to `$JS.API.META.LEADER.STEPDOWN`. Only the leader of a cluster replies. */
export function metaStepDown(deps: StepDownDependencies, request: string): Awaitable<string> | undefined {
  const { journal } = deps;
  if (!isClusterJournal(journal) || journal.role !== "Leader") return undefined;
  const result = stepDownOrError(deps, request.trim());
  const type = "io.nats.jetstream.api.v1.meta_leader_stepdown_response";
  const replyOf = (outcome: Outcome) =>
    JSON.stringify("err_code" in outcome ? { type, error: outcome } : { type, ...outcome });
  return "err_code" in result ? replyOf(result) : result.transfer().then(replyOf);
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
