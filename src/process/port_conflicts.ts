/** Finds listeners that are configured on the same port, which a start reports only when it opens the second one. */
import type { Options } from "../config/mod.ts";

/** Hosts that include every other host. `::` usually includes IPv4 too. */
const WILDCARDS = ["", "0.0.0.0", "::", "[::]"];

export function portConflicts({ nats, streaming }: Options): string[] {
  if (streaming.natsServer !== "") return [];
  const { cluster, leafNodes, webSocket, mqtt } = nats;
  const listeners = [
    { name: "clients", host: nats.host, port: nats.port },
    { name: "monitoring", host: nats.httpHost || nats.host, port: nats.httpsPort || nats.httpPort },
    { name: "routes", host: cluster.host, port: cluster.port },
    { name: "leaf nodes", host: leafNodes.host, port: leafNodes.port },
    { name: "WebSocket", host: webSocket.host, port: webSocket.port },
    { name: "MQTT", host: mqtt?.host ?? "", port: mqtt?.port ?? 0 },
  ].filter(({ port }) => port > 0);
  return listeners.flatMap(({ name, host, port }, index) => {
    const first = listeners.slice(0, index).find((other) =>
      other.port === port && (other.host === host || WILDCARDS.includes(host) || WILDCARDS.includes(other.host))
    );
    return first === undefined ? [] : [`port ${port} is set for both ${first.name} and ${name}: change one of them`];
  });
}
