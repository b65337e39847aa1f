/** The accept loop of the ports for clients, leaf nodes and routes. */
import { type Clock, sleep } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import { type Connection, type Listener, type Network, NetworkFailed } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Millis } from "../../../protocol/units.ts";

/** How long to wait before accepting again after a failure, or during a pause. */
const ACCEPT_PAUSE: Millis = 100;

export interface Port {
  readonly listener: Listener;
  /** Who connects, for the log. Only a route may use the reserve of file descriptors, because the cluster needs it. */
  readonly peer: "client" | "leaf node" | "route";
  readonly host: { readonly clock: Clock; readonly network: Network };
  readonly refusals: LimitedLog;
  isClosed(): boolean;
  /** Whether new connections must stay in the listen queue. */
  isPaused?(): boolean;
}

/** Calls `accepted` with each connection that may stay. Resolves when the listener is closed. */
export async function acceptConnections(port: Port, accepted: (connection: Connection) => void): Promise<void> {
  const { listener, peer, host, refusals } = port;
  for (;;) {
    while (port.isPaused?.() === true && !port.isClosed()) await sleep(host.clock, ACCEPT_PAUSE);
    let connection: Connection | undefined;
    try {
      connection = await listener.accept();
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      if (port.isClosed()) return;
      // The usual cause is a lack of file descriptors, which passes as connections close.
      refusals.error(() => `Error accepting a ${peer}: ${error.message}`);
      await sleep(host.clock, ACCEPT_PAUSE);
      continue;
    }
    if (connection === undefined) return;
    if (port.isClosed()) connection.close();
    else if (peer === "route" || host.network.admitsClient?.() !== false) accepted(connection);
    else {
      // The connection gets no error, because waiting for that write would hold its descriptor.
      const from = hostPort(connection.remote.host, connection.remote.port);
      connection.close();
      refusals.error(() => `${from} - too many open files: raise the limit of this process`);
    }
  }
}
