/**
 * Test certificates: one CA, a server and a client certificate that it signed, and a self-signed one. Valid until 2126.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export interface Identity {
  readonly certificate: string;
  readonly key: string;
}

/** The authority's certificate. */
export const authority = text("authority.pem");
/** `OU=test, CN=server`, for `localhost` and 127.0.0.1. */
export const serverIdentity = identity("server");
/** `OU=test, CN=client`, with the names client.test, client@test.example and urn:client. */
export const clientIdentity = identity("client");
/** Self-signed. */
export const untrustedIdentity = identity("stranger");

/** The root CA of {@link chainedIdentity}. */
export const chainAuthority = text("chain_authority.pem");
/** `CN=chained`, followed by the intermediate CA that has signed it. */
export const chainedIdentity = identity("chained");

/** The CA of the three certificates below. */
export const oddAuthority = text("odd_authority.pem");
/** `CN=odd`, of X.509 version 1, as plain `openssl x509 -req` makes it. */
export const version1Identity = { certificate: text("version1.pem"), key: text("odd.key") };
/** `CN=odd`, for `localhost` and 127.0.0.1 until 2021. */
export const expiredIdentity = { certificate: text("expired.pem"), key: text("odd.key") };
/** `CN=short`, with an RSA key of 1,024 bits. */
export const shortIdentity = identity("short");

/** A root CA that has expired in 2021, and a certificate of it for `localhost` that has not. */
export const expiredAuthority = text("expired_authority.pem");
export const orphanedIdentity = { certificate: text("of_expired_authority.pem"), key: text("odd.key") };

/** The CA of `host_a.pem`, which is valid only for `a.test`, and of `host_b.pem` for `b.test`. */
export const hostsAuthority = text("hosts_authority.pem");

/** Self-signed. Its subject has domain components, a title, two common names and a part with two values. */
export const directoryUser = text("directory_user.pem");

/** Returns the path of a certificate file, such as `authority.pem`, `server.pem` or `server.key`. */
export function certificatePath(file: string): string {
  return fileURLToPath(new URL(`certificates/${file}`, import.meta.url));
}

function identity(name: string): Identity {
  return { certificate: text(`${name}.pem`), key: text(`${name}.key`) };
}

function text(file: string): string {
  return readFileSync(certificatePath(file), "utf8");
}

/** Certificates for `localhost` that name {@link authority} as their issuer, although it has not signed them. */
export const forgedIdentities = {
  "of version 1": { certificate: text("forged_version1.pem"), key: text("odd.key") },
  "with an intermediate of version 1": { certificate: text("forged_chain.pem"), key: text("odd.key") },
};

/** For `localhost` and 127.0.0.1, signed by {@link serverIdentity}, which is no CA. */
export const usurpedIdentity = { certificate: text("signed_by_server.pem"), key: text("odd.key") };

/** The CAs of {@link rareIdentity}. */
export const rareAuthorities = text("rare_authorities.pem");

/** For `localhost`, signed with P-521 and SHA-256, with RSA-PSS or with Ed25519. */
export function rareIdentity(signature: "p521" | "pss" | "ed25519"): Identity {
  return { certificate: text(`signed_${signature}.pem`), key: text("odd.key") };
}
