/** `export-go`: converts a stopped node's state into a directory that the Go server can start on. */
import { type Options, parentFolder } from "../config/mod.ts";
import { parseCommandLine } from "../config/with_files.ts";
import { writeGoNode } from "../interop/go_cluster/mod.ts";
import { type ChannelLimits, limitsOf, type ResolvedLimits } from "../protocol/limits.ts";
import type { StoppedNode } from "../raft/mod.ts";
import { FileFailed, type Files } from "../ports/files.ts";
import { StoreFailed } from "../ports/store.ts";
import { choiceOf, loadPlugins, machineLimits, type System } from "../compose/mod.ts";
import { inspectServer } from "../store/mod.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { InheritedChannel, InheritedState } from "../ports/predecessor.ts";
import { type Command, CommandFailed } from "./command.ts";
import { OverlayFiles } from "./overlay_files.ts";
import { readServer } from "./read_server.ts";
import { optionIn } from "./typed_options.ts";

const DISCARD = "discard-streams";
const STREAMS_NOT_EXPORTED = "the definitions of JetStream streams, consumers and buckets are not exported. Their " +
  "messages become plain channels under the channel limits, also if this server takes over again. Only the " +
  "directory named above still has the definitions";
const STREAMS_AS_CHANNELS =
  "the Go server treats JetStream streams and buckets as plain channels under the channel limits";

export const exportGo: Command = {
  name: "export-go",
  usage: `[--${DISCARD}] <the server's own options>`,
  summary: "Convert a stopped server's data so that the Go server starts on it with the same command line",
  details: [
    "Stop all nodes, run this on each with the node's usual options, then start the Go servers. The previous Raft log is",
    "moved aside and its path is printed. A standalone server needs no conversion; its store is only checked.",
    `--${DISCARD}: go on although the channel limits can delete messages of JetStream streams.`,
  ],
  async run(args, io) {
    const isDiscard = (argument: string) => optionIn(argument)?.name === DISCARD && !argument.includes("=");
    const discards = args.some(isDiscard);
    const parsed = parseCommandLine(args.filter((each) => !isDiscard(each)), { read: io.read, env: io.environment });
    if (parsed.kind === "signal") throw new CommandFailed("-sl is not a start-up option");
    if (parsed.kind === "exit") throw new CommandFailed((parsed.stderr || parsed.stdout).trim());
    const { options } = parsed;
    const store = options.streaming.store.toUpperCase();
    if (store !== "FILE" && store !== "SQL") {
      throw new CommandFailed(
        "only FILE and SQL stores can be exported: give the server's -store and its location",
        true,
      );
    }
    if (options.streaming.cluster.clustered) io.print(await exportNode(options, io.systemWith(io.files), discards));
    else if (store === "SQL") io.print(await checkDatabase(options, io.systemWith(io.files)));
    else io.print(await checkAlone(options, io.systemWith(new OverlayFiles(io.files)), discards));
    return 0;
  },
};

/** Both servers use the same store format, so a standalone store is only checked. */
async function checkAlone(options: Options, system: System, discards: boolean): Promise<string> {
  refuseNode(system.files, options.streaming.dir);
  const { state, warnings } = await readServer(options, system);
  const refusal = discards ? undefined : refusalOfStreams(state, options);
  if (refusal !== undefined) throw refusal;
  const lost = lostMessages(system.files, options.streaming.dir, state.channels.map(({ name }) => name));
  return text([
    `nothing has to be written: the Go server starts on ${options.streaming.dir} as it is ` +
    `(${state.channels.length} channels, ${state.clients.length} clients were read)`,
    ...[...warnings, ...lost, ...hasStreams(state) ? [STREAMS_AS_CHANNELS] : []].map((each) => `note: ${each}`),
  ]);
}

