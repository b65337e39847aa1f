/** Starts a NATS server: the client, MQTT, WebSocket and leaf ports, and then the routes. */
import { type Address, type Listener, NetworkFailed } from "../../ports/network.ts";
import { demandsCertificates, type EmbeddedNatsOptions } from "./embedded_nats_options.ts";
import { loadLeaves } from "./leaves/mod.ts";
import { loadOperatorMode } from "./operators/mod.ts";
import { loadRoutes } from "./routes/mod.ts";
import { NatsServer } from "./nats_server.ts";
import type { NatsServerPorts } from "./server_component.ts";
import { newServerKey } from "./security/mod.ts";
import { openFrom } from "./listeners/deferred_listener.ts";
import { listenForWebSockets } from "./listeners/web_socket_port.ts";
import { loadMqtt } from "./mqtt/mod.ts";
import type { MqttOptions } from "./mqtt_options.ts";

/** The port could not be opened. */
export class MqttPortFailed extends NetworkFailed {
  /** Whether it is the second port. */
  isTlsPort = false;
}

/**
 * Starts a server, and resolves when clients can connect. They get INFO once `opening` has resolved. Rejects with
 * NetworkFailed, for example if a port is in use.
 */
export async function startNatsServer(
  options: EmbeddedNatsOptions,
  ports: NatsServerPorts,
  opening: Promise<void> = Promise.resolve(),
): Promise<NatsServer> {
  const mayCallOut = options.authorization?.callout !== undefined || options.operators !== undefined;
  const signing = mayCallOut ? { key: await newServerKey(ports.random) } : {};
  const operators = options.operators === undefined ? {} : { operatorMode: await loadOperatorMode() };
  // The client port must not accept connections long before the routes and leaf connections can open.
  if (options.cluster !== undefined) await loadRoutes();
  if (options.leafNodes !== undefined) await loadLeaves();
  const listener = await ports.network.listen({
    host: options.host,
    port: options.port,
    verifiesClients: demandsCertificates(options.tls),
  });
  const server = new NatsServer(options, { ...ports, ...signing, ...operators }, openFrom(opening, listener));
  try {
    if (options.mqtt !== undefined) await openMqttPort(server, options.mqtt, opening);
    if (options.webSocket !== undefined) {
      const port = await listenForWebSockets(options, ports);
      server.clients.clientPorts.openWebSocketPort({
        ...port,
        listener: openFrom(opening, port.listener),
        leaves: () => server.leaves,
      });
    }
    if (options.leafNodes !== undefined) await server.peers.startLeaves(options.leafNodes);
    if (options.cluster !== undefined) await server.peers.joinCluster(options.cluster, ports.passwords);
  } catch (error) {
    await server.close();
    throw error;
  }
  return server;
}

async function openMqttPort(
  server: NatsServer,
  { host, port, tls, tlsPort, hasNoPort }: MqttOptions,
  opening: Promise<void>,
): Promise<void> {
  const { MqttPort } = await loadMqtt();
  const listen = (address: Address, verifiesClients: boolean) =>
    server.network.listen({ host: address.host, port: address.port, verifiesClients }).catch((cause) => {
      if (!(cause instanceof NetworkFailed)) throw cause;
      throw Object.assign(new MqttPortFailed(cause.code, cause.message, { cause }), { isTlsPort: address === tlsPort });
    });
  const listener = hasNoPort === true
    ? nobody({ host, port })
    : await listen({ host, port }, tlsPort === undefined && demandsCertificates(tls));
  const tlsListener = tlsPort && await listen(tlsPort, demandsCertificates(tls)).catch((error) => {
    listener.close();
    throw error;
  });
  server.clients.clientPorts.mqtt = new MqttPort({
    server: server.clients,
    listener: openFrom(opening, listener),
    tlsListener: tlsListener && openFrom(opening, tlsListener),
    account: (name) => server.account(name),
    clusterName: () => server.clients.cluster.name,
    authenticatorOf: (options, type) => server.clients.clientPorts.authority.authenticatorOf(options, type),
  });
}

/**
 * Returns a server that accepts no connections. With an external NATS server it provides the monitoring pages, as the
 * Go server does.
 */
export function unusedNatsServer(options: EmbeddedNatsOptions, ports: NatsServerPorts): NatsServer {
  const { systemAccount: _, cluster: _cluster, webSocket: _webSocket, leafNodes: _leafNodes, mqtt: _mqtt, ...rest } =
    options;
  return new NatsServer({ ...rest, unused: true }, ports, nobody(options));
}

function nobody({ host, port }: Address): Listener {
  const closed = Promise.withResolvers<undefined>();
  return { address: { host, port }, accept: () => closed.promise, close: () => closed.resolve(undefined) };
}
