/** What a connection takes of the memory budget, besides its read buffer. */
import type { Connection } from "../../../ports/network.ts";

const PLAIN_BYTES = 10_500;
/** These come on top. Handshakes leave freed memory between the sessions, which counts too. */
const TLS_BYTES = 38_000, WEB_SOCKET_BYTES = 14_000;

export const NO_MEMORY_TO_CONNECT =
  "insufficient memory for another connection: close connections, purge streams, or give the server more memory";

export function memoryOfConnection(
  { tls, isWebSocket }: Pick<Connection, "tls" | "isWebSocket">,
  isSecure = tls !== undefined,
): number {
  return PLAIN_BYTES + (isSecure ? TLS_BYTES : 0) + (isWebSocket === true ? WEB_SOCKET_BYTES : 0);
}
