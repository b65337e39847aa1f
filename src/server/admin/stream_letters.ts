/**
 * Requeues dead letters from or to an indexed stream. Such a stream can refuse single messages, so a letter is removed
 * only after its copy is stored. If a crash comes between the two, the copy's message id deduplicates the next attempt.
 */
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal, type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { runsOf } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Channel, isIndexed } from "../../streaming/mod.ts";
import { packStored } from "../replica/mod.ts";
import { commit } from "../publish/mod.ts";
import type { AdminDependencies } from "./dependencies.ts";

/** A dead letter in the form in which it is published to its original channel. */
export interface Returning {
  readonly to: string;
  readonly sequence: Sequence;
  readonly fields: Uint8Array;
}

/** All `letters` go to one channel, which exists. Returns why one of them was not requeued. */
export async function requeueInTwoSteps(
  deps: AdminDependencies,
  from: Channel,
  letters: readonly Returning[],
): Promise<Refusal | undefined> {
  if (from.stream?.config.sealed === true) return refused(`stream "${from.stream.config.name}" is sealed`);
  const { to } = letters[0]!;
  const messages = packStored(letters.map(({ fields }) => fields));
  const publish: Operation = { kind: "publish", channel: to, time: deps.clock.wall(), messages, conditional: true };
  const [outcome] = await deps.publisher.writes.commit([publish], (operations) => commit(deps, operations));
  if (isRefusal(outcome!)) return outcome;
  const unstored = outcome!.kind === "published" ? outcome!.unstored ?? [] : [];
  const failures = new Map(unstored.flatMap(({ index, why }) => "duplicateOf" in why ? [] : [[index, why] as const]));
  const [failure] = failures;
  // A channel removes only its oldest messages.
  const stored = isIndexed(from) ? letters.filter((_, i) => !failures.has(i)) : letters.slice(0, failure?.[0]);
  const removals = stored.length === 0 ? [] : await commit(deps, [removalOf(from, stored)]);
  if (failure === undefined) return removals.find(isRefusal);
  const [index, { description }] = failure;
  return refused(`channel ${JSON.stringify(to)} refuses dead letter ${letters[index]!.sequence}: ${description}`);
}

function removalOf({ name: channel, incarnation, stream }: Channel, letters: readonly Returning[]): Operation {
  const sequences = letters.map(({ sequence }) => sequence);
  return isIndexed({ stream })
    ? { kind: "remove messages", channel, incarnation, removed: runsOf(sequences), exhausted: [] }
    : { kind: "expire", channel, incarnation, first: sequences.at(-1)! + 1, byOperator: true };
}
