/** Opens a bridge's connection: the proxy's tunnel, TLS and WebSocket. */
import type { Clock } from "../../../ports/clock.ts";
import { basicLogin, openTunnel } from "../../../ports/http_request.ts";
import { dialInsistently } from "../../../ports/insistent_dial.ts";
import type { Dialing } from "../../../ports/mqtt_bridges.ts";
import { type Connection, type Network, NetworkFailed } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { BridgeUrl } from "../../../protocol/bridge_settings.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { BridgeOptions } from "../mqtt_options.ts";
import { refusalOfTls } from "../security/mod.ts";

/** These are long because a slow line needs seconds for a few packets. */
const DIAL_TIMEOUT: Millis = 10_000;
const STEP_TIMEOUT: Millis = 30_000;
/** A broker may put all its pending output into one WebSocket message. It is passed on in parts. */
const MAX_WEB_SOCKET_MESSAGE = 80 * 1024 * 1024;

interface Host {
  readonly network: Network;
  readonly clock: Clock;
}

export function dialBridge(host: Host, { tls, proxy }: BridgeOptions, url: BridgeUrl): Dialing {
  const { network, clock } = host;
  const target = hostPort(url.host, url.port);
  /** The outermost layer so far. Closing it interrupts the step in progress. */
  let current: Connection | undefined;
  let abortion: string | undefined;
  const abort = (why: string) => {
    abortion ??= why;
    void current?.close();
  };
  const step = async (peer: string, timeout: Millis, layer: Promise<Connection>) => {
    const cancel = clock.wakeAt(clock.now() + timeout, () => abort(`${peer} within ${timeout / 1_000} s`));
    current = await layer.finally(cancel);
    if (abortion !== undefined) throw new NetworkFailed("ECLOSED", abortion);
    return current;
  };
  const open = async () => {
    const dialed = dialInsistently(host, proxy ?? url, { timeout: DIAL_TIMEOUT });
    let connection = await step("no connection", STEP_TIMEOUT, dialed);
    if (proxy !== undefined) {
      const login = basicLogin(proxy.username ?? "", proxy.password ?? "");
      const tunnel = openTunnel(connection, target, login, '"username" and "password" of "proxy"');
      await step("the proxy did not reply", proxy.timeout ?? STEP_TIMEOUT, tunnel.then(() => connection));
    }
    if (url.isSecure) {
      const timeout = tls?.timeout || STEP_TIMEOUT;
      const options = { ...tls, serverName: url.host, timeout, verify: tls?.insecure !== true };
      connection = await step("no TLS handshake", timeout, network.secureClient(connection, options));
      const refusal = tls && refusalOfTls(connection.tls, tls);
      if (refusal !== undefined) throw new NetworkFailed("", `TLS handshake error: ${refusal}`);
    }
    if (url.webSocketPath === undefined) return connection;
    const options = { host: target, path: url.webSocketPath, compression: false, maxMessage: MAX_WEB_SOCKET_MESSAGE };
    const upgraded = network.webSocketClient?.(connection, { ...options, protocol: "mqtt" });
    if (upgraded === undefined) throw new NetworkFailed("ENOTSUP", "this network has no WebSocket");
    return await step("no WebSocket handshake", STEP_TIMEOUT, upgraded);
  };
  return {
    abort: () => abort("the bridge has stopped"),
    connection: open().catch((error) => {
      void current?.close();
      throw abortion !== undefined && error instanceof NetworkFailed ? new NetworkFailed("ETIMEDOUT", abortion) : error;
    }),
  };
}
