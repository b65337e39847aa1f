/**
 * The deliveries that wait for an earlier one to the same subscription. Ack waits go on expiring meanwhile.
 *
 * Invariant: it holds at most about twice as many messages as the subscription has pending.
 */
import type { Sequence } from "../../protocol/units.ts";
import type { Effect } from "../../streaming/mod.ts";

export type Deliver = Extract<Effect, { kind: "deliver" }>;

const SLACK = 16;

export class DeliveryBacklog {
  #effects: Deliver[] = [];
  #messages = 0;

  add(effect: Deliver): void {
    this.#effects.push(effect);
    this.#messages += effect.sequences.length;
    if (this.#messages > 2 * effect.subscription.pending.size + SLACK) this.#compact();
  }

  take(): Deliver | undefined {
    const effect = this.#effects.shift();
    this.#messages -= effect?.sequences.length ?? 0;
    return effect;
  }

  /** Keeps the earliest delivery of each pending message, so that none overtakes another. */
  #compact(): void {
    const seen = new Set<Sequence>();
    this.#effects = this.#effects.flatMap((effect) => {
      const due = withoutDone(effect, seen);
      for (const sequence of due.sequences) seen.add(sequence);
      return due.sequences.length === 0 ? [] : [due];
    });
    this.#messages = seen.size;
  }
}

/** Removes the messages that were acknowledged or reassigned while the effect has waited, and those in `skipped`. */
export function withoutDone(effect: Deliver, skipped?: ReadonlySet<Sequence>): Deliver {
  const { subscription: { pending }, sequences, counts } = effect;
  const due = sequences.map((sequence) => pending.has(sequence) && skipped?.has(sequence) !== true);
  if (!due.includes(false)) return effect;
  const isDue = (_: unknown, i: number) => due[i];
  return {
    ...effect,
    sequences: sequences.filter(isDue),
    ...(counts === undefined ? {} : { counts: counts.filter(isDue) }),
  };
}