async function checkDatabase(options: Options, system: System): Promise<string> {
  try {
    const node = await (await loadPlugins(choiceOf(options))).get("store", "SQL").nodeOf!(options, system);
    if (node !== undefined) throw nodeWithoutCluster("this database", node.nodeId);
  } catch (error) {
    throw error instanceof StartFailed || error instanceof StoreFailed ? new CommandFailed(error.message) : error;
  }
  return text([
    "nothing has to be written: the Go server goes on with the database as it is",
    ...options.nats.jetstream ? [`note: ${STREAMS_AS_CHANNELS}`] : [],
  ]);
}

/** Without -clustered the export would omit the node's clients and subscriptions. */
function refuseNode(files: Files, directory: string): void {
  if (!files.exists(`${directory}/server.dat`)) throw new CommandFailed(`${directory} is no server's store`);
  const { nodeId = "" } = inspectServer({ files, directory, onCorruption: () => {} }) ?? {};
  if (nodeId === "") return;
  throw nodeWithoutCluster(directory, nodeId);
}

function nodeWithoutCluster(place: string, nodeId: string): CommandFailed {
  return new CommandFailed(
    `${place} is the store of node ${nodeId} of a cluster: give all options that the node is started with, -clustered too`,
    true,
  );
}

async function exportNode(options: Options, system: System, discards: boolean): Promise<string> {
  const { clusterId, store, cluster } = options.streaming;
  const dir = store === "FILE" ? options.streaming.dir : "";
  const { files, clock } = system;
  const now = Number(clock.wall() / 1_000_000n);
  let written: { readonly node: StoppedNode; readonly target: string } | undefined;
  let refusal: CommandFailed | undefined;
  const unfinished = cluster.logPath === "" ? undefined : finishExport(files, `${cluster.logPath}/${clusterId}`);
  if (unfinished !== undefined) return unfinished;
  const { warnings, state, node } = await readServer(options, system, ({ node }) => {
    if (node === undefined || node.isGo) return;
    refusal = discards ? undefined : refusalOfStreams(node.state, options);
    if (refusal !== undefined) return;
    const logPath = cluster.logPath === "" ? `${clusterId}/${node.nodeId}` : cluster.logPath;
    written = { node, target: `${logPath}/${clusterId}` };
    writeGoNode(files, fresh(written.target), { clusterId, ...node }, now);
  });
  if (refusal !== undefined) throw refusal;
  if (written === undefined) return text([`nothing has to be written: ${node!.directory} is a Go server's still`]);
  // After each step one server's directory is complete. The next run finishes an interrupted export.
  const { target, node: { directory, learners } } = written;
  const aside = `${target}.before-go-${now}`;
  moveTree(files, directory, aside);
  files.rename(fresh(target), target);
  files.syncDirectory(parentFolder(target));
  removeEmpty(files, dir, parentFolder(directory));
  const notes = [
    ...warnings,
    ...(hasStreams(state) ? [STREAMS_NOT_EXPORTED] : []),
    ...lostMessages(files, dir, state.channels.map(({ name }) => name)),
    ...learners.map((id) => `node ${id} had no vote yet; the Go server knows no such members, and gives it one`),
  ];
  return text([
    `${target} is a Go server's now: node ${written.node.nodeId} of ${written.node.members.join(", ")}, ` +
    `${state.channels.length} channels, ${state.clients.length} clients`,
    `what this server had is in ${aside}`,
    ...notes.map((each) => `note: ${each}`),
    "start the Go servers with their old command lines once this is done on all nodes",
  ]);
}

function hasStreams({ channels }: InheritedState): boolean {
  return channels.some(({ stream }) => stream !== undefined);
}

function refusalOfStreams({ channels }: InheritedState, options: Options): CommandFailed | undefined {
  const streams = streamsAtRisk(channels, machineLimits(options));
  return streams.length === 0 ? undefined : new CommandFailed([
    "the Go server treats streams as plain channels, and these channel limits can delete their messages:",
    ...streams.map((line) => `  ${line}`),
    `Nothing was exported. Back the streams up, then lift these limits, delete the streams, or add --${DISCARD}`,
  ].join("\n"));
}

