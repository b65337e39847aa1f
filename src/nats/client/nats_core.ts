/**
 * Uses `@nats-io/nats-core` for the life cycle of one connection: authentication, pings and reconnects.
 * The library takes its transport factory from a process-wide variable. Here each connection has its own, so that
 * connections on different networks, or those of other code in the process, do not interfere. To that end `prepare`,
 * which would read the variable, is replaced on the instance.
 */
import {
  ConnectionError,
  type ConnectionOptions,
  type Deferred,
  deferred,
  parseOptions,
  ProtocolHandler,
  type Publisher,
} from "./library.ts";
import type { ServerList } from "./server_list.ts";
import type { NatsTransport } from "./transport.ts";

/** Returns a connection that `dialLoop()` will dial. Every attempt uses a transport from `newTransport`. */
export function libraryConnection(
  options: ConnectionOptions,
  servers: ServerList,
  newTransport: () => NatsTransport,
  publisher: Publisher = { publish() {} },
): ProtocolHandler {
  const handler = new ProtocolHandler(parseOptions(options), publisher);
  handler.servers = servers;
  const steps = handler as unknown as { prepare: () => Deferred<void> };
  if (typeof steps.prepare !== "function") {
    throw new Error("@nats-io/nats-core has changed: ProtocolHandler.prepare is gone; use the version in library.ts");
  }
  steps.prepare = () => prepare(handler, newTransport());
  return handler;
}

/** Replaces the library's preparation of a dial. The result settles with the first PONG, or when the transport ends. */
function prepare(handler: ProtocolHandler, transport: NatsTransport): Deferred<void> {
  const former = handler.transport as NatsTransport | undefined;
  former?.discard();
  delete handler.info;
  handler.resetOutbound();
  const pong = deferred<void>();
  pong.catch(() => {
    // May be rejected before it is awaited.
  });
  let made = false;
  const resolve = pong.resolve;
  pong.resolve = (value) => {
    made = true;
    resolve(value);
  };
  handler.pongs.unshift(pong);
  handler.connectError = (error) => pong.reject(error);
  handler.transport = transport;
  transport.closed().then((error) => {
    handler.connected = false;
    // The dial loop continues by itself after a failed attempt.
    if (made) return redial(handler, transport.closeError);
    pong.reject(error ?? new ConnectionError("EOF"));
  });
  return pong;
}

/** Reconnects after the previous dial loop has ended. Otherwise the library would mistake that loop for the new one. */
async function redial(handler: ProtocolHandler, reason: Error | undefined): Promise<void> {
  while (handler.connectPromise !== null) await handler.connectPromise.catch(() => {});
  handler.connected = false;
  if (!handler.isClosed()) await handler.disconnected(reason);
}
