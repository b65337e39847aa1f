/** Closes connections whose write has exceeded the write deadline. */
import type { Cancel } from "../../../ports/clock.ts";
import { type Session, type SessionHost, watchWriteDeadlines } from "../sessions/mod.ts";

/** Checks the sessions periodically until it is cancelled. */
export function watchWrites({ clock, log, limits }: SessionHost, sessions: () => Iterable<Session>): Cancel {
  return watchWriteDeadlines({
    clock,
    limits,
    writers: () => [...sessions()].values(),
    writingSince: (session) => session.stalledSince,
    expired(session): void {
      log.warn(`${session} - Slow Consumer Detected: WriteDeadline of ${limits.writeDeadline / 1_000}s exceeded`);
      session.close("Slow Consumer (Write Deadline)");
    },
  });
}
