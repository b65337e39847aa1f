/** Turns the arguments of a process into a request: run, exit or signal. */
import {
  applyClusterFlag,
  applyLastFlags,
  applyNatsFlags,
  applyOverridableFlags,
  applyPlainFlags,
} from "./flag_effects.ts";
import { checkBeforeLogging, topicFilters, unusedFolder, unusedKey } from "./start_checks.ts";
import { defaultOptions } from "./defaults.ts";
import { effectiveOptions } from "./effective_options.ts";
import { ConfigError, type ConfigIo, type ConfigMap, quoted } from "./language/mod.ts";
import type { StoreType } from "./store_type.ts";
import { givenValue, type ParsedFlags, parseFlags } from "./flags.ts";
import type { Options } from "./options.ts";
import { settingOf } from "./rows/mod.ts";
import { parseSignalRequest, type SignalRequest } from "./signal_request.ts";
import { briefUsage, tlsUsage, usage } from "./usage.ts";
import { ownVersionText } from "./version.ts";
import { required } from "../protocol/assert.ts";

/** What a command line asks for. */
export type CommandLineResult = RunRequest | ExitRequest | ({ readonly kind: "signal" } & SignalRequest);

/** Run the server. */
export interface RunRequest {
  readonly kind: "run";
  readonly options: Options;
  /** To be logged as warnings, e.g. about unknown keys. */
  readonly warnings: readonly string[];
  /** To be printed verbatim on stderr before the start; often empty. */
  readonly stderr: string;
  /** Set by `-check`: the options are only to be validated. */
  readonly isCheck?: true;
}

