/** Checks that a purge or a deletion will survive a restart, before the client is told that it has succeeded. */
import { StoreFailed } from "../../ports/store.ts";
import type { Machine } from "../../streaming/mod.ts";
import type { Recorder } from "../replica/mod.ts";

export interface RemovalDependencies {
  readonly machine: Pick<Machine, "isClustered">;
  readonly recorder: Pick<Recorder, "channels">;
}

/**
 * Returns why the removals that were applied to a stream are not durable, or `undefined` if they are. A standalone server
 * applies a removal even if a full disk refuses its checkpoint, so that the removal can free space. A cluster has the
 * removal in its Raft log.
 */
export async function whyNotDurable(deps: RemovalDependencies, channel: string): Promise<string | undefined> {
  if (deps.machine.isClustered) return undefined;
  const { channels } = deps.recorder;
  try {
    // Metadata records must not become durable before the acks that precede them.
    await channels.get(channel)?.subscriptions.flush();
    await channels.get(channel)?.notes?.flush();
    return undefined;
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error;
    return `the removal is not recorded yet, and a restart may undo it: ${error.message}`;
  }
}
