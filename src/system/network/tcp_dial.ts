/** Opens a TCP connection within a timeout. */
import type { Address } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { withTimeLimit } from "./network_failures.ts";

/**
 * `Deno.connect` leaks the socket if it is aborted after the handshake but before it has delivered the result. That is
 * likely when a stall of this process caused the timeout, so the abort waits until such a result has arrived. The wait
 * has several steps, because another stall would use up a single one.
 */
const ABORT_STEP: Millis = 20, ABORT_STEPS = 5;

/** Rejects with the runtime's error, or with ETIMEDOUT and a message that begins with `action`. */
export async function dialTcp({ host, port }: Address, timeout: Millis, action: string): Promise<Deno.TcpConn> {
  // Without an abort, the system would retry for minutes, and each attempt holds a descriptor.
  const abort = new AbortController();
  const connecting = Deno.connect({ hostname: host, port, signal: abort.signal });
  try {
    return await withTimeLimit(connecting, timeout, action);
  } catch (error) {
    let steps = 0;
    const timer = setInterval(() => ++steps === ABORT_STEPS && abort.abort(), ABORT_STEP);
    void connecting.then((late) => late.close(), () => {}).finally(() => clearInterval(timer));
    throw error;
  }
}
