/**
 * A member that is down must catch up later, so its budget counts although it cannot report. The leader therefore records
 * each member's budget in the log. A report replaces the record, and a removal from the cluster ends it.
 */
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import type { MemoryReport } from "../../protocol/memory_budget.ts";
import type { SetBudget } from "../../protocol/operations/operations.ts";
import type { State } from "../../streaming/mod.ts";

export type Members = Pick<Journal, "memberMemory" | "describe" | "nodeId">;

/** Returns the other members by node id. An unknown budget is unlimited. */
export function memberBudgets(journal: Members, { budgets }: State): Map<string, MemoryReport> {
  const known = new Map<string, MemoryReport>();
  const reports = journal.memberMemory?.();
  if (reports === undefined) return known;
  for (const { id } of journal.describe?.().members ?? []) {
    if (id !== journal.nodeId) known.set(id, reports.get(id) ?? { capacity: budgets.get(id) ?? Infinity, clients: 0 });
  }
  return known;
}

/** Commits the budgets that differ from their records. An unused cluster records none, so older nodes can still join it. */
export async function recordBudgets(journal: Journal, state: State, own: MemoryReport): Promise<void> {
  if (journal.memberMemory === undefined || !journal.mayServe) return;
  if (!allSupport(journal, Feature.recordedBudgets) || (state.streams.size === 0 && state.time === undefined)) return;
  const members = memberBudgets(journal, state).set(journal.nodeId, own);
  const operations: SetBudget[] = [];
  for (const node of new Set([...members.keys(), ...state.budgets.keys()])) {
    const capacity = members.get(node)?.capacity ?? Infinity;
    if (capacity === (state.budgets.get(node) ?? Infinity)) continue;
    operations.push({ kind: "set budget", node, capacity: capacity === Infinity ? 0 : capacity });
  }
  try {
    if (operations.length > 0) await journal.commit(operations);
  } catch (error) {
    // The next round tries again.
    if (!(error instanceof NotCommitted)) throw error;
  }
}
