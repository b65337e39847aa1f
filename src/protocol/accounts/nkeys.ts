/**
 * The text form of public nkeys: a prefix byte, 32 key bytes and a CRC-16, in base32 without padding.
 * `@nats-io/nkeys` is not used: the configuration checks keys at every start, and pure code imports no package.
 */

const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const KEY_BYTES = 32;
/** The prefix byte determines the first letter of the text. */
const PREFIXES = { account: 0, server: 13 << 3, operator: 14 << 3, user: 20 << 3, curve: 23 << 3 } as const;

export type NkeyKind = keyof typeof PREFIXES;

/** Returns the text form of a 32-byte public key. */
export function encodePublicKey(kind: NkeyKind, key: Uint8Array): string {
  const body = Uint8Array.of(PREFIXES[kind], ...key);
  const checksum = crc16(body);
  return encodeBase32(Uint8Array.of(...body, checksum & 255, checksum >>> 8));
}

/** Returns the 32 key bytes, or `undefined` if the text is not a public key of that kind (by default, of any kind). */
export function decodePublicKey(text: string, kind?: NkeyKind): Uint8Array | undefined {
  const bytes = decodeBase32(text);
  if (bytes?.length !== KEY_BYTES + 3 || (kind !== undefined && bytes[0] !== PREFIXES[kind])) return undefined;
  const checksum = bytes[KEY_BYTES + 1]! | (bytes[KEY_BYTES + 2]! << 8);
  return crc16(bytes.subarray(0, KEY_BYTES + 1)) === checksum ? bytes.subarray(1, KEY_BYTES + 1) : undefined;
}

export function isPublicKey(text: string, kind: NkeyKind): boolean {
  return decodePublicKey(text, kind) !== undefined;
}

/** CRC-16/XMODEM. */
function crc16(bytes: Uint8Array): number {
  let crc = 0;
  for (const byte of bytes) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000) === 0 ? (crc << 1) & 0xffff : ((crc << 1) ^ 0x1021) & 0xffff;
  }
  return crc;
}

/** The length of `bytes` is a multiple of five, so no bits are left over. */
function encodeBase32(bytes: Uint8Array): string {
  let text = "";
  let bits = 0;
  let value = 0;
  for (const byte of bytes) {
    value = ((value << 8) | byte) & 0xfff;
    for (bits += 8; bits >= 5; bits -= 5) text += ALPHABET[(value >>> (bits - 5)) & 31];
  }
  return text;
}

function decodeBase32(text: string): Uint8Array | undefined {
  const bytes: number[] = [];
  let bits = 0;
  let value = 0;
  for (const character of text) {
    const digit = ALPHABET.indexOf(character);
    if (digit < 0) return undefined;
    value = ((value << 5) | digit) & 0xfff;
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    bytes.push((value >>> bits) & 255);
  }
  return Uint8Array.from(bytes);
}
