/** Admits the commits that define or load something, whichever component proposes them. */
import type { Commit, Journal } from "../../ports/journal.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isLater } from "../../protocol/units.ts";
import { attachmentOf, MEMORY_OF, memoryOfDefinition, MESSAGES_MIN, type State } from "../../streaming/mod.ts";
import { type MemoryAdmission, NoMemory } from "./admission.ts";
import { definitionsOf, type Holder, messagesOf, readersOf, stanClientsOf } from "./holders.ts";

/** An update may lengthen a configuration by this much without admission, so that limits can always be lowered. */
const UPDATE_BYTES = 1024;
/** The most that a loaded message is taken to add to an index, as a share of its record. The next count corrects it. */
const INDEX_SHARE = 1 / 2;
/** A new stream is charged the minimum of its messages. */
const STREAM_BYTES = MEMORY_OF.stream + MESSAGES_MIN;

const FREEING: ReadonlySet<Operation["kind"]> = new Set(
  ["purge", "delete channel", "delete consumer", "delete message", "disconnect", "unsubscribe"] as const,
);

interface CommitDependencies {
  readonly machine: { readonly state: State };
  /** The channels of the store. One that the state lacks is committed again after a failure, and takes memory already. */
  readonly stored: ReadonlyMap<string, unknown>;
  readonly journal: Pick<Journal, "mayServe">;
  readonly admission: () => MemoryAdmission;
}

/** Returns the commit with admission. A publish is admitted by its proposer, which can refuse each message on its own. */
export function admittedCommit(commit: Commit, deps: CommitDependencies): Commit {
  return (operations) => {
    let bytes = 0, frees = false;
    for (const operation of operations) {
      if (operation.kind === "publish") continue;
      frees ||= FREEING.has(operation.kind);
      const growth = growthOf(operation, deps);
      // A follower leaves the request to the leader.
      if (growth === 0 || !deps.journal.mayServe) continue;
      const refusal = deps.admission().refusalOf(holderOf(operation, deps), growth);
      if (refusal !== undefined) return Promise.reject(new NoMemory(refusal));
      bytes += growth;
    }
    if (bytes === 0 && !frees) return commit(operations);
    const memory = deps.admission();
    const release = memory.reserve(bytes);
    const end = () => {
      release();
      if (frees) memory.invalidate();
    };
    let outcomes: ReturnType<Commit> | undefined;
    try {
      return outcomes = commit(operations);
    } finally {
      if (outcomes !== undefined && isLater(outcomes)) outcomes.then(end, end);
      else end();
    }
  };
}

/** What belongs to a channel that the same commit creates is admitted with the definitions. */
function holderOf(operation: Operation, { machine: { state }, admission }: CommitDependencies): Holder {
  const memory = admission();
  const channel = "channel" in operation ? state.channels.get(operation.channel) : undefined;
  if (operation.kind === "connect") return stanClientsOf(state);
  if (channel === undefined) return definitionsOf(memory.budget);
  if (operation.kind === "subscribe" || operation.kind === "set consumer") return readersOf(channel);
  return operation.kind === "load messages" ? messagesOf(channel, memory) : definitionsOf(memory.budget);
}

function growthOf(operation: Operation, { machine: { state }, stored }: CommitDependencies): number {
  switch (operation.kind) {
    case "connect":
      return state.clients.has(operation.clientId) ? 0 : MEMORY_OF.stanClient;
    case "subscribe": {
      const channel = state.channels.get(operation.channel);
      return channel === undefined || attachmentOf(channel, operation) === "adds" ? MEMORY_OF.subscription : 0;
    }
    case "create channel":
      return stored.has(operation.channel) ? 0 : MEMORY_OF.channel;
    case "set stream":
      return definedBy(operation.config, state.channels.get(operation.channel)?.stream?.config, STREAM_BYTES);
    case "set consumer": {
      const present = state.channels.get(operation.channel)?.consumers.get(operation.consumer)?.config;
      return definedBy(operation.config, present, MEMORY_OF.subscription + MEMORY_OF.consumer);
    }
    case "begin load":
      return STREAM_BYTES;
    case "load messages":
      return Math.ceil(INDEX_SHARE * operation.records.length) + operation.ids.length;
    default:
      return 0;
  }
}

function definedBy(text: string, present: object | undefined, base: number): number {
  if (present === undefined) return base + memoryOfDefinition(text);
  const growth = memoryOfDefinition(text) - memoryOfDefinition(JSON.stringify(present));
  return growth > UPDATE_BYTES ? growth : 0;
}
