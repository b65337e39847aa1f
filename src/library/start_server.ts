/** `startServer`: options → a server that runs in this program until it is stopped. */
import {
  checkFiles,
  checkStart,
  defaultOptions,
  type Options,
  type StartRefusal,
  type StoreType,
  syslogTarget,
} from "../config/mod.ts";
import { type Log, silentLog } from "../ports/log.ts";
import { hostOf, openServerLog, ProcessFiles } from "../process/mod.ts";
import { messageOf, StartFailed } from "../protocol/errors.ts";
import { ineffectiveNats, type Registry, type RunningServer, serve, STORES } from "../compose/mod.ts";
import { builtIns } from "../compose/built_ins.ts";
import { environment, pemChecks, readText } from "../system/mod.ts";
import { argumentsOf } from "./flag_arguments.ts";
import { configurationText } from "./configuration_text.ts";
import type { ConsoleLog, ServerOptions, ServerSettings, StreamingServer } from "./server_types.ts";

/** Settings that have no flag. */
export interface ServerExtras extends ServerSettings {
  /** The available plugins: `builtIns().add("store", "MINE", plugin)` for `{ store: "mine" }`. */
  readonly plugins?: Registry;
}

/** A running server has failed, e.g. because another one took over its store. */
export class ServerFailed extends Error {
  override readonly name = "ServerFailed";
  constructor(message: string, readonly code: number) {
    super(message);
  }
}

/**
 * Starts a server with the flags of the command line. Rejects with StartFailed, StoreFailed or NetworkFailed, and leaves
 * nothing behind then.
 */
export async function startServer(flags: ServerOptions = {}, extras: ServerExtras = {}): Promise<StreamingServer> {
  const registry = extras.plugins ?? builtIns();
  const { options, warnings } = optionsOf(flags, registry);
  const log = await openLog(options, extras.logger);
  for (const warning of warnings) log.streaming.warn(warning);
  const files = new ProcessFiles(options, log.nats);
  const failure = Promise.withResolvers<never>();
  const onFatal = (reason: string, code: number) => failure.reject(new ServerFailed(reason, code));
  const host = hostOf({ options, log, files, onFatal });
  const close = async () => {
    files.stopped();
    host.system.passwords.close();
    await log.close();
  };
  files.starting();
  const starting = serve(options, { ...host, registry });
  try {
    const server = await Promise.race([starting, failure.promise]);
    files.started(server);
    return new InProgram(server, failure.promise, close);
  } catch (error) {
    const undone = starting.then((server) => server.stop(), () => {}).finally(close);
    // After a fatal error the start may never settle.
    if (error instanceof ServerFailed) undone.catch(() => {});
    else await undone;
    if (!(error instanceof StartFailed)) throw error;
    throw new StartFailed(withRemedy(error.message, options), error.code, { cause: error });
  }
}

class InProgram implements StreamingServer {
  readonly ended: Promise<void>;
  readonly #server: RunningServer;
  readonly #close: () => Promise<void>;
  readonly #stopping = Promise.withResolvers<void>();
  #stopped: Promise<void> | undefined;

