/**
 * Decides on the certificate of a peer. The runtime's TLS only proves that the peer has the key. Its verdict on the chain
 * is not used: it lets any trusted certificate sign, accepts some forged ones, and skips resumed sessions.
 */
import tls from "node:tls";
import type { ServerCheck, TlsOptions } from "../../ports/network.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import { parsedCertificates, peerOf } from "./certificates.ts";
import { keepingRecent } from "./recent.ts";
import { selfSignedIdentity } from "./self_signed.ts";
import { type Certificate, parseCertificate } from "./x509/certificate.ts";
import { Malformed } from "./x509/der.ts";
import { addressText, canonicalAddress, isValidFor, quotedSubject } from "./x509/names.ts";
import { findPath, type Path } from "./x509/paths.ts";
import type { Refusal, Role } from "./x509/rules.ts";
import { pemOf } from "./x509/pem.ts";
import { keyOf } from "./x509/signatures.ts";

/** The limit on the certificates that are taken from a peer. Servers of 1.6.0 present their whole CA file. */
const MAX_PRESENTED = 32;

/** The certificates of a handshake in DER, the peer's own first. */
export type Presented = readonly Uint8Array[];

export function presentedTo(socket: tls.TLSSocket): Presented {
  const handle = (socket as { _handle?: { getPeerCertificateChain?(): { certificates: Presented } | null } })._handle;
  // The public method parses all certificates, which is slow, and throws for a malformed one.
  if (handle?.getPeerCertificateChain === undefined) {
    return linkedCertificates(tls.TLSSocket.prototype.getPeerCertificate.call(socket, true) ?? {});
  }
  return handle.getPeerCertificateChain()?.certificates.slice(0, MAX_PRESENTED) ?? [];
}

function linkedCertificates(peer: Partial<tls.DetailedPeerCertificate>): Presented {
  const found = new Set<Uint8Array>();
  // A self-signed certificate is its own issuer.
  for (let next: typeof peer | undefined = peer; next?.raw && !found.has(next.raw); next = next.issuerCertificate) {
    found.add(next.raw);
  }
  return [...found].slice(0, MAX_PRESENTED);
}

/** Returns the peer's certificate if the handshake has proved that the peer has its key. */
export function provedCertificate([raw]: Presented, role: Role): Certificate | Refusal {
  const refusal = (reason: string) => ({ code: "CERT_REJECTED", reason });
  if (raw === undefined) return refusal(`the ${role} has shown no certificate`);
  const own = parseCertificate(raw);
  if (own instanceof Malformed) return refusal(`the ${role}'s certificate is malformed: ${own.message}`);
  const named = () => `the ${role}'s certificate ${quotedSubject(own)}`;
  // The runtime skips the handshake's signature for other versions, and as a client for any encoding that it rejects.
  if (own.version !== 3) return refusal(`${named()} is of X.509 version ${own.version}: make one of version 3`);
  return role === "client" || isReadByRuntime(pemOf(own), own)
    ? own
    : refusal(`${named()} has an unsupported encoding`);
}

let otherKey: string | undefined;

const isReadByRuntime = keepingRecent(32, (pem, certificate: Certificate): boolean => {
  try {
    const canonicalKey = keyOf(certificate).export({ type: "spki", format: "der" });
    if (latin1(canonicalKey) !== latin1(certificate.publicKey)) return false;
    // This is the only call that reports whether the runtime's parser accepts a certificate. It opens no connection.
    Deno.createHttpClient({ cert: pem, key: otherKey ??= selfSignedIdentity().key }).close();
    return false;
  } catch (error) {
    return (error as Error).message.includes("KeyMismatch");
  }
});

/** Returns the path from the peer to one of `authorities`, in PEM. */
export function trustedPath(presented: Presented, role: Role, authorities: string): Path | Refusal {
  const own = provedCertificate(presented, role);
  return "reason" in own ? own : pathOf(own, presented, role, authorities);
}

