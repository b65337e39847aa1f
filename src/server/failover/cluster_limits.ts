/**
 * Channel limits are a cluster's, not a node's: a new leader has its own agreed upon, and a node that has others says so.
 */
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { SetLimits } from "../../protocol/operations.ts";
import { isLater } from "../../protocol/units.ts";
import type { Machine } from "../../streaming/mod.ts";

type Limits = Pick<SetLimits, "maxChannels" | "channels">;

export interface ClusterLimitsDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly log: Log;
  /** Those of this node's configuration. */
  readonly configured: Limits;
}

export class ClusterLimits {
  readonly #parts: ClusterLimitsDependencies;
  /** The limits in force at the last look, and those that were compared with this node's own. */
  #inForceBefore: unknown;
  #compared: unknown;

  constructor(parts: ClusterLimitsDependencies) {
    this.#parts = parts;
    // The limits that a state begins with were not agreed upon.
    this.#compared = parts.machine.state.limits;
  }

  /** Has this node's limits agreed upon, if the cluster has others so far: from now on they are all nodes'. */
  propose(): void {
    const { journal, configured } = this.#parts;
    const agreed = journal.commit([{ kind: "set limits", ...configured }]);
    if (isLater(agreed)) agreed.catch(() => {});
  }

  /** To be called now and then: warns once limits that are not this node's own have been in force for a while. */
  compare(): void {
    const { log, machine, configured } = this.#parts;
    const inForce = machine.state.limits;
    const stands = inForce === this.#inForceBefore;
    this.#inForceBefore = inForce;
    if (!stands || inForce === this.#compared) return;
    this.#compared = inForce;
    if (isSame(inForce, configured)) return;
    log.warn(
      "The limits that the cluster agreed upon are not those of this server's configuration: they apply here too",
    );
  }
}

function isSame(a: Limits, b: Limits): boolean {
  const text = ({ maxChannels, channels }: Limits) =>
    [
      maxChannels,
      ...channels.map((each) =>
        [
          each.pattern,
          ...[each.maxSubscriptions, each.maxMessages, each.maxBytes, each.maxAge, each.maxInactivity],
          ...[each.maxDeliver, each.backoff?.join(), each.deadLetter],
        ].join(" ")
      ),
    ].join();
  return text(a) === text(b);
}
