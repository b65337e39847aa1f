/** Dials with fast retries, for a network that may have just recovered. */
import type { Cancel, Clock } from "./clock.ts";
import { type Address, type Connection, type Network, NetworkFailed } from "./network.ts";
import type { Millis } from "../protocol/units.ts";

/** The operating system retransmits a SYN only after a second, and then backs off. */
const INTERVAL: Millis = 250;

/**
 * As {@link Network.dial}, but starts another attempt every 250 ms, so that a lost packet costs little. The first
 * response decides.
 */
export function dialInsistently(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  to: Address,
  options: { readonly timeout: Millis },
): Promise<Connection> {
  const { promise, resolve, reject } = Promise.withResolvers<Connection>();
  const end = clock.now() + options.timeout;
  let isOver = false;
  let inFlight = 0;
  let cancel: Cancel = () => {};
  const finish = (settle: () => void) => {
    isOver = true;
    cancel();
    settle();
  };
  const dial = async () => {
    const timeout = end - clock.now();
    // After a stall of this process, the time may be over. The earlier attempts then decide.
    if (timeout <= 0 && inFlight > 0) return;
    if (timeout > INTERVAL) cancel = clock.wakeAt(clock.now() + INTERVAL, dial);
    inFlight++;
    try {
      const connection = await network.dial(to, { ...options, timeout });
      if (isOver) connection.close();
      else finish(() => resolve(connection));
    } catch (error) {
      // Any error other than a timeout is a definite response.
      const isTimeout = error instanceof NetworkFailed && error.code === "ETIMEDOUT";
      if (--inFlight === 0 || !isTimeout) finish(() => reject(error));
    }
  };
  void dial();
  return promise;
}
