/** The client side of the runtime's native TLS. It can do less than `tls.ts`, but works before Deno 2.9. */
import type { Connection, TlsOptions } from "../../../ports/network.ts";
import { networkFailure, withTimeLimit } from "../../network/network_failures.ts";
import { needsCurrentRuntime } from "../../runtime_version.ts";
import { TcpConnection } from "../../network/tcp_connection.ts";
import { nativeAuthorities } from "../certificates.ts";

/** As `secureAsClient`, without client certificates, and always verifying the server. Rejects with NetworkFailed. */
export async function secureNatively(connection: Connection, options: TlsOptions): Promise<Connection> {
  if (options.certificate !== undefined) throw needsCurrentRuntime("TLS with a client certificate");
  if (options.verify === false || !(connection instanceof TcpConnection)) throw needsCurrentRuntime("TLS unverified");
  const action = "TLS handshake error";
  const hostname = options.serverName ?? connection.remote.host;
  // The TLS stream takes over the socket, after which closing `connection` no longer releases it.
  let owner: Connection = connection;
  try {
    const stream = await Deno.startTls(connection.native as Deno.TcpConn, {
      hostname,
      ...options.alpn !== undefined && { alpnProtocols: [...options.alpn] },
      ...(options.authorities === undefined ? {} : { caCerts: nativeAuthorities(options.authorities, hostname) }),
    });
    owner = new TcpConnection(stream, { version: "", cipher: "" });
    await withTimeLimit(stream.handshake(), options.timeout ?? 2_000, action);
    return owner;
  } catch (cause) {
    void owner.close();
    const feature = missingFeature(cause, options);
    throw networkFailure(action, feature === undefined ? cause : needsCurrentRuntime(feature));
  }
}

/** Returns what the current runtime would have accepted, if anything. */
function missingFeature(cause: unknown, { trustedKeys = [] }: TlsOptions): string | undefined {
  const { message } = cause as Error;
  if (message.includes("CaUsedAsEndEntity")) return "a server certificate that is its own authority (CA:TRUE)";
  const isOwn = trustedKeys.length > 0 && message.includes("UnknownIssuer");
  return isOwn ? "trusting the server's certificate without -tls_client_cacert" : undefined;
}
