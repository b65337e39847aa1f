/** Delays a consumer's deliveries for replay policy `original` and for `rate_limit_bps`. */
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";

export interface Pace {
  readonly replay_policy: string;
  readonly rate_limit_bps?: number;
}

export interface PacedMessage {
  readonly sequence: Sequence;
  /** When it was stored. */
  readonly timestamp: Nanos;
  readonly size: number;
}

export function isPaced({ replay_policy: policy, rate_limit_bps: rate = 0 }: Pace): boolean {
  return policy === "original" || rate > 0;
}

export class Pacer {
  /** Messages after this one are live, and are not replayed. */
  readonly #replayUpTo: Sequence;
  /** The bytes that may be sent at once after an idle period. */
  readonly #burst: number;
  #previous: { readonly timestamp: Nanos; readonly sentAt: Millis } | undefined;
  /** When the bytes sent so far will have drained at the rate limit. */
  #drainedAt: Millis = -Infinity;

  constructor(replayUpTo: Sequence, burst: number) {
    this.#replayUpTo = replayUpTo;
    this.#burst = burst;
  }

  /** The earliest time at which the message may be sent. */
  dueAt(pace: Pace, { sequence, timestamp, size }: PacedMessage): Millis {
    const previous = pace.replay_policy === "original" && sequence <= this.#replayUpTo ? this.#previous : undefined;
    const gap = previous === undefined ? 0 : millisFromNanos(timestamp - previous.timestamp);
    // Timers are too coarse for shorter gaps.
    const replayedAt = gap > 1 ? previous!.sentAt + gap : -Infinity;
    return Math.max(replayedAt, this.#drainedAt - duration(pace, Math.max(0, this.#burst - size)));
  }

  sent(pace: Pace, { timestamp, size }: PacedMessage, now: Millis): void {
    this.#previous = { timestamp, sentAt: now };
    this.#drainedAt = Math.max(this.#drainedAt, now) + duration(pace, size);
  }
}

function duration({ rate_limit_bps: rate = 0 }: Pace, bytes: number): Millis {
  return rate > 0 ? bytes * 8_000 / rate : 0;
}
