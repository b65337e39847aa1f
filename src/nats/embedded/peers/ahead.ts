/** A connection from which some bytes were read before its session began. */
import type { Connection } from "../../../ports/network.ts";

/** Returns a connection that yields `ahead` first. */
export function withAhead(connection: Connection, ahead: Uint8Array): Connection {
  if (ahead.length === 0) return connection;
  let rest = ahead;
  return {
    local: connection.local,
    remote: connection.remote,
    tls: connection.tls,
    read(into) {
      if (rest.length === 0) return connection.read(into);
      const count = Math.min(into.length, rest.length);
      into.set(rest.subarray(0, count));
      rest = rest.subarray(count);
      return Promise.resolve(count);
    },
    write: (bytes) => connection.write(bytes),
    close: () => connection.close(),
  };
}
