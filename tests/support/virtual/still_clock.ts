/**
 * A clock that only the test advances, for a server on real sockets. No timeout fires because the machine is busy, and
 * long waits take no real time.
 */
import { systemClock } from "../../../src/system/mod.ts";
import { VirtualClock } from "./virtual_clock.ts";

export class StillClock extends VirtualClock {
  readonly #system = systemClock();

  /** Callbacks for the end of the turn run without the test's help, as socket events do. */
  override soon(run: () => void): void {
    this.#system.soon(run);
  }
}
