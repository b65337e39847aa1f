/**
 * The mutual authentication of a link: three messages of fixed length.
 *
 *     dialler  → "NSSLINK1"  8 bytes boot id  16 bytes nonce  16 bytes proof
 *     listener → 16 bytes nonce  16 bytes proof
 *     dialler  → 16 bytes proof, then frames
 *
 * The listener closes the connection at the first wrong byte, or if it has not seen that process over NATS.
 */
import type { Connection } from "../../ports/network.ts";
import type { Random } from "../../ports/random.ts";
import { type LinkSecret, NONCE_BYTES, PROOF_BYTES } from "./link_secret.ts";

const MAGIC = new TextEncoder().encode("NSSLINK1");
const BOOT_BYTES = 8;
const HELLO_BYTES = MAGIC.length + BOOT_BYTES + NONCE_BYTES + PROOF_BYTES;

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
  const hello = new Uint8Array(HELLO_BYTES);
  hello.set(MAGIC);
  hello.set(Uint8Array.from(boot.match(/../g)!, (digits) => parseInt(digits, 16)), MAGIC.length);
  hello.set(nonce, MAGIC.length + BOOT_BYTES);
  hello.set(secret.proof("hello", nonce), HELLO_BYTES - PROOF_BYTES);
  await connection.write(hello);
  const listenerHandshake = await readExactly(connection, NONCE_BYTES + PROOF_BYTES);
  if (listenerHandshake === undefined) return undefined;
  const theirs = listenerHandshake.subarray(0, NONCE_BYTES);
  if (!secret.isProof(listenerHandshake.subarray(NONCE_BYTES), "welcome", nonce, theirs)) return undefined;
  await connection.write(secret.proof("go", nonce, theirs));
  return { sealingKey: secret.sealingKey(nonce, theirs) };
}

/** The listener's side. `secretWith` returns a secret only for a known boot id. Rejects with NetworkFailed. */
export async function listenerHandshake(
  connection: Connection,
  secretWith: (boot: string) => LinkSecret | undefined,
  random: Random,
): Promise<(Proved & { readonly boot: string }) | undefined> {
  const hello = await readExactly(connection, HELLO_BYTES, MAGIC);
  if (hello === undefined) return undefined;
  const nonceAt = MAGIC.length + BOOT_BYTES;
  const boot = Array.from(hello.subarray(MAGIC.length, nonceAt), (byte) => byte.toString(16).padStart(2, "0")).join(
    "",
  );
  const secret = secretWith(boot);
  const theirs = hello.subarray(nonceAt, nonceAt + NONCE_BYTES);
  if (secret === undefined || !secret.isProof(hello.subarray(nonceAt + NONCE_BYTES), "hello", theirs)) return undefined;
  const nonce = drawNonce(random);
  const response = new Uint8Array(NONCE_BYTES + PROOF_BYTES);
  response.set(nonce);
  response.set(secret.proof("welcome", theirs, nonce), NONCE_BYTES);
  await connection.write(response);
  const go = await readExactly(connection, PROOF_BYTES);
  if (go === undefined || !secret.isProof(go, "go", theirs, nonce)) return undefined;
  return { boot, sealingKey: secret.sealingKey(theirs, nonce) };
}

function drawNonce(random: Random): Uint8Array {
  const nonce = new Uint8Array(NONCE_BYTES);
  random.fill(nonce);
  return nonce;
}

/** Returns `undefined` if the peer closes the connection early or its bytes do not begin with `start`. */
async function readExactly(
  connection: Connection,
  count: number,
  start: Uint8Array = new Uint8Array(0),
): Promise<Uint8Array | undefined> {
  const bytes = new Uint8Array(count);
  for (let length = 0; length < count;) {
    const read = await connection.read(bytes.subarray(length));
    if (read === 0) return undefined;
    length += read;
    for (let i = 0; i < Math.min(length, start.length); i++) if (bytes[i] !== start[i]) return undefined;
  }
  return bytes;
}
