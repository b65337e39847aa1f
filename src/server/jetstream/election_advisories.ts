/** Announces a new leader or a lost quorum. One node leads everything, and monitors expect an advisory per stream and consumer. */
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import type { Leadership, LeadershipEvent } from "./advisories.ts";
import type { ConsumerDependencies } from "./api/consumer_commits.ts";
import { clusterInfo } from "./api/stream_info.ts";

/** The work of one advisory, in the items of a {@link StepBudget}. */
const ADVISORY_COST = 4;

export function* announceLeadership(deps: ConsumerDependencies, event: LeadershipEvent): Steps {
  const { journal, machine, advisories } = deps;
  const { cluster } = clusterInfo(journal.describe?.(), deps) as { cluster?: Leadership };
  if (cluster === undefined) return;
  const budget = new StepBudget();
  for (const { stream, consumers } of machine.state.streams.values()) {
    for (const consumer of [undefined, ...consumers.keys()]) {
      advisories.leadership(event, stream.config.name, consumer, cluster);
      if (budget.spend(ADVISORY_COST)) yield;
    }
  }
}
