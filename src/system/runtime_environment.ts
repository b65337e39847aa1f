/** The runtime reads its scheduler's settings from the environment, before any code of a binary runs. */

/**
 * Makes Tokio poll for I/O between any two tasks. By default a busy runtime polls once in 61 tasks, which delays input
 * from clients and peers. It also takes up to 1,024 events per poll, of which a task handles only 128 before it starts
 * over, so thousands of sockets that become ready at once cost quadratic time.
 */
export const RUNTIME_ENVIRONMENT = { DENO_TOKIO_EVENT_INTERVAL: "2", DENO_TOKIO_MAX_IO_EVENTS_PER_TICK: "64" } as const;

const SYMBOLS = { execv: { parameters: ["buffer", "buffer"], result: "i32" } } as const;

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

/** `commandLine` holds the arguments, each terminated by a zero byte. Returns only on failure. */
function execute(path: string, commandLine: Uint8Array<ArrayBuffer>): void {
  const base = BigInt(Deno.UnsafePointer.value(Deno.UnsafePointer.of(commandLine)));
  const pointers: bigint[] = [];
  for (let at = 0, end; (end = commandLine.indexOf(0, at)) >= 0; at = end + 1) pointers.push(base + BigInt(at));
  const library = Deno.dlopen("libc.so.6", SYMBOLS);
  library.symbols.execv(new TextEncoder().encode(`${path}\0`), BigUint64Array.from([...pointers, 0n]));
  library.close();
  // The pointers do not keep the bytes alive during the call, so this use does.
  commandLine.fill(0);
}
