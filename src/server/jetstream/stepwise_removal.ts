/**
 * Removes many messages of an indexed stream without stalling the server: the leader scans them oldest first, and
 * commits one operation per step. Other operations run between the steps, and a leader change ends the removal.
 */
import { Pauses } from "../../ports/clock.ts";
import type { Operation } from "../../protocol/operations.ts";
import { isRefusal } from "../../protocol/outcomes.ts";
import { runsOf } from "../../protocol/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel, Machine, Subject } from "../../streaming/mod.ts";
import { commit, type CommitDependencies } from "../requests/mod.ts";

/** One operation may remove this many messages, which takes up to 20 ms in code that is not yet compiled. */
export const ATOMIC_MAX = 4_000;
/** One step of a larger removal visits this many messages, unless its time slice ends first. */
export const STEP_SIZE = 2_000;
/** A step reads the clock after this many messages. */
const CLOCK_INTERVAL = 8;

export type RemovalDependencies = CommitDependencies & { readonly machine: Pick<Machine, "state"> };

export interface RemovalRule {
  /** The scan covers the messages that are stored when it begins, and below this sequence. */
  readonly before?: Sequence;
  /** Called before each step, when the previous removal has been applied. Returns whether the scan continues. */
  beginStep?(): boolean;
  removes(sequence: Sequence, subject: Subject, size: number): boolean;
}

/** Returns the number of removed messages. Rejects with NotCommitted. */
export async function removeInSteps(deps: RemovalDependencies, channel: Channel, rule: RemovalRule): Promise<number> {
  const end = Math.min(rule.before ?? Infinity, channel.last + 1);
  const pauses = new Pauses(deps.clock);
  let count = 0;
  for (let next = 0; next < end; await pauses.pause()) {
    if (deps.machine.state.channels.get(channel.name) !== channel || rule.beginStep?.() === false) break;
    const removed: Sequence[] = [];
    const from = next;
    let left = STEP_SIZE;
    next = end;
    channel.stream!.index!.visit(from, (sequence, subject, size) => {
      if (sequence >= end) return false;
      if (rule.removes(sequence, subject, size)) removed.push(sequence);
      if (--left === 0 || (left % CLOCK_INTERVAL === 0 && pauses.isDue)) next = sequence + 1;
      return next === end;
    });
    if (removed.length === 0) continue;
    const [outcome] = await commit(deps, [removalOf(channel, removed)]);
    if (isRefusal(outcome!)) break;
    count += removed.length;
  }
  return count;
}

/** `sequences` must be ascending. */
export function removalOf({ name, incarnation }: Channel, sequences: readonly Sequence[]): Operation {
  return { kind: "remove messages", channel: name, incarnation, removed: runsOf(sequences), exhausted: [] };
}
