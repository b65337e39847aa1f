/** Runs one server as a process, with its log, signals and exit code. */
import {
  BUILD,
  checkFiles,
  checkStart,
  ConfigError,
  defaultStoreDir,
  type Options,
  RELEASE,
  type ReloadResult,
  type StartRefusal,
  VERSION,
} from "../config/mod.ts";
import { openServerLog } from "./logging.ts";
import { hostOf } from "./host.ts";
import { missingProtections } from "./missing_protections.ts";
import { ProcessFiles } from "./process_files.ts";
import { Reloader } from "./reload.ts";
import { FileFailed } from "../ports/files.ts";
import type { Log } from "../ports/log.ts";
import { NetworkFailed } from "../ports/network.ts";
import { StoreFailed } from "../ports/store.ts";
import { messageOf, StartFailed } from "../protocol/errors.ts";
import { Nuid } from "../protocol/nuid.ts";
import { type RunningServer, serve, STORES } from "../compose/mod.ts";
import { identityLines } from "../server/mod.ts";
import {
  environment,
  keepWithin,
  memoryLimit,
  nameProcess,
  onSignals,
  onUncaught,
  pemChecks,
  platformProtections,
  printError,
  promoteStartupObjects,
  raiseFileLimit,
  readText,
  returnIdleMemory,
  runtimeVersion,
  type ServerLog,
  stateMemoryLimit,
  systemRandom,
  timeOfDay,
  warningOfRuntime,
} from "../system/mod.ts";

/** The exit codes that the process may end with. */
export const ExitCode = { interrupted: 0, failed: 1, terminated: 143 } as const;

/** What a process is asked to run. */
export interface ProcessRequest {
  readonly options: Options;
  /** Configuration warnings to log. */
  readonly warnings: readonly string[];
  /** Reads the options again and compares them with those in use. */
  readonly reread: (inUse: Options) => ReloadResult;
}

/** Runs a server until a signal or a failure ends it, and returns the exit code. */
export async function runProcess({ options, warnings, reread }: ProcessRequest): Promise<number> {
  const log = await openServerLog(options).catch((error: unknown) => logUnavailable(error));
  if (log === undefined) return ExitCode.failed;
  onUncaught((error) => log.streaming.fatal(`This is a bug, please report it: ${error}`));
  for (const warning of warnings) log.streaming.warn(warning);
  const refusal = checkStart(options, STORES) ?? checkFiles(options, readText, pemChecks);
  if (refusal !== undefined) return await refuse(refusal, options, log);
  stateMemoryLimit(options.streaming.memoryLimit);
  warnOfFewFiles(raiseFileLimit(), log.streaming);
  warnOfRuntime(log.streaming);
  for (const line of missingProtections(options, platformProtections())) log.streaming.warn(line);
  const ended = Promise.withResolvers<number>();
  const files = new ProcessFiles(options, log.nats);
  const reloader = new Reloader(options, reread, { log, files });
  let running: RunningServer | undefined;
  /** Signals that arrive during the start take effect after it, once each. */
  const deferred = new Set<"SIGHUP" | "SIGUSR2">();
  const act = (signal: "SIGHUP" | "SIGUSR2", server: RunningServer): void => {
    if (signal === "SIGHUP") return void reloader.reload(server);
    log.nats.notice("Entering lame duck mode, stop accepting new clients");
    void server.lameDuck().then(() => ended.resolve(ExitCode.interrupted));
  };
  const stopSignals = onSignals(["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"], (signal) => {
    if (signal === "SIGINT") ended.resolve(ExitCode.interrupted);
    else if (signal === "SIGTERM") ended.resolve(ExitCode.terminated);
    else if (signal === "SIGUSR1") log.reopen();
    else if (signal !== "SIGHUP" && signal !== "SIGUSR2") return;
    else if (running === undefined) deferred.add(signal);
    else act(signal, running);
  });
  // Signals are addressed by this name, and would end the process before they are handled.
  nameProcess();
  files.starting();
  const host = hostOf({ options, log, files, onFatal: (_reason, code) => ended.resolve(code) });
  const reload = async () => {
    const refusal = running === undefined ? "the server is still starting" : await reloader.reload(running);
    if (refusal !== undefined) throw new Error(refusal);
  };
  serve(options, { ...host, reload, defaultStoreDir: natsServerDirectory(options) }).then(
    (server) => {
      running = server;
      if (options.streaming.cluster.forceMembers.length > 0) return ended.resolve(ExitCode.interrupted);
      files.started(server);
      promoteStartupObjects();
      for (const signal of deferred) act(signal, server);
    },
    (error: unknown) => ended.resolve(failedToStart(error, log)),
  );
  const stopReturning = [returnIdleMemory(options.streaming.cluster.clustered), keepWithin(memoryLimit())];
  const code = await ended.promise;
  if (code !== ExitCode.failed) log.streaming.notice("Shutting down.");
  const tellsOfNats = code !== ExitCode.failed && running !== undefined && options.streaming.natsServer === "";
  if (tellsOfNats) log.nats.notice("Initiating Shutdown...");
  await running?.stop().catch((error: unknown) => log.streaming.error(`Error on shutdown: ${messageOf(error)}`));
  if (tellsOfNats) log.nats.notice("Server Exiting..");
  files.stopped();
  stopSignals();
  for (const stop of stopReturning) stop();
  await log.close();
  return code;
}

