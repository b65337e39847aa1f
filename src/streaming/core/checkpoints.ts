/**
 * Checkpoints make a standalone server's recovery exact. A cluster needs none: its Raft log and snapshots hold the
 * same.
 *
 * A checkpoint states which messages up to a sequence were removed. Recovery takes that as given, and replays retention
 * only for later messages. The replay has the original result because of one invariant:
 *
 *   After the last durable checkpoint, nothing but publishes has changed the stream.
 *
 * Every other operation that removes messages ends with a checkpoint, and one that changes the retention rules begins
 * with one. The applier flushes both before it applies the next publish.
 *
 * Checkpoints are metadata records `removed/<n>`. Each lists the removals since the one before, so recovery takes their
 * union. When they outgrow the index, later checkpoints restate its gaps, a part each, and the older records are then
 * deleted.
 *
 *     <last> <first> <bytes> <distance from the previous run> <length of the run> ...     in base 36
 *
 * A checkpoint with many runs takes several records. All but the last have `+` as `<last>` and count only with it.
 */
import type { Sequence } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import { recordSchedules } from "./schedule_records.ts";
import type { Stream, StreamChannel } from "./state.ts";
import { assert, required } from "../../protocol/assert.ts";

const PREFIX = "removed/";
const CONTINUED = "+";
const RADIX = 36;
/** A checkpoint follows this many messages at the latest, which bounds the replay. */
const MESSAGES_BETWEEN = 16_384;
/** A checkpoint restates the gaps of at least this many messages. It does more if the stream grows faster than that. */
const RESTATED_AT_ONCE = 10_000;
const RUNS_PER_RECORD = 50_000;
/** After a publish that removes more messages than this, {@link recordRemovals} lists them in steps of a quarter. */
const REMOVALS_AT_ONCE = 20_000;
/** What a record costs besides its text, and what all may take before they are restated, in bytes. */
const RECORD_OVERHEAD = 40;
const SLACK = 8_192;

/** The state of a stream as of a checkpoint. */
export interface Checkpoint {
  readonly last: Sequence;
  /** The first message; `last + 1` when there is none. */
  readonly first: Sequence;
  readonly bytes: number;
}

/** The checkpoint records of one stream. */
export class CheckpointLog {
  /** `undefined` before the first checkpoint. */
  latest: Checkpoint | undefined;
  /** The records are numbered from `oldest` up to, not including, `next`. */
  oldest = 0;
  next = 0;
  /** The bytes of all records, and of those that the last restatement left. */
  weight = 0;
  baseWeight = 0;
  /** A restatement in progress: where it continues, and which records it replaces. */
  restating: { from: Sequence; readonly replacesBefore: number; readonly replacedWeight: number } | undefined;
}

/** Writes a checkpoint if messages were removed since the last one. */
export function checkpointRemovals(context: Context, channel: StreamChannel): void {
  const { contents, checkpoints: { latest } } = channel.stream;
  const hasMoved = (contents.first || channel.last + 1) !== latest?.first;
  if (hasMoved || (contents.removals?.length ?? 0) > 0) checkpoint(context, channel);
}

/** Writes a checkpoint if enough messages were published since the last one. */
export function checkpointIfDue(context: Context, channel: StreamChannel): void {
  const { contents: { removals }, checkpoints: { latest } } = channel.stream;
  if (removals !== undefined && removals.length > REMOVALS_AT_ONCE) context.unrecordedRemovals.add(channel);
  else if (channel.last - (latest?.last ?? 0) >= MESSAGES_BETWEEN) checkpoint(context, channel);
}

/** Writes one record of a checkpoint that lists many removals. */
export function recordRemovals(context: Context): void {
  const [channel] = context.unrecordedRemovals;
  if (channel === undefined) return;
  const { contents: { removals = [], first } } = channel.stream;
  if (removals.length > REMOVALS_AT_ONCE / 4 && isQuiescent(channel.stream)) {
    const runs = runsOfRemovals(removals.splice(-REMOVALS_AT_ONCE / 4), first || Infinity);
    return append(context, channel, `${CONTINUED} 0 0${encodeRuns(runs)}`);
  }
  context.unrecordedRemovals.delete(channel);
  checkpoint(context, channel);
}

