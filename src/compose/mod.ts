/**
 * Turns options into a running server. A new configuration, store, NATS transport or journal is a file in `plugins/` and a row in
 * `plugin_list.ts`. `wiring/` has the code that plugins share: it translates options and adapts drivers.
 * Knows each component through its plugin, and the server that they are assembled into.
 * Must not access the system or the process directly: both come with {@link Host}.
 *
 * `built_ins.ts`, `stopped_server.ts` and `nats_server_store.ts` are imported directly, because they load more than a
 * start needs.
 */
export { machineLimits } from "./channel_limits.ts";
export { choiceOf, loadConfigPlugin, loadPlugins, STORES } from "./plugin_list.ts";
export { listenFailure, readTextFile } from "./wiring/texts.ts";
export {
  type BusPlugin,
  type JournalContext,
  type JournalPlugin,
  type Nats,
  Registry,
  type StorePlugin,
  type System,
} from "./registry.ts";
export { connectAsUser, type UserConnection, type UserLogin } from "./user_connection.ts";
export { type Host, type RunningServer, serve, VERSION } from "./serve.ts";
export { ineffectiveNats } from "./wiring/nats/unsupported_nats.ts";
export { certificateWarnings } from "./wiring/nats/certificate_warnings.ts";
export { loginWarnings } from "./wiring/nats/login_warnings.ts";

/** Only `-check` loads it. */
export function loadDeclarationTrial(): Promise<typeof import("./declaration_trial.ts")> {
  return import("./declaration_trial.ts");
}
