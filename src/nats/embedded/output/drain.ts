/** Flushes a connection's output before it closes. */
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Outbox } from "./outbox.ts";

/** How long the flush may take. */
const DRAIN_TIMEOUT: Millis = 1_000;

/** Flushes the outbox. Calls `gone` when it is empty, or `late` after the timeout. */
export function drain(outbox: Outbox, clock: Clock, gone: () => void, late: () => void = gone): void {
  outbox.flush();
  const cancel = clock.wakeAt(clock.now() + DRAIN_TIMEOUT, late);
  void outbox.drained(1).then(() => {
    cancel();
    gone();
  });
}