/** Whether a checkpoint would state only what is applied and known. */
export function isQuiescent({ contents, staged }: Stream): boolean {
  return staged === 0 && contents.isComplete;
}

/** Writes a checkpoint unless the last one is current. */
export function checkpoint(context: Context, channel: StreamChannel): void {
  const stream = channel.stream;
  if (context.settings.clustered !== false || !isQuiescent(stream)) return;
  const { index, contents, checkpoints: log } = stream;
  const { latest } = log;
  const { removals } = contents;
  if (latest === undefined || removals === undefined) return restateAll(context, channel);
  const now = stateOf(channel);
  if (now.last === latest.last && now.first === latest.first && now.bytes === latest.bytes && removals.length === 0) {
    return;
  }
  contents.removals = [];
  if (log.restating === undefined && log.weight > 2 * log.baseWeight + SLACK + (index?.size ?? 0) / 8) {
    beginRestating(log);
  }
  const runs = runsOfRemovals(removals, contents.first || Infinity);
  const most = Math.max(RESTATED_AT_ONCE, 2 * Math.min(now.last - latest.last, 2 * MESSAGES_BETWEEN));
  write(context, channel, [runs, log.restating === undefined ? [] : restate(channel, most)]);
}

/** Writes a checkpoint that replaces all earlier ones. */
export function restateAll(context: Context, channel: StreamChannel): void {
  const { contents, checkpoints } = channel.stream;
  contents.removals = [];
  beginRestating(checkpoints);
  write(context, channel, [restate(channel, Infinity)]);
}

function stateOf({ stream, last }: StreamChannel): Checkpoint {
  return { last, first: stream.contents.first || last + 1, bytes: stream.contents.bytes };
}

function beginRestating(log: CheckpointLog): void {
  log.restating = { from: 0, replacesBefore: log.next, replacedWeight: log.weight };
}

/** Returns the gaps between the next `most` messages as runs, by their first and last sequences. */
function restate({ stream, last }: StreamChannel, most: number): Sequence[] {
  const { index, checkpoints } = stream;
  const restating = required(checkpoints.restating, "the checkpoint in progress");
  const runs: Sequence[] = [];
  let next = Math.max(restating.from, index?.first || last + 1);
  let left = most;
  index?.visitSequences(next, (sequence) => {
    if (next < sequence) runs.push(next, sequence - 1);
    next = sequence + 1;
    return --left > 0;
  });
  if (left > 0 && next <= last) runs.push(next, last);
  restating.from = left > 0 ? Infinity : next;
  return runs;
}

function runsOfRemovals(removals: readonly Sequence[], first: Sequence): Sequence[] {
  const runs: Sequence[] = [];
  for (const sequence of new Float64Array(removals).sort()) {
    if (sequence < first) continue;
    if (runs.length > 0 && runs[runs.length - 1] === sequence - 1) runs[runs.length - 1] = sequence;
    else runs.push(sequence, sequence);
  }
  return runs;
}

/** Each of `lists` is ascending. */
function write(context: Context, channel: StreamChannel, lists: readonly (readonly Sequence[])[]): void {
  const log = channel.stream.checkpoints;
  recordSchedules(context, channel);
  const bodies: string[] = [];
  for (const runs of lists) {
    for (let i = 0; i < runs.length; i += 2 * RUNS_PER_RECORD) {
      bodies.push(encodeRuns(runs.slice(i, i + 2 * RUNS_PER_RECORD)));
    }
  }
  const { last, first, bytes } = log.latest = stateOf(channel);
  assert(isCheckpoint(log.latest), "a checkpoint is written with sequences and a size");
  const final = [last, first, bytes].map((number) => number.toString(RADIX)).join(" ") + (bodies.pop() ?? "");
  for (const text of [...bodies.map((body) => `${CONTINUED} 0 0${body}`), final]) append(context, channel, text);
  if (log.restating?.from !== Infinity) return;
  while (log.oldest < log.restating.replacesBefore) {
    context.emit({ kind: "metadata", channel: channel.name, key: PREFIX + log.oldest++, text: undefined });
  }
  log.baseWeight = log.weight -= log.restating.replacedWeight;
  log.restating = undefined;
}

