/**
 * A cluster's node that is started without its cluster, as operators do in an emergency: what its cluster's log holds and its
 * store does not, the newest messages, clients and subscriptions, is brought into the store first.
 */
import type { Options } from "../config/mod.ts";
import { silentLog } from "../ports/log.ts";
import { StoreFailed } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { ServerInfo } from "../protocol/stored_records.ts";
import type { Registry, StorePlugin, System } from "./registry.ts";
import { readStoppedServer, type Serve, type StoppedServer } from "./stopped_server.ts";

/**
 * `node`: of whom the options name the store; `parts`: what that is opened with. What is interrupted the next start does again. `serve` starts a server. Throws
 * StartFailed when the log cannot be had: without it, acknowledged messages might be lost.
 */
export async function leaveCluster(
  options: Options,
  system: System,
  node: ServerInfo,
  parts: Registry,
  serve: Serve,
): Promise<void> {
  const { log } = system;
  const plugin = parts.get("store", options.streaming.store);
  let found: StoppedServer;
  try {
    found = await readNode(options, system, node, parts, serve);
  } catch (error) {
    if (!(error instanceof StartFailed || error instanceof StoreFailed)) throw error;
    // The reference writes to the store before it acknowledges.
    if (node.clusterIdentity === "") {
      return log.warn(`The log of this store's cluster cannot be read: ${error.message}`);
    }
    const remedy = plugin.disownment?.(options) ?? "make it forget that node";
    const reason = error.message.replace(/\.$/, "");
    throw new StartFailed(
      `this is the store of node ${node.nodeId} of a cluster, whose log may hold messages that the store does not: ${reason}. ` +
        `If that log is lost for good, ${remedy} to go on alone with what the store holds`,
      1,
      { cause: error },
    );
  }
  await keepRecords(found, options, system, plugin);
  const { channels, clients } = found.state;
  log.notice(
    `This store was left by node ${node.nodeId} of a cluster: it has all that the node's log holds now, ` +
      `${channels.length} channels and ${clients.length} clients`,
  );
}

/** Starts the node without any network, which brings its store to the end of its log, and ends it. */
async function readNode(
  options: Options,
  { log, ...system }: System,
  { nodeId }: ServerInfo,
  parts: Registry,
  serve: Serve,
): Promise<StoppedServer> {
  const node = withStreaming(options, {
    cluster: { ...options.streaming.cluster, clustered: true, nodeId, peers: [], bootstrap: false, forceMembers: [] },
  });
  const troubles = {
    ...silentLog,
    warn: log.warn.bind(log),
    error: log.error.bind(log),
    fatal: log.fatal.bind(log),
  };
  const found = await readStoppedServer(node, { ...system, log: troubles, natsLog: silentLog }, serve, { parts });
  if (found === undefined) throw new StartFailed("its log could not be read to the end");
  return found;
}

/** Clients and subscriptions of a node are in its log; those of a server alone are in its store. */
async function keepRecords(
  { state }: StoppedServer,
  options: Options,
  system: System,
  plugin: StorePlugin,
): Promise<void> {
  const store = await plugin.open(withStreaming(options, {}), system);
  try {
    const { info, clients, channels } = (await store.recover())!;
    for (const { name, subscriptions } of state.channels) {
      const channel = channels.get(name);
      if (channel === undefined) continue;
      const { subscriptions: records } = channel.store;
      for (const before of channel.subscriptions) records.delete(before.state.id);
      for (const { state: subscription, pending } of subscriptions) {
        records.create(subscription);
        for (const sequence of pending) records.addPending(subscription.id, sequence);
      }
      await records.flush();
    }
    for (const { id } of clients) await store.deleteClient(id);
    for (const client of state.clients) await store.addClient(client);
    await store.settle?.();
    await store.init({ ...info!, mode: "alone" });
  } finally {
    await store.close();
  }
}

/** Options of their own, as opening a store uses some up. Files that end too early were cut by then, if they were to be. */
function withStreaming({ streaming, ...rest }: Options, changes: Partial<Options["streaming"]>): Options {
  return {
    ...rest,
    streaming: { ...streaming, file: { ...streaming.file, truncateUnexpectedEof: false }, ...changes },
  };
}
