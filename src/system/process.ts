/** This process: its arguments, environment, standard streams and exit. */
import { savedText } from "../protocol/bytes/saved_text.ts";
import { openFileLimits } from "./files/file_limit.ts";
import { heapLimit, memoryLimit } from "./memory/memory_limit.ts";
import { nodeFs } from "./node_modules.ts";
import { refusalToSend } from "./signals.ts";

export { openFileLimits };

/** The arguments after the program's name. */
export const processArguments: readonly string[] = Deno.args;

export const processId: number = Deno.pid;

/** The runtime's name on pages and in log lines, e.g. `deno2.9.6`. */
export const runtimeVersion = `deno${Deno.version.deno}`;

/** A variable of the environment; `undefined` when it is not set. */
export function environment(name: string): string | undefined {
  return Deno.env.get(name);
}

/** This machine's name. */
export function hostName(): string {
  return Deno.hostname();
}

/** Returns the host name; empty without the permission to ask. */
export function permittedHostName(): string {
  return Deno.permissions.querySync({ name: "sys", kind: "hostname" }).state === "granted" ? Deno.hostname() : "";
}

/**
 * Returns the executable's base name. When Deno runs the sources, returns the name by which tools find this server's
 * files.
 */
export function programName(): string {
  const name = Deno.execPath().split(/[\\/]/).pop()!.replace(/\.exe$/, "");
  return name === "deno" ? "nats-streaming-server" : name;
}

/** Sets the process name on Linux, by which `pgrep`, `killall` and `top` find the server. Elsewhere it stays Deno's. */
export function nameProcess(): void {
  if (Deno.build.os !== "linux") return;
  try {
    Deno.writeTextFileSync("/proc/self/comm", programName());
  } catch {
    // Where /proc is not there or is read-only, the process is known by its command line alone.
  }
}

/**
 * Silences the runtime's deprecation warnings, on which a user cannot act. Some runtimes cause them on their own, for
 * example about `punycode` when they resolve a host name.
 */
export function silenceDeprecations(): void {
  Object.assign(process, { noDeprecation: true });
}

/** Writes text to standard output. */
export function print(text: string): void {
  writeAll(Deno.stdout, text);
}

/** Writes text to standard error. */
export function printError(text: string): void {
  writeAll(Deno.stderr, text);
}

/** Writes all bytes to standard output. Throws node's error if the reader has closed. */
export function writeBytes(bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += nodeFs().writeSync(1, bytes, at);
}

/** Reads from standard input; 0 at its end. */
export function readInput(into: Uint8Array): number {
  return nodeFs().readSync(0, into);
}

/** Yields standard input as it arrives, without blocking. */
export function inputPieces(): AsyncIterable<Uint8Array> {
  return Deno.stdin.readable;
}

/** Asks a yes-or-no question. Returns `undefined` without a terminal. */
export function confirm(question: string): boolean | undefined {
  return Deno.stdin.isTerminal() && Deno.stdout.isTerminal() ? globalThis.confirm(question) : undefined;
}

function writeAll(stream: typeof Deno.stdout, text: string): void {
  const bytes = new TextEncoder().encode(text);
  try {
    for (let at = 0; at < bytes.length;) at += stream.writeSync(bytes.subarray(at));
  } catch {
    // The reader is gone.
  }
}

/** The whole text of a small file, as {@link savedText} reads it. Throws the system's error. */
export function readText(path: string): string {
  return savedText(Deno.readFileSync(path));
}

/** Creates or replaces a small file. `mode` is the permission bits before the umask. Throws node's error. */
export function writeText(path: string, text: string, mode = 0o666): void {
  // `writeFileSync` sets the mode afterwards, past the umask.
  const descriptor = nodeFs().openSync(path, "w", mode);
  try {
    nodeFs().writeFileSync(descriptor, text);
  } finally {
    nodeFs().closeSync(descriptor);
  }
}

