/** Warnings for NATS settings that this server accepts but does not implement. */
import type { NatsOptions, NatsTlsOptions } from "../../../config/mod.ts";

/** The TLS 1.2 suites that the runtime supports. */
const SUITES = /^TLS_ECDHE_(ECDSA|RSA)_WITH_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305)$/;

/** Returns why the streaming server's account has no JetStream. Configured accounts must each enable it. */
export function refusalOfJetStream({ accounts, systemAccount }: NatsOptions, own: string): string | undefined {
  const others = accounts.filter(({ name }) => name !== systemAccount);
  if (others.length === 0 || others.some(({ name, jetstream }) => name === own && jetstream)) return undefined;
  return `account "${own}", which streaming is in, does not have "jetstream: enabled"`;
}

/** Returns a warning for each setting that has no effect, or an unexpected one. */
export function ineffectiveNats(nats: NatsOptions): string[] {
  const { tls, cluster, webSocket, leafNodes, profPort, jetstreamUnused } = nats;
  const warnings = [
    ...ofTls("tls", tls),
    ...ofTls("cluster.tls", cluster.tls),
    ...ofTls("websocket.tls", webSocket.tls),
    ...ofTls("mqtt.tls", nats.mqtt?.tls),
    ...(nats.mqtt?.bridges ?? []).flatMap((bridge) => ofTls("mqtt.bridges.tls", bridge.tls)),
    ...ofTls("leafnodes.tls", leafNodes.tls),
    ...leafNodes.remotes.flatMap((remote) => ofTls("leafnodes.remotes.tls", remote.tls)),
  ];
  const unused = new Set([leafNodes, ...leafNodes.remotes].flatMap((block) => block.unused));
  warnings.push(...[...unused].map((key) => `"${key}" of "leafnodes" has no effect`));
  warnings.push(...cluster.unused.map((key) => `"${key}" of "cluster" has no effect`));
  warnings.push(...(webSocket.unused ?? []).map((key) => `"${key}" of "websocket" has no effect`));
  if (nats.operators.resolverTls?.insecure === true) {
    warnings.push('"insecure" of "resolver_tls" has no effect: the certificate of the resolver is verified');
  }
  if (nats.zeroConnections === "default") {
    warnings.push(
      `"max_connections: 0" refuses clients only when a reload sets it; the limit is ${nats.maxConnections}`,
    );
  }
  const requiresProxy = [nats, leafNodes, ...nats.users, ...nats.nkeys, ...leafNodes.users]
    .some(({ proxyRequired }) => proxyRequired === true);
  if (requiresProxy && (nats.trustedProxies ?? []).length === 0) {
    warnings.push('"proxy_required" refuses every login that it applies to, because "proxies" has no trusted key');
  }
  if (profPort !== 0) warnings.push('"prof_port" has no effect: this server has no profiling port');
  warnings.push(...jetstreamUnused.map((key) => `"${key}" of "jetstream" has no effect`));
  for (const { name, jetstreamUnused: keys = [] } of nats.accounts) {
    warnings.push(...keys.map((key) => `"${key}" of "jetstream" in account "${name}" has no effect`));
  }
  return warnings;
}

function ofTls(name: string, tls: NatsTlsOptions | undefined): string[] {
  const warnings: string[] = [];
  if (tls === undefined) return warnings;
  if (tls.curvePreferences.length > 0) {
    warnings.push(`"curve_preferences" of "${name}" has no effect: the runtime chooses the curves`);
  }
  const { cipherSuites } = tls;
  if (cipherSuites.length > 0 && !cipherSuites.some((suite) => SUITES.test(suite))) {
    const consequence = "connections need TLS 1.3";
    warnings.push(`"cipher_suites" of "${name}" has no suite of TLS 1.2 that the runtime offers: ${consequence}`);
  }
  return warnings;
}
