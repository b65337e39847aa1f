/** The key with which a server signs auth callout requests. Services require it to be the server's id. */
import { Buffer } from "node:buffer";
import type { Random } from "../../../ports/random.ts";
import { encodePublicKey } from "../../../protocol/accounts/nkeys.ts";

export interface ServerKey {
  readonly id: string;
  /** Returns the signature in base64url. */
  sign(text: string): string;
}

/** What precedes an Ed25519 seed in PKCS #8 (RFC 8410). */
const PKCS8_PREFIX = "302e020100300506032b657004220420";

export async function newServerKey(random: Random): Promise<ServerKey> {
  const { createPrivateKey, createPublicKey, sign } = await import("node:crypto");
  const seed = new Uint8Array(32);
  random.fill(seed);
  const der = Buffer.concat([Buffer.from(PKCS8_PREFIX, "hex"), seed]);
  const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  return {
    id: encodePublicKey("server", createPublicKey(key).export({ format: "der", type: "spki" }).subarray(-32)),
    sign: (text) => Buffer.from(sign(null, Buffer.from(text), key)).toString("base64url"),
  };
}
