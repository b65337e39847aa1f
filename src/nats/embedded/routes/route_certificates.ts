/** Authenticates servers by certificate instead of a password. */
import type { PeerCertificate } from "../../../ports/network.ts";
import type { RouteTlsOptions } from "../embedded_nats_options.ts";
import type { RouteUrl } from "./route_urls.ts";
import { CertificateUsers } from "../security/mod.ts";

/** Whether certificates decide which servers may connect. */
export function certificatesDecide(tls: RouteTlsOptions | undefined): boolean {
  return tls?.verifyAndMap === true || tls?.knownUrlsOnly === true;
}

/** The values that a certificate is compared with. */
export interface Known {
  /** The configured routes. */
  readonly urls: readonly RouteUrl[];
  /** The route user; `undefined` if there is none. */
  readonly user: string | undefined;
}

/** Whether a dialing server's certificate names a configured route (`knownUrlsOnly`) or the routes' user (`verifyAndMap`). */
export function certificateAdmits(
  certificate: PeerCertificate | undefined,
  tls: RouteTlsOptions,
  { urls, user }: Known,
): boolean {
  if (certificate === undefined) return false;
  const { dnsNames } = certificate;
  if (tls.knownUrlsOnly === true && urls.some((url) => dnsNames.some((name) => isNameOf(name, url.host)))) return true;
  if (tls.verifyAndMap !== true || user === undefined) return false;
  return new CertificateUsers([user]).nameOf(certificate) !== undefined;
}

/** Whether a name in a certificate matches a host. Its first label may be `*`. */
function isNameOf(name: string, host: string): boolean {
  const labels = name.toLowerCase().split(".");
  const wanted = host.toLowerCase().split(".");
  if (labels.length !== wanted.length) return false;
  return labels.every((label, i) => label === wanted[i] || (i === 0 && label === "*"));
}
