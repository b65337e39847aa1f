/**
 * Turns Nagle's algorithm off on a listener whose connections have no `setNoDelay`. Accepted sockets inherit the option.
 * With the algorithm on, the second of two writes waits about 40 ms for the peer's delayed ack.
 */
import { systemFunctions } from "../c_library.ts";
import { ADDRESS_QUERY, findDescriptor, portOf } from "./descriptors.ts";

const library = systemFunctions(["linux", "darwin"], {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  getsockname: ADDRESS_QUERY,
  setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
});

/** These values are the same on Linux and macOS. */
const AF_INET = 2, SOCK_STREAM = 1, IPPROTO_TCP = 6, TCP_NODELAY = 1;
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
  const descriptor = findDescriptor(expected, SEARCHED, (each) => portOf(each, system.getsockname) === port);
  const hasNoDelay = descriptor !== undefined &&
    system.setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, ON, ON.byteLength) === 0;
  return { listener, hasNoDelay };
}
