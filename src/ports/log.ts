/**
 * The server's log. The levels are the Go server's: `[FTL]`, `[ERR]`, `[WRN]`, `[INF]`, `[DBG]`, `[TRC]`. A line is
 * passed without timestamp, level or line end.
 */
export interface Log {
  fatal(text: string): void;
  error(text: string): void;
  warn(text: string): void;
  notice(text: string): void;
  /** Shown with `-D` or `-SD` only. Check {@link debugging} before building an expensive text. */
  debug(text: string): void;
  /** Shown with `-V` or `-SV` only. Check {@link tracing} first. */
  trace(text: string): void;
  readonly debugging: boolean;
  readonly tracing: boolean;
}

/** A log that discards everything, for tests and tools. */
export const silentLog: Log = {
  fatal() {},
  error() {},
  warn() {},
  notice() {},
  debug() {},
  trace() {},
  debugging: false,
  tracing: false,
};
