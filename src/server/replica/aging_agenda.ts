/**
 * The agenda of a task that removes messages by age. A channel that is not written rests until shortly before its next
 * expiry. Rests are on the monotonic clock, so all of them end when the elapsed time departs from that.
 */
import type { ClusterClock } from "../../ports/clock.ts";
import { type Millis, millisFromNanos, type Nanos, nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import { Agenda, type Channel, type Watched } from "../../streaming/mod.ts";
import { Timers } from "./timers.ts";

/** A store finds messages by age but does not tell their age, so these times are tried in turn. */
const HORIZONS: readonly Millis[] = [32_768_000, 4_096_000, 512_000, 64_000, 8_000];
/** A rest ends this much earlier, which covers the task's interval and the drift. */
const MARGIN: Millis = 2_000;
const DRIFT_MAX: Millis = 500;

export class AgingAgenda extends Agenda {
  readonly #state: Watched["state"];
  readonly #clock: ClusterClock;
  readonly #rests: Timers;
  /** Each channel's last sequence at its last visit. */
  readonly #ends = new WeakMap<Channel, Sequence>();
  #lead: Millis = 0;
  #rules = "";

  constructor(machine: Watched, clock: ClusterClock) {
    super(machine);
    this.#state = machine.state;
    this.#clock = clock;
    this.#rests = new Timers(clock);
  }

  override reset(): void {
    super.reset();
    this.#rests.clear();
  }

  /** Must precede each take. */
  followClock(): void {
    const { elapsed, steps, delays } = this.#clock.reading;
    const lead = millisFromNanos(elapsed) - this.#clock.now();
    const rules = `${this.#state.time?.since} ${steps} ${delays.at(-1)?.to}`;
    // The rests of deleted channels are dropped here too.
    const isBloated = this.#rests.size > 2 * this.#state.channels.size;
    if (rules === this.#rules && Math.abs(lead - this.#lead) <= DRIFT_MAX && !isBloated) return;
    [this.#rules, this.#lead] = [rules, lead];
    this.reset();
  }

  /** Schedules the next visit, at `latest` or before. A channel that is being written is not searched. */
  async rest(channel: Channel, expiresWithin: (time: Nanos) => Promise<boolean>, latest = Infinity): Promise<void> {
    const isWritten = (this.#ends.get(channel) ?? channel.last) !== channel.last;
    this.#ends.set(channel, channel.last);
    const now = this.#clock.now();
    for (const horizon of isWritten ? [] : HORIZONS) {
      if (await expiresWithin(nanosFromMillis(horizon))) continue;
      return this.restUntil(channel, Math.min(latest, now + horizon - MARGIN));
    }
    this.again(channel.name);
  }

  restUntil({ name }: Channel, at: Millis): void {
    this.#rests.set(name, at, this.again);
  }
}
