/** Compares slow password hashes without blocking message processing. */

export interface PasswordHasher {
  /** Whether a hash of `password_hashes.ts` was made from `password`; `false` for a malformed hash. Never rejects. */
  compare(password: string, hash: string): Promise<boolean>;
  /** Stops the hasher. Pending comparisons resolve with `false`. Idempotent. */
  close(): void;
}
