/** Checks signatures by nkeys: Ed25519, and public keys as texts. */
import { Buffer } from "node:buffer";
import { decodePublicKey, isPublicKey } from "../../../protocol/nkeys.ts";

const encoder = new TextEncoder();

/** Whether `signature`, in either form of base64, is the key holder's over a text. */
export type Verifier = (nkey: string, text: string, signature: string) => boolean;

/** Loaded for the first key: few servers have any, and every start would wait for it. */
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

/** Whether `signature` is a user's over `nonce`. */
export async function signed(nkey: string, nonce: string, signature: string): Promise<boolean> {
  return isPublicKey(nkey, "user") && (await loadVerifier())(nkey, nonce, signature);
}
