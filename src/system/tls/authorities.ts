/**
 * The system's certificate authorities, including a company's own. The runtime has its own list, and uses the system's
 * only if an environment variable is set before it starts.
 */
import { nodeFs } from "../node_modules.ts";

/** The locations on Linux distributions, in the order in which Go searches them. */
const FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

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
  return undefined;
}