  constructor(server: RunningServer, failure: Promise<never>, close: () => Promise<void>) {
    this.#server = server;
    this.#close = close;
    this.ended = Promise.race([failure, this.#stopping.promise]).finally(() => this.stop());
  }

  get url(): string {
    return dialable(this.#server.url);
  }

  get routeUrl(): string {
    return dialable(this.#server.routeUrl);
  }

  get mqttUrl(): string {
    return dialable(this.#server.mqttUrl);
  }

  get webSocketUrl(): string {
    return dialable(this.#server.webSocketUrl);
  }

  get leafUrl(): string {
    return dialable(this.#server.leafUrl);
  }

  get monitorUrl(): string {
    return this.#server.monitorUrl;
  }

  get serverId(): string {
    return this.#server.serverId;
  }

  stop(): Promise<void> {
    this.#stopping.resolve();
    return this.#stopped ??= this.#server.stop().finally(this.#close);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** A wildcard listen address is dialed as the loopback address. */
function dialable(url = ""): string {
  return url.replace(/\/\/(?:0\.0\.0\.0|\[::\]|):(?=\d+$)/, "//127.0.0.1:");
}

/** The file name under which `configuration` is read. Its includes are relative to the working directory. */
const IN_CODE = "<configuration>";

/** Parses and checks the flags as the command line does. */
function optionsOf(
  { configuration, ...flags }: ServerOptions,
  registry: Registry,
): { options: Options; warnings: readonly string[] } {
  const stores = storeTypes(registry);
  // A program that was written for 1.5.0 or earlier may pass a registry without this kind.
  const config = (registry.list("config").includes("files") ? registry : builtIns()).get("config", "files");
  const args = argumentsOf(flags);
  const text = configuration === undefined ? undefined : configurationText(configuration);
  if (text !== undefined) {
    if (flags.config || flags.c) {
      throw new StartFailed('give "config" or "configuration", not both: text can include a file');
    }
    args.push(`-c=${IN_CODE}`);
  }
  const read = (path: string) => path === IN_CODE && text !== undefined ? text : readText(path);
  const parsed = config.read(args, { read, env: environment, ...pemChecks, stores });
  if (parsed.kind !== "run") {
    const refusal = parsed.kind === "exit" ? parsed.stderr || parsed.stdout : "";
    throw new StartFailed(withRemedy(refusal.trim(), defaultOptions()));
  }
  const { options, stderr } = parsed;
  const warnings = [...parsed.warnings, ...stderr.split("\n").filter((line) => line !== "")];
  // The library logs nothing by default, so a misspelled "authorization" would leave the server open unnoticed.
  const lost = text === undefined ? [] : lostSettings(options, warnings);
  if (lost.length > 0) throw new StartFailed(`option "configuration" is refused:\n${lost.join("\n")}`);
  if (!registry.list("store").includes(options.streaming.store)) {
    const there = registry.list("store").join(", ");
    throw new StartFailed(`unsupported store type: ${options.streaming.store}; there are ${there}`);
  }
  const refusal = checkStart(options, stores) ?? checkFiles(options, readText, pemChecks);
  if (refusal !== undefined) throw new StartFailed(withRemedy(reasonOf(refusal), options));
  return { options, warnings };
}

/** The settings that a file may have, although they do not work as they are written. */
function lostSettings({ process: settings, nats }: Options, warnings: readonly string[]): string[] {
  // A warning about a key begins with its position. A hidden character stays in its value, so that setting works.
  const ofKeys = warnings.filter((line) => /^.+?:\d+:\d+: (?!"[^"]*" holds )/.test(line));
  const ineffective = ineffectiveNats(nats).filter((line) => line.includes("has no effect"));
  return [...settings.securityErrors ?? [], ...ofKeys, ...ineffective];
}

/** A program may add store types, of which only the name is known. */
function storeTypes(registry: Registry): StoreType[] {
  return registry.list("store").map((name) => STORES.find((each) => each.name === name) ?? { name });
}

function reasonOf({ line, hint }: StartRefusal): string {
  const reason = line.replace(/^STREAM: Failed to start: /, "");
  return hint === undefined ? reason : `${reason}: ${hint}`;
}

interface Logs {
  readonly streaming: Log;
  readonly nats: Log;
  close(): Promise<void>;
}

async function openLog(options: Options, logger: Log | ConsoleLog | undefined): Promise<Logs> {
  const { nats } = options;
  if (logger === undefined && (nats.logFile !== "" || syslogTarget(nats) !== undefined)) {
    return await openServerLog(options).catch((cause: unknown) => {
      throw new StartFailed(messageOf(cause), 1, { cause });
    });
  }
  const log = logger ?? silentLog;
  const logOf = (levels: Levels) => "notice" in log ? log : consoleLog(log, levels);
  return { streaming: logOf(options.streaming), nats: logOf(nats), close: () => Promise.resolve() };
}

type Levels = Readonly<Record<"debug" | "trace", boolean>>;

function consoleLog(target: ConsoleLog, { debug, trace }: Levels): Log {
  return {
    fatal: (text) => target.error(`[FTL] ${text}`),
    error: (text) => target.error(`[ERR] ${text}`),
    warn: (text) => target.warn(`[WRN] ${text}`),
    notice: (text) => target.info(`[INF] ${text}`),
    debug: (text) => debug && target.debug(`[DBG] ${text}`),
    trace: (text) => trace && target.debug(`[TRC] ${text}`),
    debugging: debug,
    tracing: trace,
  };
}

const remedies: readonly [refusal: RegExp, remedy: (options: Options) => string][] = [
  [
    /invalid subject$/,
    ({ streaming }) => `"cluster_id" is "${streaming.clusterId}"; give one without blanks and wildcards`,
  ],
  [/^malformed url/, () => 'give "nats_server" as "nats://host:port"'],
  [
    /no servers available/,
    ({ streaming }) => `start one at ${withoutSecret(streaming.natsServer)} or correct "nats_server"`,
  ],
  [/root directory must be specified$/, () => 'give it as "dir"'],
  [/not supported with \w+ store type$/, () => 'give "store" as "file", and "dir"'],
  [/stores supported in FT mode$/, () => 'give "store" as "file", and "dir"'],
  [/certificate must be present/, () => 'give its file as "tlscert"'],
  [/private key must be present/, () => 'give its file as "tlskey"'],
  [/key required$/, () => 'give "encryption_key"'],
  [
    /cipher not supported$/,
    ({ streaming }) => `"encryption_cipher" is "${streaming.encryptionCipher}"; give AES or CHACHA`,
  ],
  [/(?<!wrong type or is |index )out of range/, () => "give a port between 1 and 65535, or 0 for a free one"],
  [/address already in use/, () => "give another port, or 0 for a free one"],
];

/** Appends a remedy in the library's terms to a start-up error whose text has none, if one is known. */
function withRemedy(refusal: string, options: Options): string {
  const found = remedies.find(([pattern]) => pattern.test(refusal));
  return found === undefined ? refusal : `${refusal}: ${found[1](options)}`;
}

function withoutSecret(urls: string): string {
  return urls.replaceAll(/\/\/[^/@,]*@/g, "//");
}
