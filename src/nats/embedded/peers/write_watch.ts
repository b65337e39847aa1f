/** Closes connections whose write has exceeded the write deadline. */
import type { Cancel } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Session, SessionHost } from "../sessions/mod.ts";

const LONGEST_PAUSE: Millis = 1_000;

/** Checks the sessions periodically until it is cancelled. */
export function watchWrites(host: SessionHost, sessions: () => Iterable<Session>): Cancel {
  const { clock, log, limits } = host;
  let next: Cancel = () => {};
  const look = () => {
    const now = clock.now();
    for (const session of [...sessions()]) {
      const since = session.stalledSince;
      if (since === 0 || now - since < limits.writeDeadline) continue;
      log.warn(`${session} - Slow Consumer Detected: WriteDeadline of ${limits.writeDeadline / 1_000}s exceeded`);
      session.close("Slow Consumer (Write Deadline)");
    }
    next = clock.wakeAt(now + Math.min(LONGEST_PAUSE, limits.writeDeadline / 4), look);
  };
  look();
  return () => next();
}