function pathOf(own: Certificate, presented: Presented, role: Role, authorities: string): Path | Refusal {
  const others = presented.slice(1).map(parseCertificate).flatMap((each) => each instanceof Malformed ? [] : [each]);
  return findPath({ own, presented: others, trusted: parsedCertificates(authorities), role, now: Date.now() });
}

/** Returns the client's certificate, or why it is refused. */
export function acceptedClient(presented: Presented, { authorities, trustedKeys }: TlsOptions): Certificate | Refusal {
  const own = provedCertificate(presented, "client");
  if ("reason" in own) return own;
  const named = () => `the client's certificate ${quotedSubject(own)}`;
  if (trustedKeys !== undefined) {
    if (trustedKeys.includes(peerOf(own).keyDigest)) return own;
    return { code: "CERT_REJECTED", reason: `${named()} has another key` };
  }
  const path = pathOf(own, presented, "client", authorities ?? "");
  if (!("reason" in path)) return own;
  const isUnknown = path.code === "UNABLE_TO_VERIFY_LEAF_SIGNATURE";
  return isUnknown ? { ...path, reason: `no authority in the CA file vouches for ${named()}` } : path;
}

/**
 * Returns the server's certificate, or why it is refused. The certificate must be for one of `hosts`, unless there are
 * none. Without `authorities`, the runtime's apply.
 */
export function acceptedServer(
  presented: Presented,
  hosts: readonly string[],
  { authorities, trustedKeys = [] }: Pick<TlsOptions, "trustedKeys"> & { readonly authorities?: string | undefined },
): Certificate | Refusal {
  const own = provedCertificate(presented, "server");
  if ("reason" in own || trustedKeys.includes(peerOf(own).keyDigest)) return own;
  const [host] = hosts;
  if (host !== undefined && !hosts.some((each) => isValidFor(own, each))) return wrongName(own, host);
  const path = pathOf(own, presented, "server", authorities ?? runtimeAuthorities());
  return "reason" in path ? path : own;
}

/** The text begins as that of `node:tls`, from which the NATS client takes the names. */
function wrongName({ names: { dnsNames, addresses } }: Certificate, host: string): Refusal {
  const numbers = addresses.map(addressText);
  const listed = [...dnsNames.map((name) => `DNS:${name}`), ...numbers.map((number) => `IP Address:${number}`)];
  const printable = (names: readonly string[]) => names.join(", ").replace(/[^ -~]/g, "?").slice(0, 1_024);
  const detail = canonicalAddress(host) !== undefined
    ? `IP: ${host} is not in the cert's list: ${printable(listed)}`
    : listed.length > 0
    ? `Host: ${host}. is not in the cert's altnames: ${printable(listed)}`
    : `the common name does not count: make a certificate with subjectAltName=DNS:${host}`;
  return {
    code: "ERR_TLS_CERT_ALTNAME_INVALID",
    reason: `Hostname/IP does not match certificate's altnames: ${detail}`,
  };
}

let knownToRuntime: string | undefined;

function runtimeAuthorities(): string {
  const file = Deno.env.get("DENO_CERT");
  return knownToRuntime ??= [
    ...tls.getCACertificates("default"),
    ...tls.getCACertificates("system"),
    file ? Deno.readTextFileSync(file) : "",
  ].join("\n");
}

/** Returns the check for libraries that use `node:tls` themselves. It is called from their events, so it never throws. */
export function serverCheck(authorities: string | undefined, checksName: boolean): ServerCheck {
  return (host, peer) => {
    try {
      const presented = peer instanceof tls.TLSSocket ? presentedTo(peer) : linkedCertificates(peer);
      const verdict = acceptedServer(presented, checksName ? [host] : [], { authorities });
      return "reason" in verdict ? Object.assign(new Error(verdict.reason), { code: verdict.code }) : undefined;
    } catch (error) {
      return error as Error;
    }
  };
}
