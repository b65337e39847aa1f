/** Compares a password with a bcrypt hash; slow by design. */
// The version is here and not in the import map, which is not read when the server is run from a web address.
// deno-lint-ignore no-import-prefix
import bcrypt from "npm:bcryptjs@3.0.3";

/** A request to the worker thread. */
export interface BcryptRequest {
  readonly id: number;
  readonly password: string;
  readonly hash: string;
}

export interface BcryptResult {
  readonly id: number;
  readonly same: boolean;
}

/** Whether the password matches the hash. A corrupt hash matches nothing. */
export async function sameAsHash({ password, hash }: BcryptRequest): Promise<boolean> {
  // The library knows every prefix except the rare `$2x$`, which the Go server treats like the others.
  return await bcrypt.compare(password, hash.replace(/^\$2x\$/, "$2b$")).catch(() => false);
}
