/** The settings that a runtime before Deno 2.9 cannot serve, because it has no TLS with client certificates. */
import type { NatsTlsOptions, Options } from "../config/mod.ts";

/** Returns the name of each such setting that the options have. */
export function settingsForCurrentRuntime({ nats, streaming }: Options): string[] {
  const { cluster, leafNodes, webSocket, mqtt } = nats;
  const ports: readonly (readonly [string, boolean, NatsTlsOptions | undefined])[] = [
    ["tls", streaming.natsServer === "", nats.tls],
    ["leafnodes.tls", leafNodes.port !== 0, leafNodes.tls],
    ["websocket.tls", webSocket.port !== 0, webSocket.tls],
    ["mqtt.tls", mqtt !== undefined && mqtt.port !== 0, mqtt?.tls],
  ];
  const verifying = ports.filter(([, isOpen, tls]) => isOpen && (tls?.verify === true || tls?.verifyAndMap === true));
  const hasRemote = leafNodes.remotes.some(({ tls }) => tls !== undefined && (tls.certFile !== "" || tls.insecure));
  const hasClient = streaming.natsServer !== "" && (streaming.tls.clientCert !== "" || streaming.tls.insecure);
  return [
    ...verifying.map(([name]) => `"verify" of "${name}"`),
    ...cluster.port !== 0 && cluster.tls !== undefined ? ['"tls" of "cluster"'] : [],
    ...hasRemote ? ['"cert_file" or "insecure" of "leafnodes.remotes.tls"'] : [],
    ...hasClient ? ['"client_cert" or "insecure" of "streaming.tls"'] : [],
  ];
}
