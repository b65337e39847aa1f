/**
 * Reads the timestamps of unacknowledged messages, from which a new leader computes their ack deadlines.
 *
 * Invariant: the memory in use does not depend on the payloads. A store with an index of timestamps reads none. Any other has
 * one bounded read in flight.
 */
import type { Clock } from "../../ports/clock.ts";
import { type MessageLog, StoreFailed } from "../../ports/store.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import { runsOf } from "../../protocol/operations/sequence_runs.ts";
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import { type Awaitable, isLater, type Nanos, type Sequence } from "../../protocol/units.ts";
import type { State } from "../../streaming/mod.ts";
import type { Recorder } from "./recorder.ts";
import { runInSlices } from "../../ports/time_slices.ts";

/** Bytes of one read. */
const READ_BYTES = 512 * 1024;
/** One step reads the timestamps of about this many messages. */
const STEP_SIZE = 1_024;

/** Returns a message's timestamp, or 0 if it has been removed. */
export type TimeOf = (channel: string, sequence: Sequence) => Nanos;

/** Reads all timestamps, synchronously if they are few and the store does. An unreadable message counts as stored now. */
export function pendingTimes(state: State, channels: Recorder["channels"], clock: Clock): Awaitable<TimeOf> {
  const now = clock.wall();
  const known = new Map<string, Map<Sequence, Nanos>>();
  const timeOf: TimeOf = (channel, sequence) => {
    const time = known.get(channel)?.get(sequence);
    if (time !== undefined) return time;
    const { first = 0, last = 0 } = channels.get(channel)?.messages ?? {};
    return sequence >= first && sequence <= last ? now : 0n;
  };
  const finish = (reading: Awaitable<void>) => isLater(reading) ? reading.then(() => timeOf) : timeOf;
  const begun = runInSlices(beginReads(state, channels, known), clock);
  return isLater(begun) ? begun.then(({ reading }) => finish(reading)) : finish(begun.reading);
}

/** Fills `known`, by channel. `reading` resolves when an asynchronous store has finished. */
function* beginReads(
  state: State,
  channels: Recorder["channels"],
  known: Map<string, Map<Sequence, Nanos>>,
): Steps<{ reading: Awaitable<void> }> {
  let reading: Awaitable<void> = undefined;
  const budget = new StepBudget();
  for (const { name, subscriptions } of state.channels.values()) {
    const pending = new Set<Sequence>();
    for (const each of subscriptions.values()) {
      for (const sequence of each.pending.keys()) {
        pending.add(sequence);
        if (budget.spend()) yield;
      }
      if (budget.spend()) yield;
    }
    if (budget.spend()) yield;
    const messages = channels.get(name)?.messages;
    if (pending.size === 0 || messages === undefined) continue;
    const sequences = [...pending].sort((a, b) => a - b);
    if (budget.spend(pending.size)) yield;
    const runs = runsOf(sequences);
    const times = new Map<Sequence, Nanos>();
    known.set(name, times);
    for (let i = 0; i < runs.length; i += 2) {
      for (let from = runs[i]!; from <= runs[i + 1]!; from += STEP_SIZE) {
        const to = Math.min(runs[i + 1]!, from + STEP_SIZE - 1);
        if (budget.spend(to + 1 - from)) yield;
        const read = () => tryToReadTimes(messages, from, to, times);
        reading = isLater(reading) ? reading.then(read) : read();
      }
    }
  }
  return { reading };
}

function tryToReadTimes(...run: Parameters<typeof readTimes>): Awaitable<void> {
  try {
    const read = readTimes(...run);
    if (isLater(read)) return read.catch(ignoreStoreFailure);
  } catch (error) {
    ignoreStoreFailure(error);
  }
}

/** Records the timestamp of each message from `from` to `to`, and 0 for removed ones. */
function readTimes(messages: MessageLog, from: Sequence, to: Sequence, times: Map<Sequence, Nanos>): Awaitable<void> {
  let next = from;
  for (; messages.timestampAt !== undefined && next <= to; next++) times.set(next, messages.timestampAt(next));
  const goneUntil = (sequence: Sequence) => {
    for (; next < sequence; next++) times.set(next, 0n);
  };
  while (next <= to) {
    const read = messages.read(next, to, READ_BYTES, (sequence, buffer, start, end) => {
      goneUntil(sequence);
      times.set(next++, MsgProto.decode(buffer, start, end).timestamp);
      return true;
    });
    if (!isLater(read)) {
      goneUntil(read);
      continue;
    }
    return read.then((until) => {
      goneUntil(until);
      return readTimes(messages, next, to, times);
    });
  }
}

function ignoreStoreFailure(error: unknown): void {
  if (!(error instanceof StoreFailed)) throw error;
}
