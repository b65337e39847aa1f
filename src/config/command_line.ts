/** Turns the arguments of a process into a request: run, exit or signal. */
import {
  applyClusterFlag,
  applyLastFlags,
  applyNatsFlags,
  applyOverridableFlags,
  applyPlainFlags,
} from "./flag_effects.ts";
import { bindNats } from "./nats/mod.ts";
import { bindStreaming } from "./streaming_binder.ts";
import { checkBeforeLogging, unusedFolder, unusedKey } from "./start_checks.ts";
import { defaultOptions } from "./defaults.ts";
import { effectiveOptions } from "./effective_options.ts";
import { ConfigError, type ConfigIo, type ConfigMap, parseFile, quoted } from "./language/mod.ts";
import type { StoreType } from "./store_type.ts";
import { givenValue, type ParsedFlags, parseFlags } from "./flags.ts";
import { hiddenCharacters } from "./hidden_characters.ts";
import { replacedBlocks } from "./replaced_blocks.ts";
import type { Options } from "./options.ts";
import { ignoredSecurityKeys } from "./security_keys.ts";
import { settingOf } from "./rows/mod.ts";
import { parseSignalRequest, type SignalRequest } from "./signal_request.ts";
import { briefUsage, tlsUsage, usage } from "./usage.ts";
import { ownVersionText } from "./version.ts";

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

/** Reads a command line with its files. Never throws: every mistake is a result with the exact texts and exit code. */
export function parseCommandLine(args: readonly string[], io: CommandLineIo): CommandLineResult {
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
    parseOptions(flags, io, parsed);
    const options = effectiveOptions(parsed.options, io.env);
    const refusal = checkBeforeLogging(options, io.stores);
    // An ignored setting may be the cause of the refusal.
    const ignored = [...parsed.warnings, ...options.process.securityErrors ?? []].map((line) => `${line}\n`).join("");
    if (refusal !== undefined) return refuse(1, `${refusal}\n`, ignored);
    const unused = [...unusedFolder(options, io.stores), ...unusedKey(options, io.env, io.stores)];
    const warnings = [...parsed.warnings, ...unused];
    const isCheck = givenValue(flags, "flag.check") === true;
    return { kind: "run", options, warnings, stderr: parsed.stderr, ...(isCheck && { isCheck }) };
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    return refuse(1, "", `${cause.message}\n`);
  }
}

/** Keys that differ between nodes and that a client needs neither to find the servers nor to log in. */
const OF_ONE_NODE = new Set([
  ...["node_id", "peers", "secret", "dir", "encryption_key", "key", "ek", "syslog_name"],
  ...["server_name", "server_tags", "routes", "advertise", "client_advertise", "cluster_advertise"],
]);

/** Flags that ask the program for something other than a server. */
const REQUESTS = ["flag.version", "flag.help-all", "flag.help_tls", "flag.signal", "flag.check"];

/** Reads the options of running servers, for a command that connects to them. Throws {@link ConfigError}. */
export function optionsOfServers(args: readonly string[], io: ConfigIo): Options {
  const flags = parseFlags(args);
  if ("mistake" in flags) throw new ConfigError(flags.mistake);
  const odd = flags.given.find(({ row }) => REQUESTS.includes(settingOf(row)));
  if (odd !== undefined) throw new ConfigError(`-${odd.name} does not say which servers are meant`);
  const parsed: ParsedOptions = { options: defaultOptions(), warnings: [], stderr: "", lenient: true };
  parseOptions(flags, { ...io, startsNothing: true, isOptional: (key) => OF_ONE_NODE.has(key) }, parsed);
  return effectiveOptions(parsed.options, io.env);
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
export function parseOptions(flags: ParsedFlags, io: CommandLineIo, into: ParsedOptions): void {
  const { options } = into;
  applyPlainFlags(options, flags);
  const { configFile, streamingConfigFile, strict } = options.process;
  if (strict && configFile === "") {
    throw new ConfigError("must specify [-c, --config] option to check configuration file syntax");
  }
  let tree: ConfigMap | undefined;
  if (configFile !== "") {
    tree = parseFile(configFile, io);
    checkFile(tree, into);
    readNatsPart(tree, into, configFile, strict, io);
    applyPlainFlags(options, flags);
  }
  applyNatsFlags(options, flags, io);
  applyOverridableFlags(options, flags);
  if (streamingConfigFile !== "") {
    tree = readStreamingFile(into, io);
    checkFile(tree, into);
  }
  if (tree !== undefined) bindStreaming(tree, options, into.warnings, io.stores);
  applyPlainFlags(options, flags);
  applyClusterFlag(options, flags);
  applyLastFlags(options, flags, io);
  applyJetStreamKey(options);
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

/** Collects the mistakes that the binders accept. With `-t`, throws for an ignored security setting. */
function checkFile(tree: ConfigMap, { options: { process: settings }, warnings, lenient }: ParsedOptions): void {
  warnings.push(...hiddenCharacters(tree), ...replacedBlocks(tree));
  const errors = ignoredSecurityKeys(tree);
  if (errors.length === 0) return;
  if (settings.strict && lenient !== true) throw new ConfigError(errors.join("\n"));
  settings.securityErrors = [...new Set([...settings.securityErrors ?? [], ...errors])];
}

/** Binds the NATS part. Throws when there are errors, or warnings that count as such. */
function readNatsPart(tree: ConfigMap, into: ParsedOptions, file: string, strict: boolean, io: ConfigIo): void {
  const problems = bindNats(tree, into.options, file, io);
  const fatalWarnings = strict && into.lenient !== true && problems.warnings.length > 0;
  if (problems.errors.length > 0 || fatalWarnings) throw new ConfigError(problems.text());
  into.stderr += problems.text();
}

/** Reads the `-sc` file. Without `-c`, it is also read for the NATS part, in strict mode. */
function readStreamingFile(into: ParsedOptions, io: ConfigIo): ConfigMap {
  const { configFile, streamingConfigFile } = into.options.process;
  if (configFile !== "") return parseFile(streamingConfigFile, io, "error opening config file: ");
  const tree = parseFile(streamingConfigFile, io);
  readNatsPart(tree, into, streamingConfigFile, true, io);
  return tree;
}
