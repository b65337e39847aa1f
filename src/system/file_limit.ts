/**
 * The limit on open files and connections. Go programs and Deno raise it themselves, but a compiled binary does not.
 */
import { openFileLimits } from "./process.ts";

/** `RLIMIT_NOFILE` on Linux. */
const OPEN_FILES = 7;

/** Raises the soft limit to the hard one if possible. Returns the resulting limit, or 0 if it is unknown. */
export function raiseFileLimit(): number {
  const { soft, hard } = openFileLimits();
  if (soft === hard || Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return soft;
  try {
    raise();
  } catch {
    // The C library lacks these functions, so the limit stays.
  }
  return openFileLimits().soft;
}

function raise(): void {
  const call = { parameters: ["i32", "buffer"], result: "i32" } as const;
  const library = Deno.dlopen("libc.so.6", { getrlimit: call, setrlimit: call });
  try {
    // The soft limit, then the hard one.
    const limits = new BigUint64Array(2);
    if (library.symbols.getrlimit(OPEN_FILES, limits) !== 0) return;
    limits[0] = limits[1]!;
    library.symbols.setrlimit(OPEN_FILES, limits);
  } finally {
    library.close();
  }
}