function append(context: Context, { name, stream }: StreamChannel, text: string): void {
  const log = stream.checkpoints;
  context.emit({ kind: "metadata", channel: name, key: PREFIX + log.next++, text });
  log.weight += text.length + RECORD_OVERHEAD;
}

function isCheckpoint({ last, first, bytes }: Checkpoint): boolean {
  return [last, first, bytes].every(Number.isSafeInteger) && last >= 0 && first >= 0;
}

function encodeRuns(runs: readonly Sequence[]): string {
  assert(runs.every((each, i) => each >= (runs[i - 1] ?? 0)), "removed runs are written in ascending order");
  const words = [""];
  for (let i = 0; i < runs.length; i += 2) {
    words.push((runs[i]! - (runs[i - 1] ?? 0)).toString(RADIX), (runs[i + 1]! - runs[i]!).toString(RADIX));
  }
  return words.join(" ");
}

/** The union of runs of sequences, for queries in ascending order. */
export class RemovedRuns {
  readonly #firsts: Float64Array;
  readonly #lasts: Float64Array;
  #begun = 0;
  #ended = 0;

  constructor(firsts: readonly Sequence[], lasts: readonly Sequence[]) {
    this.#firsts = Float64Array.from(firsts).sort();
    this.#lasts = Float64Array.from(lasts).sort();
  }

  /** `sequence` must not be lower than in the call before. */
  has(sequence: Sequence): boolean {
    while (this.#begun < this.#firsts.length && this.#firsts[this.#begun]! <= sequence) this.#begun++;
    while (this.#ended < this.#lasts.length && this.#lasts[this.#ended]! < sequence) this.#ended++;
    return this.#begun > this.#ended;
  }
}

/** What recovery found in a stream's checkpoint records. */
export interface RecoveredCheckpoints {
  readonly removed: RemovedRuns;
  /** A crash cut the last checkpoint short, or left records that it replaces: they must not be continued. */
  readonly isTorn: boolean;
}

/** Restores `log` from a channel's metadata records. */
export function readCheckpoints(log: CheckpointLog, metadata: ReadonlyMap<string, string>): RecoveredCheckpoints {
  const numbers = [...metadata.keys()].filter((key) => key.startsWith(PREFIX))
    .map((key) => Number(key.slice(PREFIX.length))).sort((a, b) => a - b);
  const firsts: Sequence[] = [];
  const lasts: Sequence[] = [];
  let complete = 0;
  let isTorn = false;
  for (const number of numbers) {
    const text = metadata.get(PREFIX + number)!;
    const words = text.split(" ");
    const numberAt = (i: number) => parseInt(words[i]!, RADIX);
    log.weight += text.length + RECORD_OVERHEAD;
    for (let i = 3, at = 0; i < words.length; i += 2) {
      firsts.push(at += numberAt(i));
      lasts.push(at += numberAt(i + 1));
      assert(numberAt(i) >= 0 && numberAt(i + 1) >= 0, "removed runs are read in ascending order");
    }
    isTorn = words[0] === CONTINUED;
    if (isTorn) continue;
    complete = firsts.length;
    log.latest = { last: numberAt(0), first: numberAt(1), bytes: numberAt(2) };
    assert(isCheckpoint(log.latest), "a checkpoint is read with sequences and a size");
  }
  log.oldest = numbers[0] ?? 0;
  log.next = (numbers.at(-1) ?? -1) + 1;
  firsts.length = lasts.length = complete;
  isTorn ||= lasts.some((last) => last > log.latest!.last);
  return { removed: new RemovedRuns(firsts, lasts), isTorn };
}

/** Returns the last complete checkpoint in a channel's metadata records. */
export function latestCheckpoint(metadata: ReadonlyMap<string, string>): Checkpoint | undefined {
  const log = new CheckpointLog();
  readCheckpoints(log, metadata);
  return log.latest;
}
