/** Reads a stopped server's state with its own options and recovery code, without any network. */
import type { Options } from "../config/mod.ts";
import { choiceOf, loadPlugins } from "./plugin_list.ts";
import { noNats } from "./plugins/no_nats.ts";
import { stoppedJournals, type StoppedServer } from "./plugins/stopped_journals.ts";
import type { Registry, System } from "./registry.ts";
import type { Host, RunningServer } from "./running_server.ts";

export type { StoppedServer };

/** The function that starts a server. */
export type Serve = (options: Options, host: Host) => Promise<RunningServer>;

/**
 * Starts the server until it has recovered, calls `use` while everything is open, and stops it. `plugins` provides the
 * store and encryption; the built-in ones by default. Returns `undefined` if recovery did not finish; the log says
 * why. Rejects as `serve` does.
 */
export async function readStoppedServer(
  options: Options,
  system: System,
  serve: Serve,
  { use = () => {}, plugins }: { readonly use?: (server: StoppedServer) => void; readonly plugins?: Registry } = {},
): Promise<StoppedServer | undefined> {
  let found: StoppedServer | undefined;
  const journals = stoppedJournals((server) => {
    found = server;
    use(server);
  });
  const choice = choiceOf(options);
  const registry = (plugins?.copy() ?? await loadPlugins({ ...choice, bus: "none", journal: "" }))
    .add("bus", choice.bus, noNats)
    .add("journal", "solo", journals.solo)
    .add("journal", "raft", journals.raft);
  const server = await serve(options, {
    system,
    registry,
    runtime: "",
    openFiles: () => ({ open: 0, max: 0 }),
    monitor: () => Promise.resolve(undefined),
    onFatal() {},
  });
  await server.stop();
  return found;
}