/** Print and exit. */
export interface ExitRequest {
  readonly kind: "exit";
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The dependencies of command-line parsing. */
export interface CommandLineIo extends ConfigIo {
  /** The available store types. Absent: the type is checked when the store is opened. */
  readonly stores?: readonly StoreType[];
  /** Returns the commit that is recorded with the sources, or an empty string. */
  readonly sourceCommit?: () => string;
}

/** The steps that need the configuration language. Each throws {@link ConfigError}. */
export interface FileReader {
  /** Binds the NATS part of the `-c` file, and returns the file's tree. */
  bindConfigFile(into: ParsedOptions, io: ConfigIo): ConfigMap;
  /** Binds the streaming part of the `-sc` file, or else of `tree`. */
  bindStreamingPart(tree: ConfigMap | undefined, into: ParsedOptions, io: CommandLineIo): void;
  parseText(text: string, file: string, io: ConfigIo): ConfigMap;
}

/** Whether a flag names a configuration file, or has a size, whose text is a value of the same language. */
export function needsFileReader(args: readonly string[]): boolean {
  const flags = parseFlags(args);
  return !("mistake" in flags) &&
    flags.given.some(({ row }) => row.kind === "size" || FILE_SETTINGS.includes(settingOf(row)));
}

/** The line of a reload when there is no file to read again; an error. */
export const RELOAD_WITHOUT_FILE =
  "STREAM: Reload: can only reload config when a file is provided using -c or --config";

const RESTORE_MODE = "-restore_mode: declared streams, MQTT, WebSocket and leaf connections are off. " +
  "Run restore, then start the server without this flag";

const FILE_SETTINGS = ["process.configFile", "process.streamingConfigFile"];

/** Reads a command line with its files. Never throws: every mistake is a result with the exact texts and exit code. */
export function interpretCommandLine(
  args: readonly string[],
  io: CommandLineIo,
  reader?: FileReader,
): CommandLineResult {
  const flags = parseFlags(args);
  if ("mistake" in flags) {
    // The Go server exits with 0 here, but a script takes that for the success of a check.
    const code = args.some((each) => /^--?check(=|$)/.test(each)) ? 1 : 0;
    return { kind: "exit", code, stdout: briefUsage(), stderr: `${flags.mistake}\n` };
  }
  const result = handleInfoFlags(flags, io);
  if (result !== undefined) return result;
  const parsed: ParsedOptions = { options: defaultOptions(), warnings: lostBytes(flags), stderr: "" };
  const refuse = (code: number, stdout: string, stderr: string): ExitRequest => ({
    kind: "exit",
    code,
    stdout,
    stderr: parsed.stderr + stderr,
  });
  try {
    const signal = givenValue(flags, "flag.signal");
    if (typeof signal === "string" && signal !== "") return { kind: "signal", ...parseSignalRequest(signal, io) };
    parseOptions(flags, io, parsed, reader);
    const options = effectiveOptions(parsed.options, io.env);
    const refusal = checkBeforeLogging(options, io.stores);
    // An ignored setting may be the cause of the refusal.
    const ignored = [...parsed.warnings, ...options.process.securityErrors ?? []].map((line) => `${line}\n`).join("");
    if (refusal !== undefined) return refuse(1, `${refusal}\n`, ignored);
    const unused = [...unusedFolder(options, io.stores), ...unusedKey(options, io.env, io.stores)];
    const warnings = [...parsed.warnings, ...unused, ...topicFilters(options)];
    if (options.process.restoreMode === true) warnings.push(RESTORE_MODE);
    const isCheck = givenValue(flags, "flag.check") === true;
    return { kind: "run", options, warnings, stderr: parsed.stderr, ...(isCheck && { isCheck }) };
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    return refuse(1, "", `${cause.message}\n`);
  }
}

/**
 * Warns of arguments that were not UTF-8. The runtime replaces invalid bytes, so a different directory would be used
 * unnoticed.
 */
function lostBytes({ given }: ParsedFlags): string[] {
  return given.filter(({ value }) => typeof value === "string" && value.includes("\ufffd"))
    .map(({ name }) => `the value of -${name} was not given in UTF-8: bytes that are no text became \ufffd`);
}

/** Handles informational flags such as `-help`, and arguments that are not flags. */
function handleInfoFlags(
  flags: ParsedFlags,
  { stores, sourceCommit = () => "" }: CommandLineIo,
): ExitRequest | undefined {
  const print = (stdout: string): ExitRequest => ({ kind: "exit", code: 0, stdout, stderr: "" });
  const version = () => print(ownVersionText(sourceCommit, givenValue(flags, "nats.jetstream") === true));
  if (givenValue(flags, "flag.version") === true) return version();
  if (givenValue(flags, "flag.help-all") === true) return print(usage(stores));
  if (givenValue(flags, "flag.help") === true) return print(briefUsage());
  if (givenValue(flags, "flag.help_tls") === true) return print(tlsUsage());
  const [word] = flags.rest;
  if (word === undefined) return undefined;
  if (word.toLowerCase() === "version") return version();
  if (word.toLowerCase() === "help") return print(briefUsage());
  return { kind: "exit", code: 1, stdout: "", stderr: `unrecognized command: ${quoted(word)}\n` };
}

/** The options from files and flags, before effective values are filled in. It is updated as they are read. */
export interface ParsedOptions {
  readonly options: Options;
  readonly warnings: string[];
  /** Warnings of the NATS part. */
  stderr: string;
  /** Warnings are never fatal, as in a reload. */
  readonly lenient?: boolean;
}

/**
 * Applies files and flags in the Go server's order, which determines precedence. Flags win, except that files override
 * `-cluster_peers` and `-encryption_key`, and a file given only with `-sc` overrides `-DV` and `-routes`. Throws
 * {@link ConfigError}.
 */
export function parseOptions(flags: ParsedFlags, io: CommandLineIo, into: ParsedOptions, reader?: FileReader): void {
  const files = () => required(reader, "the reader of configuration files");
  const { options } = into;
  applyPlainFlags(options, flags);
  const { configFile, streamingConfigFile, strict } = options.process;
  if (strict && configFile === "") {
    throw new ConfigError("must specify [-c, --config] option to check configuration file syntax");
  }
  const tree = configFile === "" ? undefined : files().bindConfigFile(into, io);
  applyPlainFlags(options, flags);
  applyNatsFlags(options, flags, io);
  applyOverridableFlags(options, flags);
  if (tree !== undefined || streamingConfigFile !== "") files().bindStreamingPart(tree, into, io);
  applyPlainFlags(options, flags);
  applyClusterFlag(options, flags);
  applyLastFlags(options, flags, (text) => files().parseText(text, "", io));
  applyJetStreamKey(options);
  if (givenValue(flags, "flag.restore_mode") === true) options.process.restoreMode = true;
}

/** Channels and streams share one store, so the key of the jetstream block is the key of that store. */
function applyJetStreamKey({ nats, streaming }: Options): void {
  const { jetstreamEncryption: given } = nats;
  delete nats.jetstreamEncryption;
  if (given === undefined || !nats.jetstream || streaming.natsServer !== "") return;
  if ((streaming.encryptionKey || given.key) !== given.key) {
    throw new ConfigError(
      '"key" of "jetstream" differs from the streaming "encryption_key": channels and streams share one store, so set one key',
    );
  }
  streaming.encrypt = true;
  streaming.encryptionKey = given.key;
  streaming.encryptionCipher ||= given.cipher;
}
