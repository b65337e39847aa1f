/**
 * Converts a cluster node's store for a standalone start, as in an emergency. The newest messages, and all clients,
 * subscriptions, streams and consumers, are only in the Raft log, so they are applied to the store first.
 */
import type { Options } from "../config/mod.ts";
import { silentLog } from "../ports/log.ts";
import { StoreFailed } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { choiceOf } from "./plugin_list.ts";
import type { Registry, System } from "./registry.ts";
import { readStoppedServer, type Serve, type StoppedServer } from "./stopped_server.ts";

/**
 * `node` is the store's server record, `plugins` opens the store, and `serve` starts a server. The next start repeats an
 * interrupted conversion. Throws StartFailed if the log is unreadable, because acknowledged messages could be lost.
 */
export async function leaveCluster(
  options: Options,
  system: System,
  node: ServerInfo,
  plugins: Registry,
  serve: Serve,
): Promise<void> {
  const { log } = system;
  const plugin = plugins.get("store", options.streaming.store);
  let found: StoppedServer;
  try {
    found = await readNode(options, system, node, plugins, serve);
  } catch (error) {
    if (!(error instanceof StartFailed || error instanceof StoreFailed)) throw error;
    // The Go server writes to the store before it acknowledges.
    if (node.clusterIdentity === "") {
      return log.warn(`The log of this store's cluster cannot be read: ${error.message}`);
    }
    const remedy = plugin.disownment?.(options) ?? "make it forget that node";
    const reason = error.message.replace(/\.$/, "");
    throw new StartFailed(
      `this is the store of node ${node.nodeId} of a cluster, whose log may hold messages that the store does not: ${reason}. ` +
        `If that log is lost for good, ${remedy} to run standalone with what the store holds`,
      1,
      { cause: error },
    );
  }
  await keepRecords(found, options, system, plugins);
  const { channels, clients } = found.state;
  if (channels.some(({ stream }) => stream !== undefined)) {
    log.warn(
      "Once a stream is created here, or an indexed stream stores a message, this store cannot return to a cluster " +
        "except through a backup; -cluster_force_members serves a single node that others can join",
    );
  }
  log.notice(
    `This store was left by node ${node.nodeId} of a cluster: it has all that the node's log holds now, ` +
      `${channels.length} channels and ${clients.length} clients`,
  );
}

/** Starts the node without a network, which applies its whole log to the store, and stops it. */
async function readNode(
  options: Options,
  { log, ...system }: System,
  { nodeId }: ServerInfo,
  plugins: Registry,
  serve: Serve,
): Promise<StoppedServer> {
  const node = withStreaming(options, {
    cluster: { ...options.streaming.cluster, clustered: true, nodeId, peers: [], bootstrap: false, forceMembers: [] },
  });
  const problemLog = {
    ...silentLog,
    warn: log.warn.bind(log),
    error: log.error.bind(log),
    fatal: log.fatal.bind(log),
  };
  const found = await readStoppedServer(node, { ...system, log: problemLog, natsLog: silentLog }, serve, { plugins });
  if (found === undefined) throw new StartFailed("its log could not be read to the end");
  return found;
}

/** Writes clients, subscriptions, streams and consumers to the store, where a standalone server keeps them. */
async function keepRecords(
  { state }: StoppedServer,
  options: Options,
  system: System,
  plugins: Registry,
): Promise<void> {
  // A store evicts by its limits when it opens, and does not know yet which of its channels are streams.
  const none = { maxMessages: 0, maxBytes: 0, maxAge: 0n, channels: [] };
  const unlimited = withStreaming(options, { limits: { ...options.streaming.limits, ...none } });
  const { store: kind, encryption } = choiceOf(options);
  const plain = await plugins.get("store", kind).open(unlimited, system);
  const store = encryption === undefined ? plain : plugins.get("encryption", encryption).wrap(plain, unlimited, system);
  try {
    const { info, clients, channels } = (await store.recover())!;
    for (const { name, subscriptions, stream, timeMarks = [] } of state.channels) {
      const channel = channels.get(name);
      if (channel === undefined) continue;
      const { subscriptions: records } = channel.store;
      for (const before of channel.subscriptions) records.delete(before.state.id);
      for (const { state: subscription, pending } of subscriptions) {
        records.create(subscription);
        for (const sequence of pending) records.addPending(subscription.id, sequence);
      }
      await records.flush();
      const { notes } = channel.store;
      const wanted = new Map([...stream?.records() ?? [], ...timeMarks]);
      if (notes === undefined && stream !== undefined) throw new StartFailed(`the ${kind} store cannot hold streams`);
      // An earlier standalone run may have left records, which the cluster has not kept up to date.
      for (const key of [...channel.notes?.keys() ?? []]) if (!wanted.has(key)) notes?.delete(key);
      for (const [key, text] of wanted) notes?.set(key, text);
      await notes?.flush();
      channel.store.messages.summary?.remove();
    }
    for (const { id } of clients) await store.deleteClient(id);
    for (const client of state.clients) await store.addClient(client);
    await store.settle?.();
    await store.init({ ...info!, mode: "alone", time: state.time ?? "" });
  } finally {
    await store.close();
  }
}

/** Copies the options, because opening a store erases the key. Torn files have already been truncated at this point. */
function withStreaming({ streaming, ...rest }: Options, changes: Partial<Options["streaming"]>): Options {
  return {
    ...rest,
    streaming: { ...streaming, file: { ...streaming.file, truncateUnexpectedEof: false }, ...changes },
  };
}
