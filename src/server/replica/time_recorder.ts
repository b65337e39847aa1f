/**
 * Records the elapsed time in the journal: after each step of the clock, and now and then. A crash loses the time since the
 * last record only if the next start cannot trust its clock, so the records are rare.
 */
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { encodeTimeRecord, isSameClock } from "../../protocol/elapsed_time.ts";
import { hasLifetimes } from "../../protocol/moved_times.ts";
import { type Millis, millisFromNanos } from "../../protocol/units.ts";
import type { Channel, Machine } from "../../streaming/mod.ts";
import type { ClusterTime } from "./cluster_time.ts";

/** The longest time between two records if the state has changed, and if it has not. */
const BUSY_INTERVAL: Millis = 60_000;
const IDLE_INTERVAL: Millis = 900_000;
/** A young process records more often, so that a series of short runs counts too. */
const INTERVAL_MIN: Millis = 5_000;
/** A member applies entries as they are committed after about this time. */
const START_TIME: Millis = 10_000;
const PART_OF_UPTIME = 1 / 4;

export class TimeRecorder {
  readonly #journal: Journal;
  readonly #machine: Pick<Machine, "state" | "changes" | "leading">;
  readonly #clock: ClusterTime;
  readonly #startedAt: Millis;
  /** The state's digest after the last record of this class. */
  #digest: number | undefined;
  /** The position among the changes at which no channel needed a record. */
  #needlessAt = 0;
  #isInFlight = false;

  constructor(journal: Journal, machine: Pick<Machine, "state" | "changes" | "leading">, clock: ClusterTime) {
    [this.#journal, this.#machine, this.#clock] = [journal, machine, clock];
    this.#startedAt = clock.now();
  }

  /** Called about once a second on every node, and with `isFinal` before the server stops. */
  async maintain(isFinal = false): Promise<void> {
    const [journal, { state, leading }, { reading }] = [this.#journal, this.#machine, this.#clock];
    if (this.#isInFlight || !leading || !journal.mayServe || !this.#clock.mayRecord) return;
    const { time } = state;
    if (time === undefined && !this.#isNeededBy(({ last }) => last > 0)) return;
    const isCurrent = time !== undefined && isSameClock(time, reading) &&
      !this.#isDue(millisFromNanos(reading.elapsed - time.elapsed), isFinal);
    if (isCurrent) return;
    this.#isInFlight = true;
    try {
      await journal.commit([{ kind: "set time", record: encodeTimeRecord(reading) }]);
      this.#digest = state.digest;
    } catch (error) {
      // The next call or the next leader tries again.
      if (!(error instanceof NotCommitted)) throw error;
    } finally {
      this.#isInFlight = false;
    }
  }

  #isDue(unrecorded: Millis, isFinal: boolean): boolean {
    const { state } = this.#machine;
    const isBusy = state.digest !== this.#digest;
    const early = Math.max(INTERVAL_MIN, (this.#clock.now() - this.#startedAt) * PART_OF_UPTIME);
    // A member whose clock is behind counts on from the last record that it applies, however old that is.
    const hasNewMember = this.#clock.latestStart + START_TIME > this.#clock.now() - unrecorded;
    const interval = hasNewMember ? INTERVAL_MIN : isBusy ? BUSY_INTERVAL : IDLE_INTERVAL;
    if (!isFinal && unrecorded < Math.min(early, interval)) return false;
    return isBusy || this.#isNeededBy((channel) => this.#isAging(channel));
  }

  #isNeededBy(needs: (channel: Channel) => boolean): boolean {
    const { state, changes } = this.#machine;
    if (changes.position() === this.#needlessAt) return false;
    if (state.channels.values().some(needs)) return true;
    this.#needlessAt = changes.position();
    return false;
  }

  /** Whether the channel may hold something that expires. */
  #isAging(channel: Channel): boolean {
    const { stream, limits, last, lastTimestamp, expiredBefore } = channel;
    if (stream === undefined) return limits.maxAge > 0n && last >= Math.max(expiredBefore, 1);
    if (stream.contents.size > 0 && hasLifetimes(stream.config)) return true;
    return stream.ids.size > 0 && this.#clock.agesIn(channel).of(last, lastTimestamp) < stream.config.duplicate_window;
  }
}
