/** Locates the Raft directory and checks that this process may use it. The checks throw StartFailed. */
import type { FileLock, Files } from "../../ports/files.ts";
import type { Predecessor } from "../../ports/predecessor.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { MemberRecord } from "../members/mod.ts";
import { nodeToken } from "../wire/mod.ts";
import type { CheckedOptions } from "../raft_options.ts";

/**
 * Returns the configured log path, or else the default one. If the default is empty, it returns the location that the
 * Go server and earlier releases used, provided that this node's log is there.
 */
export function logPathOf(files: Files, options: CheckedOptions, nodeId: string): string {
  const { clusterId, logPath, ownLogPath } = options;
  if (logPath !== "") return logPath;
  const formerPath = `${clusterId}/${nodeId}`;
  const isThere = files.exists(`${formerPath}/${clusterId}`);
  if (ownLogPath === "") return isThere ? formerPath : `${clusterId}/${folderName(nodeId)}`;
  return isThere && !files.exists(`${ownLogPath}/${clusterId}`) ? formerPath : ownLogPath;
}

/** Turns a node id, which may be any text, into a portable directory name. */
function folderName(nodeId: string): string {
  return /^[\w-]+(\.[\w-]+)*$/.test(nodeId) ? nodeId : nodeToken(nodeId);
}

/**
 * Opens the Go server's files if they still have to be imported. They must be this node's. `known` is its member
 * record.
 */
export function openPredecessor(
  { predecessors }: CheckedOptions,
  path: string,
  nodeId: string,
  known: MemberRecord | undefined,
): Predecessor | undefined {
  const isThere = predecessors?.isIn(path) === true;
  if (!isThere && known?.inheritance === "open") {
    throw new StartFailed(
      `the Go server's log in ${path}, which this server has begun to take over, is gone: put it back, or move this ` +
        "directory and the store's away: the node then gets everything from the others",
    );
  }
  if (!isThere || known?.inheritance === "ended") return undefined;
  if (known !== undefined && known.inheritance !== "open") {
    throw new StartFailed(
      `${path} holds the log of a Go server that was started here after this server: remove ${path}/raft.log to go on ` +
        "with this server's state",
    );
  }
  const predecessor = predecessors!.open(path)!;
  if (predecessor.members.includes(nodeId)) return predecessor;
  predecessor.close();
  if (predecessor.members.length === 0) {
    throw new StartFailed(
      `the Go server's log in ${path} is of a node that never was part of a cluster: move ` +
        "this directory and the store's away, and start again",
    );
  }
  throw new StartFailed(
    `the Go server's log in ${path} knows the nodes ${predecessor.members.join(", ")}, not ${
      JSON.stringify(nodeId)
    }: ` +
      "give the node ID and the store directory that this node had",
  );
}

/** Throws unless the directory belongs to the configured node and cluster. */
export function refuseOther(known: MemberRecord, options: CheckedOptions, path: string): void {
  if (known.clusterId !== options.clusterId) {
    throw new StartFailed(
      `cluster ID ${JSON.stringify(options.clusterId)} does not match recovered value of ${
        JSON.stringify(known.clusterId)
      }`,
    );
  }
  if (options.nodeId !== "" && known.nodeId !== options.nodeId) {
    throw new StartFailed(
      `cluster node ID ${JSON.stringify(options.nodeId)} does not match ${
        JSON.stringify(known.nodeId)
      } recovered from ${path}`,
    );
  }
  const { identity } = options.store;
  // The store may have belonged to another cluster before the Go server used it.
  if (known.inheritance === "open") return;
  if (identity !== "" && known.identity !== "" && identity !== known.identity && !known.former.includes(identity)) {
    throw new StartFailed(
      `the store belongs to cluster ${identity}, but ${path} to cluster ${known.identity}: ` +
        `give this node the store and the cluster log path that belong together`,
    );
  }
}

/** Locks the directory against a second process. */
export function takeLock(files: Files, path: string): FileLock {
  const lock = files.lock(`${path}/lock`);
  if (lock === undefined) throw new StartFailed(`cluster log path ${path} is in use by another process`);
  return lock;
}
