/** The library's full client on this project's connections, for other libraries that build on it. */
import type { ClientBusPorts } from "./client_bus.ts";
import { DataPlane } from "./data_plane.ts";
import { connectFailure } from "./errors.ts";
import { type NatsConnection, NatsConnectionImpl } from "./library.ts";
import { libraryConnection } from "./nats_core.ts";
import { type ClientBusOptions, linkOf } from "./client_bus_options.ts";
import { NatsTransport } from "./transport.ts";

const MAX_PENDING = 64 * 1024 * 1024;

/**
 * Rejects with NatsFailed if no server accepts. A connection that is lost later is restored however long that takes.
 */
export async function connectClient(options: ClientBusOptions, ports: ClientBusPorts): Promise<NatsConnection> {
  const link = linkOf(options);
  const deps = {
    network: ports.network,
    clock: ports.clock,
    plane: new DataPlane(),
    ...(link.tls === undefined ? {} : { tls: link.tls }),
    isInfoFirst: options.isInfoFirst,
    maxPending: options.maxPending ?? MAX_PENDING,
    onBatchEnd() {},
    onFailure() {},
    onEnd() {},
  };
  // The constructor is private to the library's `connect`, which would take the transport from a process-wide variable.
  const Client = NatsConnectionImpl as unknown as new (options: object) => NatsConnectionImpl;
  const client = new Client(link.connection);
  client.protocol = libraryConnection(link.connection, link.servers, () => new NatsTransport(deps), client);
  try {
    await client.protocol.dialLoop();
  } catch (cause) {
    await client.protocol.close();
    throw connectFailure(cause);
  }
  return client as NatsConnection;
}
