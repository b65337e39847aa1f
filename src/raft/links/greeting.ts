/** The first bytes of a link: "NSSLINK", a digit that selects the handshake, and the dialler's boot id. */
import { type Connection, NetworkFailed } from "../../ports/network.ts";
import { hexOf } from "../../protocol/bytes/bytes.ts";

const MAGIC = new TextEncoder().encode("NSSLINK");
const DIGITS = { proofs: 0x31, tls: 0x32 } as const;
const BOOT_BYTES = 8;

export type Handshake = keyof typeof DIGITS;

export function greeting(handshake: Handshake, boot: string): Uint8Array {
  const id = Array.from(boot.matchAll(/../g), ([digits]) => parseInt(digits, 16));
  return Uint8Array.from([...MAGIC, DIGITS[handshake], ...id]);
}

/** Returns `undefined` at the first wrong byte. Rejects with NetworkFailed. */
export async function readGreeting(
  connection: Connection,
): Promise<{ handshake: Handshake; boot: string } | undefined> {
  const digit = (await readExactly(connection, MAGIC.length + 1, MAGIC))?.at(-1);
  if (digit !== DIGITS.proofs && digit !== DIGITS.tls) return undefined;
  const boot = await readExactly(connection, BOOT_BYTES);
  return boot && { handshake: digit === DIGITS.tls ? "tls" : "proofs", boot: hexOf(boot) };
}

/** Returns `undefined` if the bytes do not begin with `start`. Rejects with NetworkFailed, also if the peer closes. */
export async function readExactly(
  connection: Connection,
  count: number,
  start: Uint8Array = new Uint8Array(0),
): Promise<Uint8Array | undefined> {
  const bytes = new Uint8Array(count);
  for (let length = 0; length < count;) {
    const read = await connection.read(bytes.subarray(length));
    if (read === 0) throw new NetworkFailed("ECONNRESET", "the peer went away");
    length += read;
    for (let i = 0; i < Math.min(length, start.length); i++) if (bytes[i] !== start[i]) return undefined;
  }
  return bytes;
}
