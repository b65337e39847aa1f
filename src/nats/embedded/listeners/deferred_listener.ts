/** A listener that defers its connections until the server is ready for them. */
import type { Listener } from "../../../ports/network.ts";

/** The operating system completes the TCP handshake meanwhile. */
export function openFrom(opening: Promise<void>, listener: Listener): Listener {
  const closed = Promise.withResolvers<void>();
  // A race per accept would leave a reaction on `closed` for every connection.
  const ready = Promise.race([opening, closed.promise]);
  return {
    address: listener.address,
    async accept() {
      await ready;
      return await listener.accept();
    },
    close() {
      closed.resolve();
      listener.close();
    },
  };
}
