/** The interface of a subcommand such as `inspect`, and the I/O that it is given. */
import type { Files } from "../ports/files.ts";
import type { System } from "../compose/mod.ts";
import type { OptionKinds } from "./typed_options.ts";

/** The program's name in help and error texts. */
export const PROGRAM = "nats-streaming-server";

export interface CommandIo {
  print(text: string): void;
  printError(text: string): void;
  /** Writes to standard output. Throws if the reader has closed it. */
  write(bytes: Uint8Array): void;
  /** Reads from standard input and returns the number of bytes; 0 at the end. */
  readInput(into: Uint8Array): number;
  /** Streams standard input without blocking. */
  input(): AsyncIterable<Uint8Array>;
  /** Prompts at the terminal. Returns `undefined` if there is no terminal. */
  confirm(question: string): boolean | undefined;
  /** Resolves on the first interrupt signal. The process keeps running so that the command can clean up. */
  interrupted(): Promise<void>;
  readonly environment: (name: string) => string | undefined;
  readonly read: (path: string) => string;
  readonly files: Files;
  /** Returns the system's ports with the given file system. */
  systemWith(files: Files): System;
  /** Runs this program in another process, which ends with this one. `onLine` gets each line that it prints. */
  readonly startOwnProgram?: (args: readonly string[], onLine: (line: string) => void) => OwnProcess;
}

export interface OwnProcess {
  readonly pid: number;
  /** Resolves with the signal or the exit code, in words. */
  readonly ended: Promise<string>;
  /** Asks the process to shut down. Does nothing if it has ended. */
  stop(): void;
}

export interface Command {
  readonly name: string;
  /** The argument synopsis for the help text. */
  readonly usage: string;
  /** One sentence, without a full stop. */
  readonly summary: string;
  /** Further lines of its help. */
  readonly details: readonly string[];
  /** For shell completion: the command's options, or its verbs with their options. */
  readonly options?: OptionKinds;
  readonly verbs?: ReadonlyMap<string, OptionKinds>;
  /** It runs without arguments, where others print their help. */
  readonly needsNoArguments?: boolean;
  /** Returns the exit code. Throws CommandFailed. */
  run(args: readonly string[], io: CommandIo): Promise<number>;
}

/** A command failed, with a message for the operator. `isUsage`: the arguments were wrong. `code`: the exit code. */
export class CommandFailed extends Error {
  override readonly name = "CommandFailed";
  constructor(message: string, readonly isUsage = false, readonly code = 1) {
    super(message);
  }
}
