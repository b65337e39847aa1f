/** Runs a durable preparation step before a server stores its first message. */
import { type Journal, NotCommitted } from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import { type Awaitable, isLater } from "../protocol/units.ts";

/**
 * Calls `prepare` before the first commit with messages. While it fails, e.g. on a full disk, publishes are refused.
 */
export function beforeFirstPublish(journal: Journal, prepare: () => Awaitable<void>): void {
  const commit = journal.commit.bind(journal);
  /** Commits that arrive meanwhile wait for it too. */
  let preparing: Promise<void> | undefined;
  journal.commit = (operations) => {
    if (preparing === undefined && !operations.some(({ kind }) => kind === "publish")) return commit(operations);
    try {
      const prepared = preparing ?? prepare();
      if (!isLater(prepared)) {
        journal.commit = commit;
        return commit(operations);
      }
      preparing = prepared;
      return prepared.then(() => {
        journal.commit = commit;
        return commit(operations);
      }, (error: unknown) => {
        preparing = undefined;
        throw refusal(error);
      });
    } catch (error) {
      throw refusal(error);
    }
  };
}

function refusal(error: unknown): unknown {
  return error instanceof StoreFailed ? new NotCommitted("store", error.message, { cause: error }) : error;
}
