/**
 * A simulated state is so small that a new leader resumes it in one step. This module makes every item a step that takes
 * time, as in a large state, so that acks, timers, snapshots and faults fall between the steps.
 */
import { sleep } from "../../src/ports/clock.ts";
import { StepBudget } from "../../src/protocol/steps.ts";
import type { Millis } from "../../src/protocol/units.ts";
import { Outbound } from "../../src/server/replica/mod.ts";

export interface PromotionCounts {
  steps: number;
  /** How often a leader has stepped down between two steps. */
  abandoned: number;
}

/** Runs `simulate` with steps that take `stepTime`. */
export async function withSlowPromotions(stepTime: Millis, simulate: () => Promise<void>): Promise<PromotionCounts> {
  const { whileLeading } = Outbound.prototype;
  const { spend } = StepBudget.prototype;
  const counts = { steps: 0, abandoned: 0 };
  StepBudget.prototype.spend = () => true;
  Outbound.prototype.whileLeading = async function (this: Outbound, steps) {
    const { leaderEpoch } = this;
    for (const _ of steps) {
      counts.steps++;
      await sleep(this.clock, stepTime);
      if (this.leaderEpoch !== leaderEpoch) return void counts.abandoned++;
    }
  };
  try {
    await simulate();
  } finally {
    Outbound.prototype.whileLeading = whileLeading;
    StepBudget.prototype.spend = spend;
  }
  return counts;
}
