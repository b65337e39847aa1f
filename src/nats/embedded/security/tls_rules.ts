/** Checks a TLS session for a pinned key, its version and an allowed cipher suite. */
import type { TlsInfo } from "../../../ports/network.ts";
import type { TlsRules } from "../embedded_nats_options.ts";

/**
 * Returns what is wrong with a session, if anything. The runtime chooses the suite itself, so it can be checked only
 * afterwards. As in the Go server, the list of suites applies to TLS 1.2 only.
 */
export function refusalOfTls(session: TlsInfo | undefined, rules: TlsRules): string | undefined {
  const pins = rules.pinnedCerts ?? [];
  const digest = session?.peer?.keyDigest;
  if (pins.length > 0 && digest === undefined) return "no certificate to compare with the pinned ones";
  if (pins.length > 0 && !pins.includes(digest!)) return `certificate with the key ${digest} is not pinned`;
  if (rules.needsTls13 === true && session?.version !== "TLSv1.3") return "the peer does not use TLS 1.3";
  const suites = rules.cipherSuites ?? [];
  if (suites.length === 0 || session?.version !== "TLSv1.2") return undefined;
  // Go leaves the hash out of the names of the ChaCha20 suites.
  const suite = session.cipher.replace(/(POLY1305)_SHA256$/, "$1");
  return suites.includes(suite) ? undefined : `cipher suite ${suite} is not listed`;
}
