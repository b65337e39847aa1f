/** What a connection on behalf of a person sends and receives. */

export interface UserMessage {
  readonly subject: string;
  readonly reply?: string | undefined;
  /** Lines of the form `Name: value`. */
  readonly headers: readonly string[];
  readonly data: Uint8Array;
  /** The payload's size, if it was received. `data` may be only its beginning. */
  readonly size?: number;
  readonly noResponders?: boolean;
}

/** A user's publish or subscription has not taken effect, or its outcome is unknown because the connection has ended. */
export class UserRefused extends Error {
  override readonly name = "UserRefused";
  constructor(readonly code: "denied" | "invalid" | "closed" | "limit", message: string, options?: ErrorOptions) {
    super(message, options);
  }
}
