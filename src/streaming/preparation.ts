/**
 * Compares the subject patterns of an operation in steps, before the operation is applied. Two lists of patterns with
 * wildcards can take quadratic time.
 *
 * Invariant: a preparation changes no state, and the operation has the same outcome without it. No other operation may be
 * applied in between.
 */
import type { Operation } from "../protocol/operations/operations.ts";
import type { Steps } from "../protocol/steps.ts";
import { mayCheckManyFilters, prepareSetConsumer } from "./consumers/mod.ts";
import type { Context, State } from "./core/mod.ts";
import { prepareSetStream } from "./streams/mod.ts";

export function needsPreparation(state: State, operation: Operation): boolean {
  // Even a few subjects may have to be compared with those of all other streams.
  return operation.kind === "set stream" ||
    (operation.kind === "set consumer" && mayCheckManyFilters(state, operation));
}

export function* prepare(context: Context, operation: Operation): Steps {
  if (operation.kind === "set stream") yield* prepareSetStream(context, operation);
  else if (operation.kind === "set consumer") yield* prepareSetConsumer(context, operation);
}
