/** TLS on routes. It precedes INFO, and both sides present a certificate. */
import { type Connection, GoneBeforeHandshake, NetworkFailed } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import { nameOf, type RouteUrl } from "./route_urls.ts";
import type { RouteHost } from "./route_host.ts";
import type { RouteTlsOptions } from "../embedded_nats_options.ts";
import { errorFrame } from "../../wire/frames.ts";
import { refusalOfTls } from "../security/mod.ts";

const DEFAULT_TIMEOUT: Millis = 2_000;
/** Sent to a server whose certificate is refused. */
const REFUSAL = errorFrame("Authorization Violation");

/**
 * Starts TLS. `url` is set if this server dialed. A server that was discovered by address may present a certificate for
 * `clusterName`, the name in the configured routes. Logs a failure and returns `undefined`.
 */
export async function securedRoute(
  raw: Connection,
  url: RouteUrl | undefined,
  clusterName: string | undefined,
  tls: RouteTlsOptions,
  { network, log }: RouteHost,
): Promise<Connection | undefined> {
  const options = { timeout: DEFAULT_TIMEOUT, ...tls };
  const otherName = url?.configured === false && clusterName !== undefined ? { otherName: clusterName } : {};
  try {
    const secured = url === undefined
      ? await network.secureServer(raw, { ...options, verify: true, refusal: REFUSAL })
      : await network.secureClient(raw, {
        serverName: url.host,
        ...otherName,
        ...options,
        verify: tls.insecure !== true,
      });
    const fault = refusalOfTls(secured.tls, tls);
    if (fault === undefined) return secured;
    secured.close();
    throw new NetworkFailed("", fault);
  } catch (error) {
    if (!(error instanceof NetworkFailed)) throw error;
    // A busy peer dials several times, and closes the spare connections unused.
    log[url === undefined && error instanceof GoneBeforeHandshake ? "debug" : "error"](
      `${nameOf(raw.remote)} - TLS route handshake error: ${error.message.replace(/^TLS handshake error: /, "")}`,
    );
    raw.close();
    return undefined;
  }
}
