/** The server's log: lines in the Go server's format, written to the configured sink. */
import type { Log } from "../../ports/log.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import { StallTolerantSink, tryDiskOf } from "./stall_tolerant_sink.ts";
import { wallTime } from "../wall_time.ts";

export type Level = "INF" | "DBG" | "WRN" | "ERR" | "FTL" | "TRC";

/** Where finished lines go: the terminal, a file, syslog. */
export interface LogSink {
  /**
   * Writes one line. `stamp` is its prefix in a file, e.g. `[4242] 2026/11/22 11:40:32.123456 `; a sink with its own
   * time and level omits it. Never throws.
   */
  write(stamp: string, level: Level, text: string): void;
  /** Reopens the destination after the file was moved. Returns `false` if there is nothing to reopen. */
  reopen(): boolean;
  /** Resolves when the last lines are written, or cannot be. Never rejects. */
  close(): Awaitable<void>;
}

export interface LogSettings {
  readonly sink: LogSink;
  readonly pid: number;
  /** Whether lines have a timestamp; `-T=false` turns it off. */
  readonly timestamps: boolean;
  /** Times in UTC instead of the local zone. */
  readonly utc: boolean;
  /** Messages of the NATS part (`-D`, `-V`). */
  readonly debug: boolean;
  readonly trace: boolean;
  /** Messages of the streaming part (`-SD`, `-SV`). */
  readonly streamingDebug: boolean;
  readonly streamingTrace: boolean;
}

/** The process's log. Its two views share the destination and differ in prefix and levels. */
export class ServerLog {
  /** Lines of the embedded NATS server. */
  readonly nats: Log;
  /** Lines that start with `STREAM: `. */
  readonly streaming: Log;
  #settings: LogSettings;

  constructor(settings: LogSettings) {
    this.#settings = settings;
    const emit = (level: Level, text: string) => this.#emit(level, text);
    this.nats = new View(emit, "", { debug: () => this.#settings.debug, trace: () => this.#settings.trace });
    this.streaming = new View(emit, "STREAM: ", {
      debug: () => this.#settings.streamingDebug,
      trace: () => this.#settings.streamingTrace,
    });
  }

  /** Applies changed settings after a reload. A replaced sink is closed. */
  change(settings: Partial<LogSettings>): void {
    const before = this.#settings.sink;
    this.#settings = { ...this.#settings, ...settings };
    if (this.#settings.sink !== before) void before.close();
  }

  /** Reopens the log file, as SIGUSR1 requests. */
  reopen(): void {
    if (this.#settings.sink.reopen()) this.streaming.notice("File log re-opened");
    else this.streaming.notice("File log re-open ignored, not a file logger");
  }

  /** Resolves when the last lines are written. */
  async close(): Promise<void> {
    await this.#settings.sink.close();
  }

  #emit(level: Level, text: string): void {
    const { sink, pid, timestamps, utc } = this.#settings;
    sink.write(timestamps ? `[${pid}] ${timeOfDay(utc)} ` : `[${pid}] `, level, printable(text));
  }
}

/** Escapes control characters, so that text from a client cannot end a line, forge another, or control the terminal. */
function printable(text: string): string {
  // deno-lint-ignore no-control-regex
  return text.replace(/[\0-\x08\n-\x1f\x7f-\x9f\u2028\u2029]/g, (control) => {
    return control === "\n" ? "\\n" : `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

/** The levels that are off by default. They are read for each message, so reading must not allocate. */
interface Levels {
  readonly debug: () => boolean;
  readonly trace: () => boolean;
}

class View implements Log {
  readonly #emit: (level: Level, text: string) => void;
  readonly #prefix: string;
  readonly #levels: Levels;

  constructor(emit: (level: Level, text: string) => void, prefix: string, levels: Levels) {
    this.#emit = emit;
    this.#prefix = prefix;
    this.#levels = levels;
  }

  get debugging(): boolean {
    return this.#levels.debug();
  }

  get tracing(): boolean {
    return this.#levels.trace();
  }

  fatal(text: string): void {
    this.#emit("FTL", this.#prefix + text);
  }

  error(text: string): void {
    this.#emit("ERR", this.#prefix + text);
  }

  warn(text: string): void {
    this.#emit("WRN", this.#prefix + text);
  }

  notice(text: string): void {
    this.#emit("INF", this.#prefix + text);
  }

  debug(text: string): void {
    if (this.debugging) this.#emit("DBG", this.#prefix + text);
  }

  trace(text: string): void {
    if (this.tracing) this.#emit("TRC", this.#prefix + text);
  }
}

const colours: Readonly<Record<Level, string>> = {
  INF: "32",
  DBG: "36",
  WRN: "0;93",
  ERR: "31",
  FTL: "31",
  TRC: "33",
};

const STDERR = 2;

/** Lines on standard error, with the level in colour when that is a terminal. */
export function terminalSink(): LogSink {
  const encoder = new TextEncoder();
  const coloured = Deno.stderr.isTerminal();
  const sink: LogSink = {
    write(stamp, level, text) {
      const shown = coloured ? `\x1b[${colours[level]}m${level}\x1b[0m` : level;
      try {
        writeAll(encoder.encode(`${stamp}[${shown}] ${text}\n`));
      } catch {
        // The reader is gone, and the server continues.
      }
    },
    reopen: () => false,
    close() {},
  };
  return isFile(STDERR) ? new StallTolerantSink(sink, () => tryDiskOf(() => STDERR)) : sink;
}

/** Whether a descriptor, such as standard error, is redirected to a file. */
function isFile(descriptor: number): boolean {
  try {
    return Deno.statSync(`/proc/self/fd/${descriptor}`).isFile;
  } catch {
    return false;
  }
}

function writeAll(bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += Deno.stderr.writeSync(bytes.subarray(at));
}

/** `2026/11/22 11:40:32.123456`, now unless a time is given. */
export function timeOfDay(utc: boolean, millis: Millis = wallTime()): string {
  const now = new Date(utc ? millis : millis - new Date(millis).getTimezoneOffset() * 60_000);
  // A date's ISO form is in UTC; shifted by the zone, it shows local time.
  const [day, time] = now.toISOString().slice(0, 23).split("T");
  const micros = String(Math.floor((millis % 1) * 1000)).padStart(3, "0");
  return `${day!.replaceAll("-", "/")} ${time}${micros}`;
}
