/** Converts the runtime's network errors to those of the network port. */
import { NetworkFailed } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";

/** Deno's error classes that come without the operating system's code. */
const codesOfClasses = new Map<string, string>([
  ["AddrInUse", "EADDRINUSE"],
  ["AddrNotAvailable", "EADDRNOTAVAIL"],
  ["BrokenPipe", "EPIPE"],
  ["ConnectionAborted", "ECONNABORTED"],
  ["ConnectionRefused", "ECONNREFUSED"],
  ["ConnectionReset", "ECONNRESET"],
  ["NetworkUnreachable", "ENETUNREACH"],
  ["NotConnected", "ENOTCONN"],
  ["NotCapable", "EPERM"],
  ["PermissionDenied", "EACCES"],
  ["TimedOut", "ETIMEDOUT"],
]);

/** Wraps an error. `action` says what failed, e.g. `cannot read`. */
export function networkFailure(action: string, cause: unknown): NetworkFailed {
  if (cause instanceof NetworkFailed) return cause;
  const { code, name, message } = cause as { code?: unknown; name?: string; message?: string };
  const known = typeof code === "string" ? code : codesOfClasses.get(name ?? "") ?? "";
  return new NetworkFailed(known, `${action}: ${message ?? cause}`, { cause });
}

/**
 * The errors of accept(2) that consume one pending connection, and of the call that then reads its address, with their
 * numbers on Linux. Linux passes on the network errors of the new socket, and the runtime gives some of them no name.
 */
const FAILURES_OF_ONE_PEER: Readonly<Record<string, number>> = {
  EPERM: 1,
  ENONET: 64,
  EPROTO: 71,
  ENOPROTOOPT: 92,
  EOPNOTSUPP: 95,
  ENETDOWN: 100,
  ENETUNREACH: 101,
  ECONNABORTED: 103,
  ECONNRESET: 104,
  ENOTCONN: 107,
  ETIMEDOUT: 110,
  EHOSTDOWN: 112,
  EHOSTUNREACH: 113,
};

/** Whether the next accept may follow this error at once. Any other error would repeat, so the caller must wait. */
export function isFailureOfOnePeer(cause: unknown, os: string = Deno.build.os): boolean {
  const { code, message } = networkFailure("cannot accept", cause);
  const number = os === "linux" ? Number(/\(os error (\d+)\)/.exec(message)?.[1]) : NaN;
  return Object.entries(FAILURES_OF_ONE_PEER).some(([name, onLinux]) => name === code || onLinux === number);
}

/** `promise`, or a NetworkFailed `ETIMEDOUT` when it has not settled after `timeout`. */
export async function withTimeLimit<T>(promise: Promise<T>, timeout: Millis, action: string): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const limit = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(
      () => reject(new NetworkFailed("ETIMEDOUT", `${action}: no reply in ${Math.max(0, Math.round(timeout))} ms`)),
      // A caller's deadline may have passed, and the runtime prints a warning for a negative delay.
      Math.max(0, timeout),
    );
  });
  try {
    return await Promise.race([promise, limit]);
  } finally {
    clearTimeout(timer);
  }
}
