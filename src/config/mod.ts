/**
 * The configuration: turns a command line, its files and the environment into options, or into what to print instead.
 * It knows the configuration language and every option by its row.
 * It must not know files, sockets, clocks or any other part of the server: text comes in through {@link ConfigIo}.
 *
 * `with_files.ts` and `reload.ts` are imported directly, because a start without files does not need them.
 */
export { interpretCommandLine, needsFileReader, RELOAD_WITHOUT_FILE } from "./command_line.ts";
export { parseListenAddress } from "./addresses.ts";
export type { CommandLineIo, CommandLineResult, RunRequest } from "./command_line.ts";
export { accountOfBridge, hasBroker } from "./bridge_checks.ts";
export { checkFiles } from "./file_checks.ts";
export { hasMqttUsers, mqttAccountsOf } from "./login_checks.ts";
export { isNatsOnly } from "./nats_only.ts";
export { checkStart } from "./start_checks.ts";
export type { StartRefusal } from "./start_checks.ts";
export { defaultOptions } from "./defaults.ts";
export {
  defaultStoreDir,
  effectiveOptions,
  ENCRYPTION_KEY_VARIABLE,
  natsLimitsOf,
  withStoreOf,
} from "./effective_options.ts";
export { ConfigError, openErrorText } from "./language/mod.ts";
export type { SignalRequest } from "./signal_request.ts";
export { BUILD, RELEASE, VERSION } from "./version.ts";
export type { ReloadApplied, ReloadResult } from "./reload.ts";
export { syslogTarget } from "./syslog_target.ts";
export { type OptionRow, rowOfFlag, serverFlags, valuedFlags } from "./rows/mod.ts";
export { parentFolder, parseDuration } from "./language/mod.ts";
export type * from "./options.ts";
export type { StoreType } from "./store_type.ts";
export { helpOf } from "./usage.ts";
export type * from "./nats_options.ts";
export { cleanPath } from "./language/mod.ts";
