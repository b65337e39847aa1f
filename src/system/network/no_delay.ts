/**
 * Turns Nagle's algorithm off on a listener whose connections have no `setNoDelay`. Accepted sockets inherit the option.
 * With the algorithm on, the second of two writes waits about 40 ms for the peer's delayed ack.
 */
import { systemFunctions } from "../c_library.ts";

const library = systemFunctions(["linux", "darwin"], {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
});

/** These values are the same on Linux and macOS. */
const AF_INET = 2, SOCK_STREAM = 1, IPPROTO_TCP = 6, TCP_NODELAY = 1;
/** The sizes of an IPv4 and an IPv6 socket address. Both have the port at offset 2. */
const ADDRESS_SIZES = [16, 28];
const ON = new Int32Array([1]);
/** Another thread may open or close files meanwhile, so the descriptor may be near the expected one. */
const SEARCHED = 64;

/**
 * Calls `listen`, which must open one TCP listener. The runtime hides its descriptor, but the system always assigns
 * the lowest free one. `hasNoDelay` is false if the descriptor was not found.
 */
export function listenWithNoDelay<T extends { readonly addr: Deno.Addr }>(
  listen: () => T,
): { listener: T; hasNoDelay: boolean } {
  const system = library();
  const expected = system?.socket(AF_INET, SOCK_STREAM, 0) ?? -1;
  if (system === undefined || expected < 0) return { listener: listen(), hasNoDelay: false };
  system.close(expected);
  const listener = listen();
  const { port } = listener.addr as Deno.NetAddr;
  const address = new Uint8Array(128);
  const isListener = (descriptor: number) => {
    const length = new Uint32Array([address.length]);
    return system.getsockname(descriptor, address, length) === 0 && ADDRESS_SIZES.includes(length[0] ?? 0) &&
      new DataView(address.buffer).getUint16(2) === port;
  };
  for (let distance = 0; distance < SEARCHED; distance++) {
    const descriptor = [expected + distance, expected - distance].find(isListener);
    if (descriptor === undefined) continue;
    return { listener, hasNoDelay: system.setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, ON, ON.byteLength) === 0 };
  }
  return { listener, hasNoDelay: false };
}
