/**
 * Channel limits apply to the whole cluster. A new leader commits its own, and a node with different ones logs a
 * warning.
 */
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { areSameLimits } from "../../protocol/limits.ts";
import type { SetLimits } from "../../protocol/operations/operations.ts";
import { isLater } from "../../protocol/units.ts";
import type { Machine } from "../../streaming/mod.ts";

type Limits = Pick<SetLimits, "maxChannels" | "channels">;

export interface ClusterLimitsDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly log: Log;
  /** The limits in this node's configuration. */
  readonly configured: Limits;
}

export class ClusterLimits {
  readonly #deps: ClusterLimitsDependencies;
  /** The limits in force at the last check. */
  #inForceBefore: unknown;
  #compared: unknown;

  constructor(deps: ClusterLimitsDependencies) {
    this.#deps = deps;
    // The state's initial limits were never committed.
    this.#compared = deps.machine.state.limits;
  }

  /** Proposes this node's limits, which then apply on all nodes. */
  propose(): void {
    const { journal, configured } = this.#deps;
    const committed = journal.commit([{ kind: "set limits", ...configured }]);
    if (isLater(committed)) committed.catch(() => {});
  }

  /** Warns once when other limits than this node's have been in force for a while. Called periodically. */
  compare(): void {
    const { log, machine, configured } = this.#deps;
    const inForce = machine.state.limits;
    const isStable = inForce === this.#inForceBefore;
    this.#inForceBefore = inForce;
    if (!isStable || inForce === this.#compared) return;
    this.#compared = inForce;
    if (areSameLimits(inForce, configured)) return;
    log.warn(
      "The limits that the cluster committed are not those of this server's configuration: they apply here too",
    );
  }
}
