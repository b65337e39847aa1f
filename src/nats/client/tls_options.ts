/** The client's TLS options, validated before anything is dialed. */
import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from "node:crypto";
import { messageOf } from "../../protocol/errors.ts";
import { NatsFailed } from "./errors.ts";

/** The TLS options towards NATS. Certificates and keys are PEM texts, not file names. */
export interface ClientTls {
  /** Authorities to trust instead of the system's. */
  readonly authorities?: string | undefined;
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  /** The name to expect in the server's certificate instead of the one dialed. */
  readonly serverName?: string | undefined;
  /** Digests of keys that are trusted whatever else the certificate says. */
  readonly trustedKeys?: readonly string[] | undefined;
  /** Neither chain nor name of the server's certificate is checked. */
  readonly insecure?: boolean | undefined;
}

/** Returns `tls` if its PEM texts are valid. Throws NatsFailed `BAD_CREDENTIALS` otherwise. */
export function checkedTls(tls: ClientTls): ClientTls {
  if (tls.authorities !== undefined) {
    check("nats: failed to parse root certificate", () => certificateIn(tls.authorities!));
  }
  if (tls.certificate !== undefined || tls.key !== undefined) {
    check("nats: error loading client certificate", () => checkPair(tls.certificate ?? "", tls.key ?? ""));
  }
  return tls;
}

function checkPair(certificate: string, key: string): void {
  const parsed = certificateIn(certificate);
  if (!key.includes("-----BEGIN")) throw new Error("tls: failed to find any PEM data in key input");
  // Older runtimes cannot compare keys themselves.
  const bytesOf = (publicKey: KeyObject) => publicKey.export({ type: "spki", format: "der" });
  if (!bytesOf(parsed.publicKey).equals(bytesOf(createPublicKey(createPrivateKey(key))))) {
    throw new Error("tls: private key does not match public key");
  }
}

function certificateIn(pem: string): X509Certificate {
  if (!pem.includes("-----BEGIN CERTIFICATE-----")) {
    throw new Error("tls: failed to find any PEM data in certificate input");
  }
  return new X509Certificate(pem);
}

function check(what: string, run: () => void): void {
  try {
    run();
  } catch (cause) {
    throw new NatsFailed("BAD_CREDENTIALS", `${what}: ${messageOf(cause)}`, { cause });
  }
}
