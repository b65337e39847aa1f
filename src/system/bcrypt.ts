/** Compares a password with a bcrypt or Mosquitto hash; slow by design. */
// The version is here and not in the import map, which is not read when the server is run from a web address.
// deno-lint-ignore no-import-prefix
import bcrypt from "npm:bcryptjs@3.0.3";
import { Buffer } from "node:buffer";
import { createHash, pbkdf2Sync, timingSafeEqual } from "node:crypto";
import { type MosquittoHash, parseMosquittoHash } from "../protocol/accounts/password_hashes.ts";

/** A request to the worker thread. */
export interface BcryptRequest {
  readonly id: number;
  readonly password: string;
  readonly hash: string;
  readonly bytes?: Uint8Array | undefined;
}

export interface BcryptResult {
  readonly id: number;
  readonly same: boolean;
}

/** Whether the password matches the hash. A corrupt hash matches nothing. */
export async function sameAsHash({ password, hash, bytes }: BcryptRequest): Promise<boolean> {
  const mosquitto = parseMosquittoHash(hash);
  if (mosquitto !== undefined) {
    const whole = bytes ?? Buffer.from(password);
    // Mosquitto ends a password at a zero byte, which some devices send.
    const end = whole.indexOf(0);
    return sameAsMosquittoHash(whole, mosquitto) ||
      (end >= 0 && sameAsMosquittoHash(whole.subarray(0, end), mosquitto));
  }
  // The library knows every prefix except the rare `$2x$`, which the Go server treats like the others.
  return await bcrypt.compare(password, hash.replace(/^\$2x\$/, "$2b$")).catch(() => false);
}

function sameAsMosquittoHash(password: Uint8Array, { rounds, salt, digest }: MosquittoHash): boolean {
  // Mosquitto admits no empty password, even if it is the listed one.
  if (password.length === 0) return false;
  const [saltBytes, wanted] = [Buffer.from(salt, "base64"), Buffer.from(digest, "base64")];
  const computed = rounds === undefined
    ? createHash("sha512").update(password).update(saltBytes).digest()
    : pbkdf2Sync(password, saltBytes, rounds, wanted.length, "sha512");
  return timingSafeEqual(computed, wanted);
}
