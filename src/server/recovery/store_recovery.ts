/** The steps of a start that precede the machine. */
import type { Journal } from "../../ports/journal.ts";
import { type RecoveredState, StoreFailed } from "../../ports/store.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { ServerDependencies } from "../server_dependencies.ts";
import { finishCopies } from "./announced_copies.ts";
import { readStore } from "./server_record.ts";
import { removeTornBatches } from "./torn_batches.ts";

export interface StoreRecovery {
  readonly info: ServerInfo;
  readonly journal: Journal;
  /** `undefined` for a new store. */
  readonly recovered: RecoveredState | undefined;
}

/** Rejects with StartFailed or StoreFailed. */
export async function recoverStore(deps: ServerDependencies, nuid: Nuid): Promise<StoreRecovery> {
  deps.log.notice("Recovering the state...");
  const { recovered: found, info } = await readStore(deps.store, deps.settings, deps.log);
  const account = await deps.claimStore?.(found) ?? info.account ?? "";
  const recovered = found && await finishCopies(found);
  const journal = await deps.journal(recovered, nuid);
  if (recovered !== undefined && !deps.settings.clustered) await removeTornBatches(recovered, deps.log);
  // A cluster's node keeps its id while it runs standalone, because it may rejoin.
  const nodeId = journal.nodeId === "" ? info.nodeId : journal.nodeId;
  const mode = deps.settings.clustered && info.mode !== "apart" ? "clustered" : info.mode;
  const complete = { ...info, nodeId, mode, account, ...deps.importRecord?.() };
  const before = recovered?.info;
  if (before?.nodeId !== nodeId || before.subClose === "" || before.mode !== mode) {
    await deps.store.init(complete);
  } else if ((before.account ?? "") !== account) await recordAccount(deps, complete);
  return { info: complete, journal, recovered };
}

/** A full disk must not stop a server that could otherwise start and be purged. The next start tries again. */
export async function recordAccount({ store, log }: ServerDependencies, info: ServerInfo): Promise<void> {
  try {
    await store.init(info);
  } catch (error) {
    if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
    log.warn(`Unable to record that the store belongs to account ${JSON.stringify(info.account)}: ${error.message}`);
  }
}
