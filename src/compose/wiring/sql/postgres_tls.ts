/** Adds the check of the server's certificate to the PostgreSQL package, whose own option only adds to the runtime's. */
import type { ServerCheck } from "../../../ports/network.ts";
import { hideChain, type TlsSocket } from "./database_errors.ts";

/** The private part of the package's client that starts TLS. */
interface Upgrading {
  readonly host: string;
  readonly connection: { readonly stream: TlsSocket; once(event: "sslconnect", listener: () => void): void };
}

/** Returns a client that ends the connection before it reads from a refused server, and so sends it no password. */
export function checkingServer<T>(Client: T, check: ServerCheck | undefined): T {
  return class extends (Client as new (options: object) => Upgrading) {
    constructor(options: object) {
      super(options);
      this.connection.once("sslconnect", () => {
        const { stream } = this.connection;
        hideChain(stream);
        stream.prependOnceListener("secureConnect", () => {
          const refusal = check?.(this.host, stream);
          if (refusal !== undefined) stream.destroy(refusal);
        });
      });
    }
  } as T;
}
