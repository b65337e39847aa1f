/** Checks that a change to a stream will survive a restart, before the client is told that it has succeeded. */
import { StoreFailed } from "../../ports/store.ts";
import type { Machine } from "../../streaming/mod.ts";
import type { Recorder } from "../replica/mod.ts";

export interface DurabilityDependencies {
  readonly machine: Pick<Machine, "isClustered">;
  readonly recorder: Pick<Recorder, "channels">;
}

/**
 * Returns why the changes that were applied to a stream are not durable, or `undefined` if they are. A standalone server
 * applies a change even if a full disk refuses its record, because a removal or a lower limit can free space. A cluster
 * has the change in its Raft log.
 */
export async function whyNotDurable(
  deps: DurabilityDependencies,
  channel: string,
  change: "removal" | "configuration" = "removal",
): Promise<string | undefined> {
  if (deps.machine.isClustered) return undefined;
  const { channels } = deps.recorder;
  try {
    // Metadata records must not become durable before the acks that precede them.
    await channels.get(channel)?.subscriptions.flush();
    await channels.get(channel)?.notes?.flush();
    return undefined;
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error;
    return `the ${change} is not recorded yet, and a restart may undo it: ${error.message}`;
  }
}
