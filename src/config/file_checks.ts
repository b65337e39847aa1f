/** Checks the certificate, key and seed files that the options name, before anything starts. */
import type { StartRefusal } from "./start_checks.ts";
import { ConfigError, type ConfigIo, openErrorText } from "./language/mod.ts";
import type { Options } from "./options.ts";
import type { NatsTlsOptions } from "./nats_options.ts";

/** Returns the problem with the first unusable file. `read` behaves like `ConfigIo.read`. */
export function checkFiles({ streaming }: Options, read: Read, checks: PemChecks = {}): StartRefusal | undefined {
  const { nkeySeedFile, tls } = streaming;
  const text = (path: string) => readText(path, { read });
  const reason = checkSeed(nkeySeedFile, text) ?? checkAuthority(tls.clientCa, text, checks) ??
    checkPair(tls.clientCert, tls.clientKey, text, checks);
  return reason === undefined ? undefined : { line: `STREAM: Failed to start: ${reason}` };
}

type Read = (path: string) => string;
type PemChecks = Pick<ConfigIo, "refusalOfCertificates" | "refusalOfKeyPair">;

function checkSeed(path: string, read: Read): string | undefined {
  if (path === "") return undefined;
  return reasonOf("nats: ", () => /\bSU[A-Z2-7]{56}\b/.test(read(path)) ? undefined : "nkeys: no nkey seed found");
}

function checkAuthority(path: string, read: Read, checks: PemChecks): string | undefined {
  if (path === "") return undefined;
  return reasonOf("nats: error loading or parsing rootCA file: ", () => {
    const failure = `nats: failed to parse root certificate from "${path}"`;
    if (!hasPem(read(path), "CERTIFICATE")) return failure;
    const refusal = checks.refusalOfCertificates?.(read(path));
    return refusal && `${failure}: ${refusal}`;
  });
}

function checkPair(certificate: string, key: string, read: Read, checks: PemChecks): string | undefined {
  if (certificate === "") return undefined;
  const prefix = "nats: error loading client certificate: ";
  return reasonOf(prefix, () => {
    const missing = (what: string) => `${prefix}tls: failed to find any PEM data in ${what} input`;
    if (!hasPem(read(certificate), "CERTIFICATE")) return missing("certificate");
    if (!hasPem(read(key), "PRIVATE KEY")) return missing("key");
    const refusal = checks.refusalOfKeyPair?.(read(certificate), read(key));
    return refusal && prefix + refusal;
  });
}

function reasonOf(prefix: string, check: () => string | undefined): string | undefined {
  try {
    return check();
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    return prefix + cause.message;
  }
}

function hasPem(text: string, label: string): boolean {
  return [...text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----/g)].some((match) => match[1]?.includes(label));
}

/** Returns what is wrong with the files of a TLS block, if anything. */
export function checkTlsFiles(tls: NatsTlsOptions, io: ConfigIo): string | undefined {
  if (io.startsNothing) return undefined;
  if (tls.certFile !== "" && tls.keyFile === "") return "missing 'key_file' in TLS configuration";
  if (tls.certFile === "" && tls.keyFile !== "") return "missing 'cert_file' in TLS configuration";
  const pair = "error parsing X509 certificate/key pair: ";
  try {
    for (const { certFile, keyFile } of tls.certFile === "" ? [] : [tls, ...tls.otherCerts ?? []]) {
      const certificate = readText(certFile, io);
      const key = readText(keyFile, io);
      if (!hasPem(certificate, "CERTIFICATE")) return `${pair}tls: failed to find any PEM data in certificate input`;
      if (!hasPem(key, "PRIVATE KEY")) return `${pair}tls: failed to find any PEM data in key input`;
      const refusal = io.refusalOfKeyPair?.(certificate, key);
      if (refusal !== undefined) return pair + refusal;
    }
  } catch (cause) {
    return pair + (cause as Error).message;
  }
  if (tls.caFile === "") return undefined;
  try {
    const authorities = readText(tls.caFile, io);
    if (!hasPem(authorities, "CERTIFICATE")) return "failed to parse root ca certificate";
    const refusal = io.refusalOfCertificates?.(authorities);
    return refusal && `failed to parse root ca certificate: "${tls.caFile}", ${refusal}`;
  } catch (cause) {
    return (cause as Error).message;
  }
}

function readText(path: string, io: Pick<ConfigIo, "read">): string {
  try {
    return io.read(path);
  } catch (cause) {
    throw new ConfigError(openErrorText(path, cause), { cause });
  }
}
