/** Reads a stopped server's state for commands, and reports why it cannot be read. */
import { serve, type System } from "../compose/mod.ts";
import { readStoppedServer, type StoppedServer } from "../compose/stopped_server.ts";
import type { Options } from "../config/mod.ts";
import { FileFailed } from "../ports/files.ts";
import { type Log, silentLog } from "../ports/log.ts";
import { StoreFailed } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import { CommandFailed } from "./command.ts";

export interface ReadServer extends StoppedServer {
  /** The warnings and errors that a start would log. */
  readonly warnings: readonly string[];
}

/** Resolves after everything is closed. Throws CommandFailed with the reason that a start would fail for. */
export async function readServer(
  options: Options,
  system: System,
  use: (server: StoppedServer) => void = () => {},
): Promise<ReadServer> {
  const warnings: string[] = [];
  const warn = (text: string) => void warnings.push(text);
  const log: Log = { ...silentLog, warn, error: warn, fatal: warn };
  try {
    const found = await readStoppedServer(options, { ...system, log, natsLog: log }, serve, { use });
    if (found !== undefined) return { ...found, warnings };
  } catch (error) {
    const isKnown = error instanceof StartFailed || error instanceof StoreFailed || error instanceof FileFailed;
    if (isKnown) throw new CommandFailed(error.message);
    throw error;
  }
  throw new CommandFailed(warnings.join("\n"));
}
