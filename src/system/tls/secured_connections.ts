/** Starts TLS on an established connection, with the implementation that the runtime has for it. */
import type { Connection, TlsOptions } from "../../ports/network.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { secureNatively } from "./old_runtime/native_tls.ts";
import { secureBySplicing } from "./old_runtime/spliced_tls.ts";
import { secureAsClient, secureAsServer, usualTimeout } from "./tls.ts";

export const secureClient = isCurrentRuntime ? secureAsClient : secureNatively;
const secureWithOneCertificate = isCurrentRuntime ? secureAsServer : secureBySplicing;

export async function secureServer(connection: Connection, given: TlsOptions): Promise<Connection> {
  const options = { ...given, timeout: given.timeout ?? usualTimeout };
  if ((options.otherCertificates ?? []).length === 0) return await secureWithOneCertificate(connection, options);
  const { chooseCertificate } = await import("./certificate_choice.ts");
  const [replayed, chosen] = await chooseCertificate(connection, options);
  return await secureWithOneCertificate(replayed, { ...options, ...chosen });
}
