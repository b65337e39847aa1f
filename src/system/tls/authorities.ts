/**
 * The system's certificate authorities, including a company's own. The runtime has its own list, and uses the system's
 * only if an environment variable is set before its first TLS connection.
 */
import { nodeFs } from "../node_modules.ts";
import { isCurrentRuntime } from "../runtime_version.ts";

/** The locations on Linux distributions, in the order in which Go searches them. */
const FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

const STORES = "DENO_TLS_CA_STORE";
const NO_STORES = ",";

/**
 * An older runtime verifies servers itself, and adds its own list to every CA file. This empties that list for the whole
 * process. A connection without a CA file gets {@link machineAuthorities}.
 */
export function emptyRuntimeAuthorities(): void {
  if (!isCurrentRuntime && Deno.build.os === "linux") Deno.env.set(STORES, NO_STORES);
}

/** Returns PEM, or `undefined` to use the runtime's list, as on macOS and Windows, whose stores are not files. */
export function machineAuthorities(): string | undefined {
  const named = Deno.env.get("SSL_CERT_FILE");
  const files = named ? [named] : Deno.build.os === "linux" ? FILES : [];
  for (const file of files) {
    try {
      return nodeFs().readFileSync(file, "utf8");
    } catch {
      // The file belongs to another distribution.
    }
  }
  return Deno.env.get(STORES) === NO_STORES
    ? process.getBuiltinModule("node:tls").rootCertificates.join("\n")
    : undefined;
}
