/** Creates the `node:tls` socket of a server. It presents the server's own chain, and accepts any client certificate. */
import type { Duplex } from "node:stream";
import tls from "node:tls";
import type { TlsOptions } from "../../ports/network.ts";
import { parsedCertificates } from "./certificates.ts";
import { keepingRecent } from "./recent.ts";
import type { Certificate } from "./x509/certificate.ts";
import { pemOf } from "./x509/pem.ts";
import { isSignedBy } from "./x509/signatures.ts";

/** The runtime parses the named authorities in each handshake, and small devices reject a long list. */
const MAX_NAMED_AUTHORITIES = 32;

/** A context takes a quarter of a handshake's CPU time to create. The keys are the texts that the options hold anyway. */
const contextOf = keepingRecent(
  16,
  (certificate) =>
    keepingRecent(2, (key) =>
      keepingRecent(8, (authorities) => {
        const cert = ownChain(certificate, authorities);
        return tls.createSecureContext(certificate === "" ? {} : { cert, key });
      })),
);

export function serverSocket(stream: Duplex, options: TlsOptions, maxVersion: tls.SecureVersion): tls.TLSSocket {
  const { certificate = "", key = "", authorities = "", verify = false } = options;
  const { context } = contextOf(certificate)(key)(authorities);
  const isNamed = verify && parsedCertificates(authorities).length <= MAX_NAMED_AUTHORITIES;
  const secureContext = { context: { ...context, maxVersion, ...isNamed && { ca: [onlyNamed(authorities)] } } };
  return new tls.TLSSocket(stream, { isServer: true, secureContext, requestCert: verify, rejectUnauthorized: false });
}

/**
 * A client with several certificates chooses by the authorities that the server names. The runtime reads `ca` twice:
 * first to append it to the server's chain, and then to name it. This value is empty the first time.
 */
function onlyNamed(authorities: string): object {
  let readings = 0;
  return { toString: () => readings++ === 0 ? "" : authorities };
}

/** Returns the certificate file, followed by those of its intermediate authorities that only the CA file has. */
export function ownChain(certificate: string, authorities: string): string {
  const chain = [...parsedCertificates(certificate)];
  const intermediates = parsedCertificates(authorities).filter(({ subject, issuer }) => subject !== issuer);
  for (const member of chain) {
    const isIssuer = (other: Certificate) => other.subject === member.issuer && isSignedBy(member, other);
    if (!chain.some(isIssuer)) chain.push(...intermediates.filter(isIssuer));
  }
  return chain.map(pemOf).join("");
}
