/** Finds the connections whose write has exceeded the write deadline. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** A check is cheap, unless V8 has changed the layout of sessions and converts each on its next use. */
const CHECKS_PER_TURN = 1_000;
const INTERVAL_MAX: Millis = 1_000;

export interface WriteDeadlineDependencies<Writer> {
  readonly clock: Clock;
  /** A reload updates this object in place. */
  readonly limits: { readonly writeDeadline: Millis };
  /** Writers may come and go during a round of checks. */
  writers(): Iterator<Writer, undefined>;
  /** Returns 0 while no write is in flight. */
  writingSince(writer: Writer): Millis;
  expired(writer: Writer): void;
}

/** Checks all writers periodically, until the returned function is called. */
export function watchWriteDeadlines<Writer>(deps: WriteDeadlineDependencies<Writer>): Cancel {
  const { clock, limits } = deps;
  let cancel: Cancel;

  function check(remaining: Iterator<Writer, undefined>): void {
    const now = clock.now();
    for (let count = 0; count < CHECKS_PER_TURN; count++) {
      const writer = remaining.next().value;
      if (writer === undefined) {
        cancel = clock.wakeAt(now + Math.min(INTERVAL_MAX, limits.writeDeadline / 4), () => check(deps.writers()));
        return;
      }
      const since = deps.writingSince(writer);
      if (since !== 0 && now - since >= limits.writeDeadline) deps.expired(writer);
    }
    cancel = clock.wakeAt(now + 1, () => check(remaining));
  }

  check(deps.writers());
  return () => cancel();
}
