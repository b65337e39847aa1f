/** Admits the commits that define or load something, whichever component proposes them. */
import type { Commit, Journal } from "../../ports/journal.ts";
import type { StateClass } from "../../protocol/memory_budget.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isLater } from "../../protocol/units.ts";
import { attachmentOf, MEMORY_OF, memoryOfDefinition, type State } from "../../streaming/mod.ts";
import { type MemoryAdmission, NoMemory } from "./admission.ts";

/** A larger consumer is not needed to drain a stream. */
const READER_BYTES = 16 * 1024;
/** An update may lengthen a configuration by this much without admission, so that limits can always be lowered. */
const UPDATE_BYTES = 1024;
/** The most that a loaded message is taken to add to an index, as a share of its record. The next count corrects it. */
const INDEX_SHARE = 1 / 2;
/** STAN clients get this share of the budget whatever the state takes, so that durables can be resumed and drained. */
const STAN_CLIENTS_MIN = 0.02;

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
    let bytes = 0, kind: StateClass = "reader", frees = false;
    for (const operation of operations) {
      if (operation.kind === "publish") continue;
      frees ||= FREEING.has(operation.kind);
      const growth = growthOf(operation, deps);
      if (growth > 0 && !isForReader(operation, growth)) kind = "addition";
      bytes += growth;
    }
    if (bytes === 0 && !frees) return commit(operations);
    const memory = deps.admission();
    // A follower leaves the request to the leader.
    const refusal = deps.journal.mayServe ? memory.refusalOf(kind, bytes) : undefined;
    if (refusal !== undefined) return Promise.reject(new NoMemory(refusal));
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

function isForReader({ kind }: Operation, growth: number): boolean {
  return (kind === "set consumer" || kind === "subscribe" || kind === "connect") && growth <= READER_BYTES;
}

function growthOf(operation: Operation, { machine: { state }, stored, admission }: CommitDependencies): number {
  switch (operation.kind) {
    case "connect": {
      const isReserved = MEMORY_OF.stanClient * state.clients.size < STAN_CLIENTS_MIN * admission().budget.capacity;
      return isReserved || state.clients.has(operation.clientId) ? 0 : MEMORY_OF.stanClient;
    }
    case "subscribe": {
      const channel = state.channels.get(operation.channel);
      return channel === undefined || attachmentOf(channel, operation) === "adds" ? MEMORY_OF.subscription : 0;
    }
    case "create channel":
      return stored.has(operation.channel) ? 0 : MEMORY_OF.channel;
    case "set stream":
      return definedBy(operation.config, state.channels.get(operation.channel)?.stream?.config, MEMORY_OF.stream);
    case "set consumer": {
      const present = state.channels.get(operation.channel)?.consumers.get(operation.consumer)?.config;
      return definedBy(operation.config, present, MEMORY_OF.subscription + MEMORY_OF.consumer);
    }
    case "begin load":
      return MEMORY_OF.stream;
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
