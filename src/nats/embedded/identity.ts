/** Random identifiers of a server: its id, and the nonces that nkey users sign. */
import type { Random } from "../../ports/random.ts";
import { encodePublicKey } from "../../protocol/accounts/nkeys.ts";

const BASE64_URL = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const NONCE_LENGTH = 15;

/** Returns a server id in the form of a public nkey: `N` and 55 more characters. */
export function newServerId(random: Random): string {
  const key = new Uint8Array(32);
  random.fill(key);
  return encodePublicKey("server", key);
}

/** Returns a nonce that looks like nats-server's: 11 random bytes in base64 without padding. */
export function newNonce(random: Random): string {
  let nonce = "";
  for (let i = 0; i < NONCE_LENGTH; i++) nonce += BASE64_URL[random.below(64)];
  return nonce;
}
