/**
 * A NATS server with durable streams, as a library. It serves JetStream, NATS Streaming (STAN) and MQTT 5.
 * `startServer({ store: "file", dir: "data" })` starts one with the flags of the command line. `serve(options, host)` is
 * the level below, for programs with their own log, clock and files. The command line is `cli.ts`.
 */
export * from "./src/library/mod.ts";
export {
  type BusPlugin,
  type Host,
  type JournalContext,
  type JournalPlugin,
  type Nats,
  Registry,
  type RunningServer,
  serve,
  type StorePlugin,
  type System,
  VERSION,
} from "./src/compose/mod.ts";
export { builtIns } from "./src/compose/built_ins.ts";
export type { Options } from "./src/config/mod.ts";
export type { Log } from "./src/ports/log.ts";
export type { Store } from "./src/ports/store.ts";
export { StartFailed } from "./src/protocol/errors.ts";
export { StoreFailed } from "./src/ports/store.ts";
export { NetworkFailed } from "./src/ports/network.ts";
