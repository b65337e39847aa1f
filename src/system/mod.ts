/**
 * The production implementations of the ports: clock, randomness, files, sockets, log, web server and signals.
 * Knows Deno, `node:fs`, `node:tls` and the ports. No other folder uses the runtime's APIs.
 * Must not know what the server does with them.
 *
 * `network/http.ts` and `log/syslog.ts` are imported directly, because few servers need them.
 */
export { pemChecks, refusalForHttps, refusalOfKeyPair } from "./tls/certificates.ts";
export { systemClock } from "./clock.ts";
export { systemRandom } from "./random.ts";
export { systemPasswordHasher } from "./bcrypt_thread.ts";
export { systemCommands } from "./commands.ts";
export { systemFiles } from "./files/files.ts";
export { isAnyHost } from "./network/any_address.ts";
export { machineAddresses, systemNetwork } from "./network/network.ts";
export { type LogSettings, type LogSink, ServerLog, terminalSink, timeOfDay } from "./log/log.ts";
export { fileSink } from "./log/log_file.ts";
export { interrupted, onSignals } from "./signals.ts";
export { memoryLimit, stateMemoryLimit } from "./memory/memory_limit.ts";
export { keepWithin, reclaimMemory } from "./memory/memory_pressure.ts";
export * from "./process.ts";
export { sourceCommit } from "./source_commit.ts";
export { applyRuntimeEnvironment } from "./runtime_environment.ts";
export { raiseFileLimit } from "./files/file_limit.ts";
export { startOwnProgram } from "./own_program.ts";
export { endWithWrapper } from "./wrapper_process.ts";
export { platformProtections, type Protections } from "./protections.ts";
export { promoteStartupObjects, returnIdleMemory } from "./memory/idle_memory.ts";
export { isCurrentRuntime, needsCurrentRuntime, warningOfRuntime } from "./runtime_version.ts";
export { emptyRuntimeAuthorities } from "./tls/authorities.ts";
