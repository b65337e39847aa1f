/** Runs a durable preparation step before a server stores its first message. */
import { type Commit, NotCommitted } from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import { type Awaitable, isLater } from "../protocol/units.ts";
import { isIndexed, type State } from "../streaming/mod.ts";

/**
 * Returns a commit that calls `prepare` before the first commit with an operation that `needsIt`, by default one with messages. While it fails, e.g.
 * on a full disk, such commits are refused.
 */
export function beforeFirstPublish(
  commit: Commit,
  prepare: () => Awaitable<void>,
  needsIt: (operation: Operation) => boolean = ({ kind }) => kind === "publish",
): Commit {
  /** Commits that arrive meanwhile wait for it too. */
  let preparing: Promise<void> | undefined;
  let isPrepared = false;
  const commitPrepared = (operations: readonly Operation[]) => {
    isPrepared = true;
    return commit(operations);
  };
  return (operations) => {
    if (isPrepared || (preparing === undefined && !operations.some(needsIt))) return commit(operations);
    try {
      const prepared = preparing ?? prepare();
      if (!isLater(prepared)) return commitPrepared(operations);
      preparing = prepared;
      return prepared.then(() => commitPrepared(operations), (error: unknown) => {
        preparing = undefined;
        throw refusal(error);
      });
    } catch (error) {
      throw refusal(error);
    }
  };
}

/**
 * Whether a cluster could not take over what the operation stores on a standalone server. It can commit the newer messages of
 * a channel again, but not those of an indexed stream, which has gaps, nor a stream that its log does not have.
 */
export function isBeyondCluster({ channels }: State, operation: Operation): boolean {
  if (operation.kind === "publish") return isIndexed(channels.get(operation.channel));
  return operation.kind === "begin load" ||
    (operation.kind === "set stream" && channels.get(operation.channel)?.stream === undefined);
}

function refusal(error: unknown): unknown {
  return error instanceof StoreFailed ? new NotCommitted("store", error.message, { cause: error }) : error;
}
