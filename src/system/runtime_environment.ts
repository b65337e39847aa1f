/** The runtime reads its scheduler's settings from the environment, before any code of a binary runs. */
import { systemFunctions } from "./c_library.ts";

/** Tokio's defaults assume short tasks, but one turn of a busy server's event loop takes milliseconds. */
export const RUNTIME_ENVIRONMENT = {
  // By default a busy runtime polls for I/O once in 61 turns.
  DENO_TOKIO_EVENT_INTERVAL: "2",
  // A background fsync completes on another thread, which moves the task that handles all I/O to the global queue. By
  // default a busy runtime looks there once in 31 turns.
  DENO_TOKIO_GLOBAL_QUEUE_INTERVAL: "1",
  // That task handles 128 events before it starts over, so the default of 1,024 per poll costs quadratic time.
  DENO_TOKIO_MAX_IO_EVENTS_PER_TICK: "64",
} as const;

const library = systemFunctions(["linux"], { execv: { parameters: ["buffer", "buffer"], result: "i32" } });

/**
 * On Linux, a binary that lacks a variable of {@link RUNTIME_ENVIRONMENT} sets it and executes itself again, with the
 * same process ID and arguments. Returns if that is unnecessary or impossible. It must run before any input is read.
 */
export function applyRuntimeEnvironment(): void {
  if (!Deno.build.standalone || Deno.build.os !== "linux") return;
  const missing = Object.entries(RUNTIME_ENVIRONMENT).filter(([name]) => !Deno.env.has(name));
  if (missing.length === 0) return;
  for (const [name, value] of missing) Deno.env.set(name, value);
  try {
    execute(Deno.execPath(), Deno.readFileSync("/proc/self/cmdline"));
  } catch {
    // Without /proc or the C library, the server runs with the runtime's defaults.
  }
  for (const [name] of missing) Deno.env.delete(name);
}

/** `commandLine` holds the arguments, each terminated by a zero byte. Returns only on failure. Exported for tests. */
export function execute(path: string, commandLine: Uint8Array<ArrayBuffer>): void {
  const base = BigInt(Deno.UnsafePointer.value(Deno.UnsafePointer.of(commandLine)));
  const pointers: bigint[] = [];
  for (let at = 0, end; (end = commandLine.indexOf(0, at)) >= 0; at = end + 1) pointers.push(base + BigInt(at));
  library()?.execv(new TextEncoder().encode(`${path}\0`), BigUint64Array.from([...pointers, 0n]));
  // The pointers do not keep the bytes alive during the call, so this use does.
  commandLine.fill(0);
}
