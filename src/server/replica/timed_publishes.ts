/**
 * Precedes each publish by the operations that give its timestamp a meaning, whichever component proposes it. They are
 * in the same commit, so no message is stored without them.
 */
import type { Commit, Journal } from "../../ports/journal.ts";
import { assert } from "../../protocol/assert.ts";
import { encodeTimeRecord, isSameClock, STEP_MIN } from "../../protocol/elapsed_time.ts";
import { allSupport, Feature, supports } from "../../protocol/features.ts";
import type { CorrectTime, Operation, Publish } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { isLater, type Nanos, nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import { type Channel, isAhead, needsMark, type State } from "../../streaming/mod.ts";
import type { ClusterTime } from "./cluster_time.ts";
import { hasLifetimes } from "../../protocol/moved_times.ts";

/** A publish with an older time is a copy, which keeps the time of its original. */
const FRESH: Nanos = 60_000_000_000n;
/** A publish is committed sooner than this after it got its time. */
const PREPARATION: Nanos = 10_000_000_000n;
const SKIP_MIN: Nanos = 2_000_000n;
/** A prime, because clocks count in powers of ten. */
const SKIP_RANGE: Nanos = 99_999_989n;
/** Unless its origin tells the age, a mirror's `max_age` counts from the arrival if that differs by this part of it. */
const MIRROR_PARTS = 32n;
const MIRROR_SLACK_MIN: Nanos = 1_000_000_000n;
const OFFSET_MAX: Nanos = 2n ** 62n;
const NEW_CHANNEL = { timeMarks: [], last: 0 };

type Stamped = Extract<Operation, { kind: "publish" | "load messages" }>;

export class TimedPublishes {
  readonly #next: Commit;
  readonly #members: Pick<Journal, "operationsVersion" | "outdatedMembers">;
  readonly #state: State;
  readonly #clock: ClusterTime;
  /** The last sequence of each channel before this process published to it; -1 after a skip. */
  readonly #beginnings = new WeakMap<Channel, Sequence>();
  /** The offset of each channel's last proposed mark, which may not be applied yet. */
  readonly #proposed = new WeakMap<Channel, Nanos>();
  /** The offset before the last step. */
  #former: Nanos | undefined;

  constructor(next: Commit, members: Journal, state: State, clock: ClusterTime) {
    [this.#next, this.#members, this.#state, this.#clock] = [next, members, state, clock];
  }

  readonly commit: Commit = (operations) => {
    if (!operations.some(hasTimestamps)) return this.#next(operations);
    const all = this.#clock.mayRecord
      ? this.#withMarks(operations)
      : operations.map((operation) => this.#withIdCutoff(operation));
    const corrections = operations.flatMap((operation) => this.#correctionFor(operation));
    if (corrections.length === 0 && all.length === operations.length) return this.#next(all);
    const own = (outcomes: readonly Outcome[]) => {
      const kept = outcomes.slice(corrections.length).filter((_, i) =>
        all[i]?.kind !== "set time" && all[i]?.kind !== "mark time"
      );
      assert(kept.length === operations.length, "a proposer gets one outcome for each of its operations");
      return kept;
    };
    const outcomes = this.#next([...corrections, ...all]);
    return isLater(outcomes) ? outcomes.then(own) : own(outcomes);
  };

  #withMarks(operations: readonly Operation[]): Operation[] {
    const all: Operation[] = [];
    const [{ reading }, recorded] = [this.#clock, this.#state.time];
    const { offset, elapsed: at, since } = reading;
    // The followers count on from the last record, so a leader's own precedes its first timestamp.
    if (recorded?.author !== reading.author || !isSameClock(recorded, reading)) {
      all.push({ kind: "set time", record: encodeTimeRecord(reading) });
    }
    if (offset !== recorded?.offset) this.#former = recorded?.offset;
    const marked = new Map<string, Nanos>();
    for (const operation of operations) {
      if (hasTimestamps(operation)) {
        const { channel } = operation;
        const known = this.#state.channels.get(channel);
        const wanted = this.#carriedOffset(operation, known, offset, at) ??
          (operation.kind === "publish" ? this.#offsetOf(operation, known, offset, at, since) : offset);
        const isInForce = marked.has(channel) ? marked.get(channel) === wanted : (
          !needsMark(known ?? NEW_CHANNEL, wanted, since) && ((known && this.#proposed.get(known)) ?? wanted) === wanted
        );
        if (!isInForce) {
          all.push({ kind: "mark time", channel, offset: wanted, at, closes: false });
          marked.set(channel, wanted);
          if (known !== undefined) this.#proposed.set(known, wanted);
        }
      }
      all.push(operation);
    }
    return all;
  }

  /** Returns the offset that gives a copy the age of its original, if that is known. A small difference needs no mark. */
  #carriedOffset(operation: Stamped, channel: Channel | undefined, offset: Nanos, now: Nanos): Nanos | undefined {
    if (operation.stampClock === undefined || channel === undefined) return undefined;
    const own = operation.stampClock + nanosFromMillis(this.#clock.now()) - now;
    // Another server has reported it.
    if (distance(own, 0n) > OFFSET_MAX) return undefined;
    if (operation.kind === "publish" && channel.stream?.config.mirror !== undefined) {
      // The origin limits the age of a message from the future in its own way.
      if (!hasLifetimes(channel.stream.config) || operation.time - own > now + STEP_MIN) return undefined;
    }
    const current = this.#proposed.get(channel) ?? channel.timeMarks.at(-1)?.offset ?? offset;
    return [offset, current].find((each) => distance(own, each) <= STEP_MIN) ?? own;
  }

  /** Returns how far the publish's time is from the elapsed time `now`. Usually that is the server's `offset`. */
  #offsetOf({ time }: Publish, channel: Channel | undefined, offset: Nanos, now: Nanos, since: Nanos): Nanos {
    const own = time - now;
    if (channel?.stream?.config.mirror === undefined || !hasLifetimes(channel.stream.config)) {
      // The clock may have stepped while the publish was prepared.
      const former = now - since < PREPARATION ? this.#former ?? offset : offset;
      return distance(own, former) < distance(own, offset) && distance(own, former) < PREPARATION ? former : offset;
    }
    // A channel with TTLs has no `maxAge`, and so gets the least slack.
    const slack = channel.limits.maxAge / MIRROR_PARTS + MIRROR_SLACK_MIN;
    if (distance(own, offset) <= slack) return offset;
    const mark = channel.timeMarks.at(-1);
    const current = this.#proposed.get(channel) ?? mark?.offset ?? 0n;
    // A mirror that catches up gets few marks: each one limits the ages of the messages before it.
    const isRecent = current !== mark?.offset || now - mark.at <= slack;
    return own >= current - slack && (own <= current + slack || (isRecent && current !== offset)) ? current : own;
  }

  /** Otherwise a channel's messages would get the timestamp of one that came from a clock that was ahead. */
  #correctionFor(operation: Operation): CorrectTime[] {
    if (operation.kind !== "publish") return [];
    const { channel, time } = operation;
    const known = this.#state.channels.get(channel);
    if (known === undefined) return [];
    if (!this.#beginnings.has(known)) this.#beginnings.set(known, known.last);
    if (time > known.lastTimestamp || this.#clock.wall() - time >= FRESH) return [];
    if (!isAhead(known, time)) {
      if (this.#beginnings.get(known) !== known.last) return [];
      this.#beginnings.set(known, -1);
      return skipIn(known, this.#clock.wall());
    }
    const mayCorrect = isAhead(known, this.#clock.wall()) && (this.#members.outdatedMembers ?? []).length === 0;
    return mayCorrect ? [{ kind: "correct time", channel, time }] : [];
  }

  /** Members without marks learn the duplicate window from the leader. */
  #withIdCutoff(operation: Operation): Operation {
    if (operation.kind !== "publish" || !allSupport(this.#members, Feature.idCutoffs)) return operation;
    const channel = this.#state.channels.get(operation.channel);
    if (channel?.stream === undefined) return operation;
    const window = BigInt(channel.stream.config.duplicate_window);
    const idCutoff = this.#clock.agesIn(channel).cutoff(channel.last, window);
    return idCutoff < operation.time - window ? { ...operation, idCutoff } : operation;
  }
}

function hasTimestamps(operation: Operation): operation is Stamped {
  return operation.kind === "publish" || operation.kind === "load messages";
}

function distance(a: Nanos, b: Nanos): Nanos {
  return a > b ? a - b : b - a;
}

/**
 * While the clock is behind, timestamps advance by 1 ns. A restored stream would then repeat those of the messages that it
 * has lost, and a mirror or source could not tell them apart. The clock's last digits differ between the two runs.
 */
function skipIn({ name: channel, stream, lastTimestamp }: Channel, now: Nanos): CorrectTime[] {
  if (stream === undefined || stream.config.mirror !== undefined || !supports(stream, Feature.timeSkips)) return [];
  return [{ kind: "correct time", channel, time: lastTimestamp + SKIP_MIN + now % SKIP_RANGE }];
}