/** Writes a file under another name and renames it, so that a reader who finds the file finds all of it. */
export function writeTextAtomically(path: string, text: string): void {
  const temporary = `${path}.new`;
  try {
    writeText(temporary, text);
    nodeFs().renameSync(temporary, path);
  } catch (error) {
    if (nodeFs().existsSync(temporary)) removeFile(temporary);
    throw error;
  }
}

/** Removes a file; a missing one is fine. */
export function removeFile(path: string): void {
  nodeFs().rmSync(path, { force: true });
}

/** Reports uncaught errors. The process ends right afterwards, and the runtime writes the error to standard error. */
export function onUncaught(tell: (error: string) => void): void {
  const textOf = (error: unknown) => error instanceof Error ? error.stack ?? error.message : String(error);
  globalThis.addEventListener("error", ({ error }) => tell(textOf(error)));
  globalThis.addEventListener("unhandledrejection", ({ reason }) => tell(textOf(reason)));
}

/** Ends the process at once. */
export function exit(code: number): never {
  Deno.exit(code);
}

/** Returns the number of open descriptors and their limit; zeros if unknown. */
export function openFiles(): { open: number; max: number } {
  const { soft: max } = openFileLimits();
  return { open: max === 0 ? 0 : descriptorCount(), max };
}

function descriptorCount(): number {
  const isLinux = Deno.build.os === "linux";
  const folder = isLinux ? "/proc/self/fd" : "/dev/fd";
  try {
    // Since Linux 6.2 the directory's size is that number. Reading the directory is slow, and opens one more descriptor.
    return (isLinux ? Deno.statSync(folder).size : 0) || nodeFs().readdirSync(folder).length - 1;
  } catch {
    return 0;
  }
}

/** Resident memory, bytes. */
export function residentMemory(): number {
  return Deno.memoryUsage().rss;
}

/** Returns the process's private memory in bytes, without mapped files; the resident size if that is unknown. */
export function ownMemory(): number {
  try {
    const kilobytes = /^RssAnon:\s+(\d+)/m.exec(Deno.readTextFileSync("/proc/self/status"))?.[1];
    return kilobytes === undefined ? residentMemory() : 1024 * Number(kilobytes);
  } catch {
    return residentMemory();
  }
}

/** The period over which CPU use is averaged, in milliseconds. */
const MEASURING_INTERVAL = 1_000;
let measuredAt = 0;
let measured = 0;
let share = 0;

/** Returns the resident bytes, the number of cores, and the CPU use of about the last second in percent of one core. */
export function resourceUsage(): Record<"memory" | "memoryLimit" | "heapLimit" | "cores" | "cpu", number> {
  const now = performance.now();
  if (now - measuredAt >= MEASURING_INTERVAL) {
    const used = cpuMillis();
    share = Math.round(1_000 * (used - measured) / (now - measuredAt)) / 10;
    measuredAt = now;
    measured = used;
  }
  return {
    memory: residentMemory(),
    memoryLimit: memoryLimit(),
    heapLimit: heapLimit(),
    cores: navigator.hardwareConcurrency,
    cpu: share,
  };
}

function cpuMillis(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Returns the ids of other processes whose program or script has this base name. Needs `/proc`. */
export function processesNamed(name: string): number[] {
  const found: number[] = [];
  for (const entry of nodeFs().readdirSync("/proc")) {
    if (!/^\d+$/.test(entry) || Number(entry) === Deno.pid) continue;
    if (programOf(entry).split("/").pop() === name) found.push(Number(entry));
  }
  return found;
}

function programOf(pid: string): string {
  try {
    return nodeFs().readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")[0] ?? "";
  } catch {
    return "";
  }
}

export function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return (error as { code?: string }).code === "EPERM";
  }
}

/** Sends a signal to another process, for `-sl`. Throws node's or Deno's error. */
export function sendSignal(
  pid: number,
  signal: "SIGKILL" | "SIGINT" | "SIGTERM" | "SIGHUP" | "SIGUSR1" | "SIGUSR2",
): void {
  const refusal = refusalToSend(signal);
  if (refusal !== undefined) throw new Error(refusal);
  Deno.kill(pid, signal);
}
