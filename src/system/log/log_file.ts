/** A log file with an optional size limit. Above it, the file is renamed with a timestamp and a new one begins. */
import { type LogSink, timeOfDay } from "./log.ts";
import { nodeFs } from "../node_modules.ts";
import { StallTolerantSink, tryDiskOf } from "./stall_tolerant_sink.ts";
import { SystemDescriptor } from "../files/system_descriptor.ts";
import { wallTime } from "../wall_time.ts";

export interface LogFileOptions {
  readonly path: string;
  /** Bytes above which the file is rotated; 0 for never. */
  readonly sizeLimit: number;
  /** The most files that a rotation keeps, including the current one; absent or 0: all. */
  readonly maxFiles?: number;
  /** Appears in the first line after a rotation. */
  readonly pid: number;
}

/**
 * Opens or creates the log file. Throws an error for the operator, e.g. `error opening file: open x.log: no such file
 * or directory`.
 */
export function fileSink(options: LogFileOptions): LogSink {
  const file = new LogFile(options);
  return new StallTolerantSink(file, () => tryDiskOf(() => file.systemDescriptor));
}

class LogFile implements LogSink {
  readonly #path: string;
  readonly #pid: number;
  readonly #maxFiles: number;
  #limit: number;
  /** Negative when it is closed. */
  #descriptor = -1;
  #inSystem: SystemDescriptor | undefined;
  #size = 0;

  constructor(options: LogFileOptions) {
    this.#path = options.path;
    this.#pid = options.pid;
    this.#maxFiles = options.maxFiles ?? 0;
    this.#limit = options.sizeLimit;
    this.#use(openForAppending(options.path));
    if (this.#limit > 0 && this.#size > this.#limit) {
      this.#append(`${this.#stamp()}[INF] Rotating logfile...\n`);
      this.#rotate(this.#stamp());
    }
  }

  write(stamp: string, level: string, text: string): void {
    this.#append(`${stamp}[${level}] ${text}\n`);
    if (this.#limit > 0 && this.#size > this.#limit) this.#rotate(stamp);
  }

  reopen(): boolean {
    try {
      this.#use(openForAppending(this.#path));
    } catch {
      // The old file stays in use. The line about the reopening shows where the log went.
    }
    return true;
  }

  close(): void {
    this.#closeDescriptor();
    this.#descriptor = -1;
  }

  /** The descriptor for calls to the C library; negative if there is none. */
  get systemDescriptor(): number {
    return this.#descriptor < 0 ? -1 : this.#inSystem!.number;
  }

  #use(descriptor: number): void {
    this.#closeDescriptor();
    this.#descriptor = descriptor;
    this.#inSystem = new SystemDescriptor(this.#path, descriptor);
    this.#size = nodeFs().fstatSync(descriptor).size;
  }

  #append(line: string): void {
    if (this.#descriptor < 0) return;
    try {
      this.#size += nodeFs().writeSync(this.#descriptor, line);
    } catch {
      // A full disk must not stop the server.
    }
  }

  #rotate(stamp: string): void {
    const backup = backupPath(this.#path);
    try {
      nodeFs().renameSync(this.#path, backup);
      this.#use(openForAppending(this.#path));
      // The Go server ends this one line in this way, and scripts may depend on it.
      this.#append(`${stamp}[INF] Rotated log, backup saved as "${backup}"\r\n`);
    } catch (cause) {
      this.#limit *= 2;
      this.#append(
        `${stamp}[ERR] Unable to rotate the log, the size limit is now ${this.#limit}: ${(cause as Error).message}\n`,
      );
    }
    if (this.#maxFiles > 0) this.#removeOldBackups(stamp);
  }

  #removeOldBackups(stamp: string): void {
    try {
      for (const path of backupsOf(this.#path).slice(this.#maxFiles - 1)) {
        nodeFs().rmSync(path);
        this.#append(`${stamp}[INF] Purged log file "${path}"\n`);
      }
    } catch (cause) {
      this.#append(`${stamp}[ERR] Unable to purge old log files: ${(cause as Error).message}\n`);
    }
  }

  #stamp(): string {
    return `[${this.#pid}] ${timeOfDay(false)} `;
  }

  #closeDescriptor(): void {
    if (this.#descriptor < 0) return;
    this.#inSystem?.close();
    try {
      nodeFs().closeSync(this.#descriptor);
    } catch {
      // Its lines are written already.
    }
  }
}

/** The Go server's texts for system errors. */
const reasons = new Map<string, string>([
  ["ENOENT", "no such file or directory"],
  ["EACCES", "permission denied"],
  ["EISDIR", "is a directory"],
  ["ENOTDIR", "not a directory"],
  ["EROFS", "read-only file system"],
]);

function openForAppending(path: string): number {
  try {
    return nodeFs().openSync(path, "a", 0o660);
  } catch (cause) {
    const { code, message } = cause as { code?: string; message: string };
    throw new Error(`error opening file: open ${path}: ${reasons.get(code ?? "") ?? message}`, { cause });
  }
}

/** Returns an unused path for a rotated file, with the local time, e.g. `x.log.2026.11.22.11.40.32.123456789`. */
function backupPath(path: string): string {
  const millis = wallTime();
  const [time, micros] = timeOfDay(false, millis).split(".");
  for (let nanos = Math.floor((millis * 1e6) % 1000);; nanos++) {
    const backup = `${path}.${time!.replaceAll(/[/ :]/g, ".")}.${micros}${String(nanos % 1000).padStart(3, "0")}`;
    if (!nodeFs().existsSync(backup)) return backup;
  }
}

/** Returns the paths that {@link backupPath} has made, the newest first. */
function backupsOf(path: string): string[] {
  const { dirname, basename, join } = process.getBuiltinModule("node:path");
  const [folder, name] = [dirname(path), basename(path)];
  return nodeFs().readdirSync(folder)
    .filter((each) => each.startsWith(name) && /^\.\d{4}(\.\d\d){5}\.\d{9}$/.test(each.slice(name.length)))
    .sort().reverse().map((each) => join(folder, each));
}
