/** Finds the descriptor of a socket by its ports, because the runtime hides it. */

/** `getsockname` or `getpeername` of the C library. */
export type AddressQuery = (
  descriptor: number,
  address: Uint8Array<ArrayBuffer>,
  length: Uint32Array<ArrayBuffer>,
) => number;

export const ADDRESS_QUERY = { parameters: ["i32", "buffer", "buffer"], result: "i32" } as const;

/** The sizes of an IPv4 and an IPv6 socket address. Both have the port at offset 2. */
const ADDRESS_SIZES = [16, 28];
const address = new Uint8Array(128);
const view = new DataView(address.buffer);
const length = new Uint32Array(1);

/** Returns 0 unless the descriptor is an IP socket with such an address. */
export function portOf(descriptor: number, query: AddressQuery): number {
  length[0] = address.length;
  return query(descriptor, address, length) === 0 && ADDRESS_SIZES.includes(length[0]) ? view.getUint16(2) : 0;
}

/** Returns the wanted descriptor that is nearest to `expected`, and less than `range` away. */
export function findDescriptor(
  expected: number,
  range: number,
  isWanted: (descriptor: number) => boolean,
): number | undefined {
  for (let distance = 0; distance < range; distance++) {
    const found = [expected + distance, expected - distance].find((each) => each >= 0 && isWanted(each));
    if (found !== undefined) return found;
  }
}