/** Returns where a nats-server with these options would store streams by default; empty if that is of no interest. */
function natsServerDirectory({ nats }: Options): string {
  try {
    return nats.jetstream && nats.storeDir === "" ? defaultStoreDir(environment) : "";
  } catch (error) {
    // The process may lack the permission to read the environment.
    if (error instanceof ConfigError) return "";
    throw error;
  }
}

/** A thousand clients and the files of their channels can exhaust a lower limit. */
const FEW_FILES = 4_096;

/** `limit`: the open file limit; 0 if unknown. */
function warnOfRuntime(log: Log): void {
  const warning = warningOfRuntime();
  if (warning !== undefined) log.warn(warning);
}

function warnOfFewFiles(limit: number, log: Log): void {
  if (limit === 0 || limit >= FEW_FILES) return;
  log.warn(
    `Only ${limit} files and connections can be open at once, and every client takes one: raise the limit, with ` +
      '"ulimit -n 65536" in a shell or "LimitNOFILE=65536" in a systemd unit',
  );
}

/** The line already has its component's prefix. */
async function refuse({ line, hint }: StartRefusal, options: Options, log: ServerLog): Promise<number> {
  const { clusterId } = options.streaming;
  const serverId = new Nuid(systemRandom()).next();
  const identity = { clusterId, release: RELEASE, version: VERSION, serverId, runtime: runtimeVersion, build: BUILD };
  for (const line of identityLines(identity)) log.streaming.notice(line);
  for (const error of options.process.securityErrors ?? []) log.streaming.error(error);
  if (hint !== undefined) log.streaming.warn(hint);
  log.nats.fatal(line);
  await log.close();
  return ExitCode.failed;
}

/** Prints a failure to open the log to the terminal, with a timestamp in whole seconds. */
function logUnavailable(error: unknown): undefined {
  printError(`${timeOfDay(false).slice(0, SECONDS_LENGTH)} ${messageOf(error)}\n`);
}

/** The length of `2026/11/22 09:46:19`. */
const SECONDS_LENGTH = 19;

/** Logs why the server did not start. Rethrows an unexpected error. */
function failedToStart(error: unknown, log: ServerLog): number {
  if (error instanceof StartFailed) {
    if (error.isWholeLine) log.nats.fatal(error.message);
    else log.streaming.fatal(`Failed to start: ${error.message}`);
    return error.code;
  }
  if (error instanceof StoreFailed || error instanceof FileFailed || error instanceof NetworkFailed) {
    log.streaming.fatal(`Failed to start: ${error.message}`);
    return ExitCode.failed;
  }
  throw error;
}
