/** Starts TLS on an established connection, with the best implementation that the runtime has for it. */
import type { Connection, TlsOptions } from "../../ports/network.ts";
import { secureNatively } from "./native_tls.ts";
import { networkFailure, withTimeLimit } from "../network/network_failures.ts";
import { canSetNoDelay } from "../network/no_delay.ts";
import { isCurrentRuntime, needsCurrentRuntime } from "../runtime_version.ts";
import { secureBySplicing } from "./spliced_tls.ts";
import { secureAsClient, secureAsServer, usualTimeout } from "./tls.ts";
import { openTlsPair, type TlsPair } from "./tls_engine.ts";
import { SocketConnection } from "../network/upgradable_listener.ts";

export const secureClient = isCurrentRuntime ? secureAsClient : secureNatively;

export async function secureServer(connection: Connection, options: TlsOptions): Promise<Connection> {
  if ((options.otherCertificates ?? []).length === 0) return await secureWithOneCertificate(connection, options);
  const { chooseCertificate } = await import("./certificate_choice.ts");
  return await secureWithOneCertificate(...await chooseCertificate(connection, { timeout: usualTimeout, ...options }));
}

/**
 * Uses the runtime's native TLS where possible, which takes less CPU time for bulk data. Client certificates need
 * `node:tls`.
 */
async function secureWithOneCertificate(connection: Connection, options: TlsOptions): Promise<Connection> {
  const canSplice = canSetNoDelay() || !isCurrentRuntime;
  if (canSplice && options.verify !== true && !(connection instanceof SocketConnection)) {
    const timeout = options.timeout ?? usualTimeout;
    const opening = openTlsPair(options.certificate ?? "", options.key ?? "");
    let pair: TlsPair | undefined;
    try {
      pair = await withTimeLimit(opening, timeout, "cannot connect to this process");
    } catch (cause) {
      // There are no free descriptors, or loopback is blocked. A pair that opens late is closed.
      opening.then(closePair, () => {});
      if (isCurrentRuntime) return await secureAsServer(connection, options);
      void connection.close();
      throw networkFailure("TLS handshake error", cause);
    }
    return await secureBySplicing(connection, pair, timeout);
  }
  if (isCurrentRuntime) return await secureAsServer(connection, options);
  void connection.close();
  throw needsCurrentRuntime("TLS with client certificates");
}

function closePair({ plain, encrypted }: TlsPair): void {
  plain.close();
  encrypted.close();
}
