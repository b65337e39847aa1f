/**
 * What turns options into a running server. A new store, way to NATS or journal is a file in `plugins/` and a row in `parts.ts`.
 * Knows every part of a server by its plugin, and the server that they are put into.
 * Must not know the machine, nor what the process does beside its server: both come with {@link Host}.
 *
 * Two files are entered by themselves, as they load more than a start needs: `built_ins.ts` and `stopped_server.ts`.
 */
export { choiceOf, loadParts, STORES } from "./parts.ts";
export { listenFailure, readTextFile } from "./plugins/texts.ts";
export {
  type BusPlugin,
  type JournalContext,
  type JournalPlugin,
  type Nats,
  Registry,
  type StorePlugin,
  type System,
} from "./registry.ts";
export { connectAsUser, type UserLogin } from "./user_connection.ts";
export { type Host, type RunningServer, serve, VERSION } from "./serve.ts";
export { unreadNatsServerStore } from "./nats_server_store.ts";
