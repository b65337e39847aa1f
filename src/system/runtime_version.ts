/** The capabilities of the runtime, by its version. */

import { NetworkFailed } from "../ports/network.ts";

/** Negative when version `a` is older than `b`. */
export function compareVersions(a: string, b: string): number {
  const left = a.split(".");
  const right = b.split(".");
  for (let i = 0; i < 3; i++) {
    const difference = parseInt(left[i] ?? "0") - parseInt(right[i] ?? "0");
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Whether this is Deno 2.9 or later: immediates are fast there, and TLS works on any stream, on both sides. */
export const isCurrentRuntime = compareVersions(Deno.version.deno, "2.9.0") >= 0;

/** Returns the error for a feature that an older runtime lacks. */
export function needsCurrentRuntime(what: string): NetworkFailed {
  return new NetworkFailed("ENOTSUP", `${what} needs Deno 2.9 or later; this is Deno ${Deno.version.deno}`);
}

/** The minor releases on which the private interfaces of `README.md` were tested. The first is the recommended one. */
const TESTED = ["2.9", "2.4"];

/** Returns `undefined` for a runtime that was tested. */
export function warningOfRuntime(version: string = Deno.version.deno): string | undefined {
  if (TESTED.some((minor) => version.startsWith(`${minor}.`))) return undefined;
  return `This server was not tested on Deno ${version}, and its TLS and connection limits use private interfaces of ` +
    `the runtime: run it on Deno ${TESTED[0]}`;
}
