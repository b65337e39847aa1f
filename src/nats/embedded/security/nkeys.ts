/** Verifies Ed25519 signatures by nkeys. */
import { Buffer } from "node:buffer";
import { decodePublicKey, isPublicKey } from "../../../protocol/accounts/nkeys.ts";

const encoder = new TextEncoder();

/** Whether `signature`, in either base64 alphabet, is the key's signature of `text`. */
export type Verifier = (nkey: string, text: string, signature: string) => boolean;

/** The crypto module is loaded on first use, because it slows the start and few servers need it. */
export async function loadVerifier(): Promise<Verifier> {
  const { createPublicKey, verify } = await import("node:crypto");
  return (nkey, text, signature) => {
    const key = decodePublicKey(nkey);
    const bytes = Buffer.from(signature, "base64");
    if (key === undefined || bytes.length !== 64) return false;
    const jwk = { kty: "OKP", crv: "Ed25519", x: Buffer.from(key).toString("base64url") };
    return verify(null, encoder.encode(text), createPublicKey({ key: jwk, format: "jwk" }), bytes);
  };
}

/** Whether `signature` is a user key's signature of `nonce`. */
export async function signed(nkey: string, nonce: string, signature: string): Promise<boolean> {
  return isPublicKey(nkey, "user") && (await loadVerifier())(nkey, nonce, signature);
}
