/** Ends a socket that the runtime keeps open after `close`, as it does until a TLS handshake is over. */
import { systemFunctions } from "../c_library.ts";
import { ADDRESS_QUERY, findDescriptor, portOf } from "./descriptors.ts";

const library = systemFunctions(["linux", "darwin"], {
  getsockname: ADDRESS_QUERY,
  getpeername: ADDRESS_QUERY,
  shutdown: { parameters: ["i32", "i32"], result: "i32" },
});

const SHUT_RDWR = 2;
const SEARCHED = 65_536;

/** The search begins at the last descriptor found, because a flood has adjacent ones. */
let lastFound = 0;

/** Does nothing without the C library. */
export function shutDown(localPort: number, remotePort: number): void {
  const system = library();
  if (system === undefined) return;
  const isSocket = (each: number) =>
    portOf(each, system.getpeername) === remotePort && portOf(each, system.getsockname) === localPort;
  const descriptor = findDescriptor(lastFound, SEARCHED, isSocket);
  if (descriptor === undefined) return;
  lastFound = descriptor;
  system.shutdown(descriptor, SHUT_RDWR);
}
