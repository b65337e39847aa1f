/**
 * Does the slow part of an operation in steps, before the operation is applied.
 *
 * Invariant: an operation has the same outcome and leaves the same replicated state, whether it was prepared or not. No
 * other operation may be applied in between.
 */
import type { Operation } from "../protocol/operations.ts";
import { StepBudget, type Steps } from "../protocol/steps.ts";
import type { Millis } from "../protocol/units.ts";
import { mayCheckManyFilters, prepareSetConsumer } from "./consumers/mod.ts";
import type { Client, State, Stream } from "./core/mod.ts";
import type { SnapshotGuard } from "./snapshot/mod.ts";
import { clientRemovedBy, close } from "./stan/mod.ts";
import { prepareDeleteChannel, prepareSetStream } from "./streams/mod.ts";

/** A stream with up to this many subjects is deleted without a preparation. */
const SUBJECTS_AT_ONCE = 1_000;
/** A client with up to this many subscriptions is removed without a preparation. */
const CLOSED_AT_ONCE = 100;
/** A member that leaves its queue group visits the others. This many cost as much as closing one subscription. */
const MEMBERS_PER_ITEM = 16;

/** Whether the operation may concern many subjects or filters, index many messages, or close many subscriptions. */
export function needsPreparation(state: State, operation: Operation): boolean {
  switch (operation.kind) {
    case "connect":
    case "disconnect":
      return (clientRemovedBy(state, operation)?.subscriptions.size ?? 0) > CLOSED_AT_ONCE;
    case "delete channel":
      return hasManySubjects(state.channels.get(operation.channel)?.stream);
    case "set stream":
      // Even a few subjects with wildcards may have to be compared with those of all other streams.
      return true;
    case "set consumer":
      return mayCheckManyFilters(state, operation);
    default:
      return false;
  }
}

function hasManySubjects(stream: Stream | undefined): boolean {
  return stream !== undefined && stream.config.subjects.length > SUBJECTS_AT_ONCE;
}

export function* prepare(changing: SnapshotGuard, operation: Operation, now: Millis): Steps {
  // The map of the subjects is not part of a snapshot.
  const context = changing.unreplicated;
  if (operation.kind === "set stream") yield* prepareSetStream(context, operation);
  else if (operation.kind === "set consumer") yield* prepareSetConsumer(context, operation);
  else if (operation.kind === "delete channel") yield* prepareDeleteChannel(context, operation);
  else if (operation.kind === "connect" || operation.kind === "disconnect") {
    const client = clientRemovedBy(context.state, operation);
    if (client !== undefined) yield* closeSubscriptions(changing, client, now);
  }
}

function* closeSubscriptions(changing: SnapshotGuard, { subscriptions }: Client, now: Millis): Steps {
  // A delivery between two steps would not reach the client, and would count toward `max_deliver`.
  for (const subscription of subscriptions) subscription.initialised = false;
  const budget = new StepBudget();
  for (const subscription of [...subscriptions]) {
    const cost = 1 + (subscription.group?.members.length ?? 0) / MEMBERS_PER_ITEM;
    close(changing.subscription(subscription), subscription, now);
    if (budget.spend(cost)) yield;
  }
}
