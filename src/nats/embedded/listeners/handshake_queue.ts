/**
 * Begins a few TLS handshakes per turn of the event loop, so that those in progress finish before their clients give up. A
 * handshake holds no place while it waits for its peer, so silent and distant clients delay nobody.
 */
import type { Clock } from "../../../ports/clock.ts";
import { LoginQueue } from "../../../ports/login_queue.ts";
import { type Connection, NetworkFailed } from "../../../ports/network.ts";
import { yieldToInput } from "../../../ports/time_slices.ts";
import type { Millis } from "../../../protocol/units.ts";

const PER_TURN = 4;
/** Few clients wait longer. A shorter time would be spent on accepting their next connections. */
const WAIT_MAX: Millis = 30_000;

export class HandshakeQueue {
  readonly #clock: Clock;
  readonly #queue: LoginQueue;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#queue = new LoginQueue(clock, PER_TURN);
  }

  /** Resolves when the handshake may begin. Rejects with NetworkFailed; the connection is closed then. */
  async admit(connection: Pick<Connection, "close">): Promise<void> {
    if (await this.#queue.enter(WAIT_MAX)) return void yieldToInput(this.#clock).then(() => this.#queue.leave());
    void connection.close();
    throw new NetworkFailed("", "TLS handshake error: clients arrive faster than the CPU can serve them");
  }
}
