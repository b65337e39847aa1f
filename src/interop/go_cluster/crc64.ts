/**
 * The checksum of a Go node's snapshots: CRC-64 (ECMA-182, reflected), in two halves of 32 bits.
 * The runtime has no CRC-64, and it is too short for a dependency.
 */

const HIGH = 0xc96c5795, LOW = 0xd7870f42;
const highs = new Uint32Array(256);
const lows = new Uint32Array(256);
for (let i = 0; i < 256; i++) {
  let high = 0;
  let low = i;
  for (let bit = 0; bit < 8; bit++) {
    const odd = low & 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (odd === 1) {
      low ^= LOW;
      high ^= HIGH;
    }
  }
  highs[i] = high;
  lows[i] = low;
}

/** The checksum as eight bytes, the most significant one first. */
export function crc64(bytes: Uint8Array): Uint8Array {
  let high = -1;
  let low = -1;
  for (let i = 0; i < bytes.length; i++) {
    const at = (low ^ bytes[i]!) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ lows[at]!;
    high = (high >>> 8) ^ highs[at]!;
  }
  const sum = new Uint8Array(8);
  const view = new DataView(sum.buffer);
  view.setUint32(0, ~high);
  view.setUint32(4, ~low);
  return sum;
}
