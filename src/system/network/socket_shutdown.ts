/** Ends a socket that the runtime keeps open after `close`, as it does until a TLS handshake is over. */
import { systemFunctions } from "../c_library.ts";

const library = systemFunctions(["linux", "darwin"], {
  getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  getpeername: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  shutdown: { parameters: ["i32", "i32"], result: "i32" },
});

const SHUT_RDWR = 2;
/** The sizes of an IPv4 and an IPv6 socket address. Both have the port at offset 2. */
const ADDRESS_SIZES = [16, 28];
const SEARCHED = 65_536;

/** The runtime hides the descriptor. The search begins at the last one found, because a flood has adjacent ones. */
let lastFound = 0;

/** Does nothing without the C library. */
export function shutDown(localPort: number, remotePort: number): void {
  const system = library();
  if (system === undefined) return;
  const [address, length] = [new Uint8Array(128), new Uint32Array(1)];
  const view = new DataView(address.buffer);
  const portOf = (descriptor: number, query: typeof system.getsockname) => {
    length[0] = address.length;
    return query(descriptor, address, length) === 0 && ADDRESS_SIZES.includes(length[0]) ? view.getUint16(2) : 0;
  };
  const isSocket = (descriptor: number) =>
    descriptor >= 0 && portOf(descriptor, system.getpeername) === remotePort &&
    portOf(descriptor, system.getsockname) === localPort;
  for (let distance = 0; distance < SEARCHED; distance++) {
    const descriptor = [lastFound + distance, lastFound - distance].find(isSocket);
    if (descriptor === undefined) continue;
    lastFound = descriptor;
    return void system.shutdown(descriptor, SHUT_RDWR);
  }
}