/** Finishes an export that was interrupted between its last two steps. */
function finishExport(files: Files, target: string): string | undefined {
  if (files.exists(target) || !files.exists(`${fresh(target)}/raft.log`)) return undefined;
  files.rename(fresh(target), target);
  files.syncDirectory(parentFolder(target));
  return text([`${target} is a Go server's now: an export that was interrupted is finished`]);
}

function fresh(target: string): string {
  return `${target}.go-new`;
}

/** Falls back to copying across file systems. At any moment one of the two places has the complete tree. */
function moveTree(files: Files, from: string, to: string): void {
  try {
    files.rename(from, to);
  } catch (error) {
    if (!(error instanceof FileFailed) || error.code !== "other") throw error;
    copyTree(files, from, to);
    files.removeTree(from);
  }
  files.syncDirectory(parentFolder(to));
  files.syncDirectory(parentFolder(from));
}

const COPY_BYTES = 1024 * 1024;

function copyTree(files: Files, from: string, to: string): void {
  files.makeDirectory(to);
  for (const { name, isDirectory } of files.list(from)) {
    if (isDirectory) copyTree(files, `${from}/${name}`, `${to}/${name}`);
    else copyFile(files, `${from}/${name}`, `${to}/${name}`);
  }
  files.syncDirectory(to);
}

function copyFile(files: Files, from: string, to: string): void {
  const source = files.open(from, { mode: "read" });
  const target = files.open(to, { mode: "empty" });
  const piece = new Uint8Array(COPY_BYTES);
  try {
    for (let at = 0, count = 0; (count = source.readAt(piece, at)) > 0; at += count) {
      target.writeAt(piece.subarray(0, count), at);
    }
    target.syncNow();
  } finally {
    source.close();
    target.close();
  }
}

/** The Go server treats every directory in its store as a channel. */
function removeEmpty(files: Files, store: string, directory: string): void {
  if (store !== "" && directory.startsWith(`${store}/`) && files.list(directory).length === 0) {
    files.removeTree(directory);
  }
}

/** Lists channels with lost messages, because the Go file store cannot have gaps. `store` is absent for a database. */
function lostMessages(files: Files, store: string, channels: readonly string[]): string[] {
  if (store === "") return [];
  return channels.filter((name) => files.exists(`${store}/${name}/.gap`))
    .map((name) => `channel ${name}: some messages are lost, and the Go server may not start on the gap`);
}

function text(lines: readonly string[]): string {
  return `${lines.join("\n")}\n`;
}

/**
 * The Go server treats a stream as a plain channel. Returns one line for each stream whose messages a channel limit
 * would delete although the stream keeps them.
 */
function streamsAtRisk(channels: readonly InheritedChannel[], limits: ResolvedLimits): string[] {
  return channels.flatMap(({ name, stream }) => {
    const limit = stream && stream.messages > 0 ? tighterLimit(stream, limitsOf(name, limits)) : undefined;
    return limit === undefined ? [] : [`stream ${JSON.stringify(stream!.config.name)} (channel ${name}): ${limit}`];
  });
}

/** An indexed stream stops growing, because STAN clients do not publish to it. A channel-backed one may go on. */
function tighterLimit(
  { config, indexed, messages, bytes }: NonNullable<InheritedChannel["stream"]>,
  { maxMessages, maxBytes, maxAge, maxInactivity }: ChannelLimits,
): string | undefined {
  const reach = (held: number, own: number) => indexed ? held : own > 0 ? Math.max(held, own) : Infinity;
  if (maxMessages > 0 && reach(messages, config.max_msgs) > maxMessages) return "max_msgs";
  if (maxBytes > 0 && reach(bytes, config.max_bytes) > maxBytes) return "max_bytes";
  const keepsLonger = config.max_age === 0 || config.allow_msg_ttl === true || BigInt(config.max_age) > maxAge;
  if (maxAge > 0n && keepsLonger) return "max_age";
  return maxInactivity > 0n ? "max_inactivity" : undefined;
}
