/** Compares slow password hashes without blocking message processing. */

export interface PasswordHasher {
  /**
   * Whether a hash of `password_hashes.ts` was made from `password`; `false` for a malformed hash. Never rejects.
   * `bytes` is the password if it is not text. Only Mosquitto's hashes can match that.
   */
  compare(password: string, hash: string, bytes?: Uint8Array): Promise<boolean>;
  /** Stops the hasher. Pending comparisons resolve with `false`. Idempotent. */
  close(): void;
}
