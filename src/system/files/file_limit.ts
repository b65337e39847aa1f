/**
 * The limit on open files and connections. Go programs and Deno raise it themselves, but a compiled binary does not.
 */
import { systemFunctions } from "../c_library.ts";

/** `RLIMIT_NOFILE` of <sys/resource.h>. */
const OPEN_FILES = Deno.build.os === "darwin" ? 8 : 7;
/** `OPEN_MAX` of macOS, which every version accepts as a soft limit. */
const DARWIN_OPEN_MAX = 10_240;

const CALL = { parameters: ["i32", "buffer"], result: "i32" } as const;
const resources = systemFunctions(["linux", "darwin"], { getrlimit: CALL, setrlimit: CALL });
const kernel = systemFunctions(["darwin"], {
  sysctlbyname: { parameters: ["buffer", "buffer", "buffer", "pointer", "usize"], result: "i32" },
});

export interface FileLimits {
  readonly soft: number;
  readonly hard: number;
}

/** Returns the soft and the hard limit on open files; zeros if they are unknown, as on Windows. */
export function openFileLimits(): FileLimits {
  // `struct rlimit`: the soft limit, then the hard one.
  const limits = new BigUint64Array(2);
  if (resources()?.getrlimit(OPEN_FILES, limits) !== 0) return listedLimits();
  const [soft = 0n, hard = 0n] = limits;
  return effectiveLimits(soft, hard, processCeiling());
}

/** macOS reports an infinite hard limit, but refuses or ignores a soft limit above `ceiling`. Exported for tests. */
export function effectiveLimits(soft: bigint, hard: bigint, ceiling: number): FileLimits {
  return { soft: Math.min(Number(soft), ceiling), hard: Math.min(Number(hard), ceiling) };
}

function processCeiling(): number {
  if (Deno.build.os !== "darwin") return Number.MAX_SAFE_INTEGER;
  const value = new Int32Array(1);
  const name = new TextEncoder().encode("kern.maxfilesperproc\0");
  const result = kernel()?.sysctlbyname(name, value, BigUint64Array.of(BigInt(value.byteLength)), null, 0n);
  const [ceiling = 0] = value;
  return result === 0 && ceiling > 0 ? ceiling : DARWIN_OPEN_MAX;
}

/** For a process on Linux that may not call the C library. */
function listedLimits(): FileLimits {
  try {
    const text = Deno.build.os === "linux" ? Deno.readTextFileSync("/proc/self/limits") : "";
    const [, soft = 0, hard = 0] = /^Max open files\s+(\d+)\s+(\d+)/m.exec(text) ?? [];
    return { soft: Number(soft), hard: Number(hard) };
  } catch {
    return { soft: 0, hard: 0 };
  }
}

/** Raises the soft limit to the hard one if possible. Returns the resulting limit, or 0 if it is unknown. */
export function raiseFileLimit(): number {
  const { soft, hard } = openFileLimits();
  const functions = resources();
  const limits = new BigUint64Array(2);
  if (soft < hard && functions?.getrlimit(OPEN_FILES, limits) === 0) {
    limits[0] = BigInt(hard);
    functions.setrlimit(OPEN_FILES, limits);
  }
  return openFileLimits().soft;
}
