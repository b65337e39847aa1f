/**
 * The mutual authentication of a link without TLS: three messages of fixed length.
 *
 *     dialler  → "NSSLINK1"  8 bytes boot id  16 bytes nonce  16 bytes proof
 *     listener → 16 bytes nonce  16 bytes proof
 *     dialler  → 16 bytes proof, then frames
 *
 * The listener closes the connection at the first wrong byte, or if it has not seen that process over NATS.
 */
import type { Connection } from "../../ports/network.ts";
import type { Random } from "../../ports/random.ts";
import { greeting, readExactly } from "./greeting.ts";
import { type LinkSecret, NONCE_BYTES, PROOF_BYTES } from "./link_secret.ts";

/** An authenticated connection, with its cipher if the link is encrypted. */
export interface Proved {
  readonly sealingKey: Uint8Array;
}

/** The dialler's side. Returns `undefined` if the peer fails to authenticate. Rejects with NetworkFailed. */
export async function dialerHandshake(
  connection: Connection,
  secret: LinkSecret,
  boot: string,
  random: Random,
): Promise<Proved | undefined> {
  const nonce = drawNonce(random);
  await connection.write(Uint8Array.from([...greeting("proofs", boot), ...nonce, ...secret.proof("hello", nonce)]));
  const listenerHandshake = await readExactly(connection, NONCE_BYTES + PROOF_BYTES);
  if (listenerHandshake === undefined) return undefined;
  const theirs = listenerHandshake.subarray(0, NONCE_BYTES);
  if (!secret.isProof(listenerHandshake.subarray(NONCE_BYTES), "welcome", nonce, theirs)) return undefined;
  await connection.write(secret.proof("go", nonce, theirs));
  return { sealingKey: secret.sealingKey(nonce, theirs) };
}

/** The listener's side, after the greeting. Returns `undefined` if the peer fails. Rejects with NetworkFailed. */
export async function listenerHandshake(
  connection: Connection,
  secret: LinkSecret,
  random: Random,
): Promise<Proved | undefined> {
  const hello = await readExactly(connection, NONCE_BYTES + PROOF_BYTES);
  if (hello === undefined) return undefined;
  const theirs = hello.subarray(0, NONCE_BYTES);
  if (!secret.isProof(hello.subarray(NONCE_BYTES), "hello", theirs)) return undefined;
  const nonce = drawNonce(random);
  const response = new Uint8Array(NONCE_BYTES + PROOF_BYTES);
  response.set(nonce);
  response.set(secret.proof("welcome", theirs, nonce), NONCE_BYTES);
  await connection.write(response);
  const go = await readExactly(connection, PROOF_BYTES);
  if (go === undefined || !secret.isProof(go, "go", theirs, nonce)) return undefined;
  return { sealingKey: secret.sealingKey(theirs, nonce) };
}

function drawNonce(random: Random): Uint8Array {
  const nonce = new Uint8Array(NONCE_BYTES);
  random.fill(nonce);
  return nonce;
}
