/**
 * The runtime's native TLS server, for encrypted bytes from another connection. The runtime offers it only for
 * connections that its own listener accepts, so this process listens on loopback briefly and dials itself. Encrypted
 * bytes written to one end are read as plain text from the other, and the reverse.
 * The listener closes as soon as it has accepted that connection, and refuses any other.
 */
import { listenWithNoDelay } from "../../network/no_delay.ts";
import { TcpConnection } from "../../network/tcp_connection.ts";

const LOOPBACK = "127.0.0.1";

export interface TlsPair {
  /** The end that carries the encrypted bytes from and to the peer. */
  readonly encrypted: TcpConnection;
  /** The end that carries plain text. */
  readonly plain: Deno.TlsConn;
}

/** Rejects if the key is unusable, or loopback is blocked. */
export async function openTlsPair(certificate: string, key: string): Promise<TlsPair> {
  const { listener } = listenWithNoDelay(() => Deno.listenTls({ hostname: LOOPBACK, port: 0, cert: certificate, key }));
  try {
    const { port } = listener.addr as Deno.NetAddr;
    const encrypted = new TcpConnection(await Deno.connect({ hostname: LOOPBACK, port }));
    try {
      return { encrypted, plain: await acceptedFrom(encrypted, listener) };
    } catch (cause) {
      encrypted.close();
      throw cause;
    }
  } finally {
    listener.close();
  }
}

async function acceptedFrom({ local }: TcpConnection, listener: Deno.TlsListener): Promise<Deno.TlsConn> {
  for (;;) {
    const connection = await listener.accept();
    const { hostname, port } = connection.remoteAddr as Deno.NetAddr;
    if (hostname === local.host && port === local.port) return connection;
    connection.close();
  }
}
