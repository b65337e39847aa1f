/**
 * `channel_binding=require`. The `pg` package only prefers channel binding, so a man in the middle could
 * ask for the password in clear text, or for no login at all.
 */
import { DatabaseFailed } from "../../../ports/database.ts";

const BOUND_MECHANISM = "SCRAM-SHA-256-PLUS";
const NOT_BOUND =
  `the database does not offer a login by ${BOUND_MECHANISM}, which channel_binding=require asks for: ` +
  "give its user a SCRAM password, connect without a proxy that ends TLS, or use channel_binding=prefer";

/** The members of the package's client that handle the login. */
interface LoginHandlers {
  readonly connection: { emit(event: "error", error: Error): void; readonly stream: { destroy(): void } };
  /** Becomes `null` when the server's signature has been verified. */
  readonly saslSession: unknown;
  _handleAuthCleartextPassword(): void;
  _handleAuthMD5Password(): void;
  _handleAuthSASL(message: { readonly mechanisms: readonly string[] }): void;
  _handleAuthSASLFinal(message: unknown): void;
  _handleReadyForQuery(message: unknown): void;
}

type ClientClass = new (options: unknown) => LoginHandlers;

/** Returns a client class that accepts no other login. */
export function requiringChannelBinding(Client: ClientClass): ClientClass {
  return class extends Client {
    #isBound = false;

    override _handleAuthCleartextPassword(): void {
      this.#refuse();
    }

    override _handleAuthMD5Password(): void {
      this.#refuse();
    }

    override _handleAuthSASL(message: { readonly mechanisms: readonly string[] }): void {
      if (message.mechanisms.includes(BOUND_MECHANISM)) super._handleAuthSASL(message);
      else this.#refuse();
    }

    override _handleAuthSASLFinal(message: unknown): void {
      const hadBegun = Boolean(this.saslSession);
      super._handleAuthSASLFinal(message);
      this.#isBound = hadBegun && this.saslSession === null;
    }

    override _handleReadyForQuery(message: unknown): void {
      if (this.#isBound) super._handleReadyForQuery(message);
      else this.#refuse();
    }

    #refuse(): void {
      this.connection.emit("error", new DatabaseFailed("denied", NOT_BOUND));
      this.connection.stream.destroy();
    }
  };
}
