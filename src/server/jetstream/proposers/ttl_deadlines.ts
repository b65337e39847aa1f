/**
 * Finds the messages whose TTL has ended. A stream's index has each deadline as a wall time, which comes too early if the
 * time has stepped forward since the publish. Such a message is checked against its age, and postponed.
 */
import type { ClusterClock } from "../../../ports/clock.ts";
import { millisFromNanos, type Sequence } from "../../../protocol/units.ts";
import { indexOf, MessageExpiries, type StreamChannel } from "../../../streaming/mod.ts";
import { type MessageStores, readStored } from "../read/stored_copy.ts";

export class TtlDeadlines {
  readonly #deps: MessageStores & { readonly clock: ClusterClock };
  /** Deadlines on the monotonic clock. */
  readonly #postponed = new WeakMap<StreamChannel, MessageExpiries>();

  constructor(deps: MessageStores & { readonly clock: ClusterClock }) {
    this.#deps = deps;
  }

  /** Examines up to `most` messages, and returns the expired ones in ascending order. Rejects with StoreFailed. */
  async due(channel: StreamChannel, most: number): Promise<Sequence[]> {
    const { clock, recorder } = this.#deps;
    const index = indexOf(channel.stream);
    const postponed = this.#postponed.get(channel) ?? new MessageExpiries();
    const [now, wall, { stepsEnd }] = [clock.now(), millisFromNanos(clock.earliest()), clock];
    const candidates = index.ending.due(wall, most, (sequence) => (postponed.get(sequence) ?? now) <= now);
    const messages = recorder.channels.get(channel.name)?.messages;
    if (stepsEnd === 0n || candidates.length === 0 || messages === undefined) return candidates;
    this.#postponed.set(channel, postponed);
    const due: Sequence[] = [];
    for (const sequence of candidates) {
      const stored = await readStored(this.#deps, channel, sequence);
      const deadline = index.ending.get(sequence) ?? 0;
      const left = stored === undefined ? 0 : deadline - millisFromNanos(stored.time + clock.ageOf(stored.time));
      if (left > 0) postponed.add(sequence, clock.now() + left, index);
      else due.push(sequence);
    }
    return due;
  }
}
