/** Reads a command line together with its configuration files, at a start and at a reload. */
import { bindNats } from "./nats/mod.ts";
import { bindStreaming } from "./streaming_binder.ts";
import { defaultOptions } from "./defaults.ts";
import { effectiveOptions } from "./effective_options.ts";
import { ConfigError, type ConfigIo, type ConfigMap } from "./language/mod.ts";
import { parseFile, parseText } from "./language/parser.ts";
import { type ParsedFlags, parseFlags } from "./flags.ts";
import { hiddenCharacters } from "./hidden_characters.ts";
import { quotedVariables } from "./quoted_variables.ts";
import { replacedBlocks } from "./replaced_blocks.ts";
import type { Options } from "./options.ts";
import { ignoredSecurityKeys } from "./security_keys.ts";
import { settingOf } from "./rows/mod.ts";
import {
  type CommandLineIo,
  type CommandLineResult,
  type FileReader,
  interpretCommandLine,
  type ParsedOptions,
  parseOptions,
} from "./command_line.ts";

const READER: FileReader = { bindConfigFile, bindStreamingPart, parseText };

/** As {@link interpretCommandLine}, for any command line. */
export function parseCommandLine(args: readonly string[], io: CommandLineIo): CommandLineResult {
  return interpretCommandLine(args, io, READER);
}

/** As {@link parseOptions}, for any flags. */
export function parseOptionsWithFiles(flags: ParsedFlags, io: CommandLineIo, into: ParsedOptions): void {
  parseOptions(flags, io, into, READER);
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
  parseOptionsWithFiles(flags, { ...io, startsNothing: true, isOptional: (key) => OF_ONE_NODE.has(key) }, parsed);
  return effectiveOptions(parsed.options, io.env);
}

function bindConfigFile(into: ParsedOptions, io: ConfigIo): ConfigMap {
  const { configFile, strict } = into.options.process;
  const tree = parseFile(configFile, io);
  checkFile(tree, into, io);
  readNatsPart(tree, into, configFile, strict, io);
  return tree;
}

function bindStreamingPart(tree: ConfigMap | undefined, into: ParsedOptions, io: CommandLineIo): void {
  if (tree === undefined || into.options.process.streamingConfigFile !== "") {
    tree = readStreamingFile(into, io);
    checkFile(tree, into, io);
  }
  bindStreaming(tree, into.options, into.warnings, io.stores);
  keepMisspelledKeys(into);
}

/** A key that has a security error is not reported twice. */
function keepMisspelledKeys({ options: { process: settings }, warnings }: ParsedOptions): void {
  const placeOf = (line: string) => /^.*?:\d+:\d+/.exec(line)?.[0];
  const reported = new Set(settings.securityErrors?.map(placeOf));
  const lines = warnings.filter((line) => line.includes("; did you mean ") && !reported.has(placeOf(line)));
  if (lines.length > 0) settings.misspelledKeys = lines;
}

/** Collects the mistakes that the binders accept. With `-t`, throws for an ignored security setting. */
function checkFile(
  tree: ConfigMap,
  { options: { process: settings }, warnings, lenient }: ParsedOptions,
  io: ConfigIo,
): void {
  const isSet = (name: string) => {
    try {
      return io.env(name) !== undefined;
    } catch {
      // The file does not read this variable, so it is no error that it cannot be read.
      return false;
    }
  };
  warnings.push(...hiddenCharacters(tree), ...replacedBlocks(tree), ...quotedVariables(tree, isSet));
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
