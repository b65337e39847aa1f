/** `inspect`: reports what a stopped server's directory holds and whether this server can start on it. Read-only. */
import { describeStreams, isNatsServerStore, natsServerRoot } from "../compose/nats_server_store.ts";
import { ENCRYPTION_KEY_VARIABLE, rowOfFlag } from "../config/mod.ts";
import { parseCommandLine } from "../config/with_files.ts";
import type { Files } from "../ports/files.ts";
import type { InheritedChannel } from "../ports/predecessor.ts";
import { shellWord } from "../protocol/shell_word.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { hasWriteAheadLog, inspectServer, listChannels } from "../store/mod.ts";
import { type Command, CommandFailed, type CommandIo } from "./command.ts";
import { examineImport, importLines, type ImportReport } from "./inspect_import.ts";
import { shown } from "./operator/table.ts";
import { OverlayFiles } from "./overlay_files.ts";
import { type ReadServer, readServer } from "./read_server.ts";

export const inspect: Command = {
  name: "inspect",
  usage: "[--json] [--log <cluster log path>] [--store_dir <directory>] <store directory>",
  summary: "Show what a stopped server's directories contain and whether this server can start on them; read-only",
  details: [
    "Reads the directories of this server, of the Go server and of nats-server, standalone or clustered. The exit code is",
    "0 if a server can start on them, and 1 otherwise.",
    "  --log <path>        The node's -cluster_log_path. Omit it if the node had none and this command runs in",
    "                      the node's working directory",
    "  --store_dir <path>  JetStream's directory, if the server has one beside its STAN store",
    "  --js_import <mode>, --js_import_skip <streams>",
    "                      As for the server, to see what a start with them would import",
    "  --json              Print the full report as JSON",
    `An encrypted store needs the variable ${ENCRYPTION_KEY_VARIABLE}.`,
  ],
  options: { json: "flag", log: "value", store_dir: "value", js_import: "value", js_import_skip: "value" },
  async run(args, io) {
    const { files } = io;
    const { directory, log, json, storeDir = storeDirOf(files, directory), mode, skip } = parse(args);
    if (!files.exists(storeDir)) throw new CommandFailed(`${storeDir} does not exist`);
    const isStoreDir = parentOf(directory, "jetstream") === storeDir && !files.exists(`${directory}/server.dat`);
    const store = storeBelow(files, isStoreDir ? storeDir : directory);
    const isNew = store === storeDir && !hasStore(files, store) && isNatsServerStore(files, natsServerRoot(storeDir));
    const place = isNew ? undefined : findServer(files, store, log);
    const own = place && await examine(place, io);
    const channels = own?.channels.map(({ name }) => name) ?? [];
    const imported = await examineImport({ storeDir, mode, skip, info: place?.info, channels }, io);
    const report = withImport(own ?? newStore(storeDir), imported, files);
    io.print(json ? `${JSON.stringify(report, undefined, 2)}\n` : textOf(report, isNew));
    return report.starts ? 0 : 1;
  },
};

interface InspectArguments {
  readonly directory: string;
  readonly log: string | undefined;
  readonly json: boolean;
  readonly storeDir: string | undefined;
  readonly mode: string;
  readonly skip: readonly string[];
}

function parse(args: readonly string[]): InspectArguments {
  const rest = [...args];
  const json = rest.includes("--json");
  if (json) rest.splice(rest.indexOf("--json"), 1);
  const take = (name: string, what: string): string | undefined => {
    const at = rest.findIndex((each) => each === `--${name}` || each === `-${name}`);
    const value = at < 0 ? undefined : rest.splice(at, 2)[1];
    if (at >= 0 && value === undefined) throw new CommandFailed(`--${name} needs ${what}`, true);
    return value;
  };
  const log = take("log", "a path");
  const storeDir = take("store_dir", "a path");
  const mode = take("js_import", "a mode") ?? "auto";
  const skip = take("js_import_skip", "names")?.split(",").map((name) => name.trim()) ?? [];
  const [directory = storeDir, ...more] = rest;
  if (directory === undefined) {
    throw new CommandFailed("which directory? Give the one that the server has as -dir", true);
  }
  const odd = [directory, ...more].find((each) => each.startsWith("-")) ?? more[0];
  if (odd !== undefined) throw new CommandFailed(`${JSON.stringify(odd)} is not an option of this command`, true);
  const invalid = rowOfFlag("js_import")?.check?.(mode as never);
  if (invalid !== undefined) throw new CommandFailed(invalid, true);
  const trimmed = (path: string) => path.replace(/(.)\/+$/, "$1");
  return { directory: trimmed(directory), log, json, storeDir: storeDir && trimmed(storeDir), mode, skip };
}

interface Place {
  readonly directory: string;
  readonly clusterId: string;
  /** Empty for a standalone server. */
  readonly nodeId: string;
  readonly logPath: string | undefined;
  readonly info: ServerInfo;
}

/** A JetStream `store_dir` has the store in its subdirectory `streaming`. */
function storeBelow(files: Files, directory: string): string {
  const below = `${directory}/streaming`;
  return !hasStore(files, directory) && hasStore(files, below) ? below : directory;
}

/** A start that has failed early leaves a `server.dat` without a record. */
function hasStore(files: Files, directory: string): boolean {
  if (!files.exists(`${directory}/server.dat`)) return false;
  let isCorrupt = false;
  return inspectServer({ files, directory, onCorruption: () => void (isCorrupt = true) }) !== undefined || isCorrupt;
}

/** The directory may be a `store_dir`, or its subdirectory `streaming` or `jetstream`. */
function storeDirOf(files: Files, directory: string): string {
  const parent = parentOf(directory, "streaming") ?? parentOf(directory, "jetstream");
  const isOwn = parent === undefined || isNatsServerStore(files, natsServerRoot(directory));
  return isOwn || !files.exists(directory) ? directory : parent;
}

function parentOf(directory: string, name: string): string | undefined {
  if (directory === name) return ".";
  return directory.endsWith(`/${name}`) ? directory.slice(0, -name.length - 1) || "/" : undefined;
}

function findServer(files: Files, directory: string, logPath: string | undefined): Place {
  if (!files.exists(directory)) throw new CommandFailed(`${directory} does not exist`);
  const problems: string[] = [];
  const onCorruption = ({ file, offset, problem }: { file: string; offset: number; problem: string }) =>
    void problems.push(`${file}, offset ${offset}: ${problem}`);
  const inspection = { files, directory, onCorruption };
  const info = files.exists(`${directory}/server.dat`) ? inspectServer(inspection) : undefined;
  if (info !== undefined) {
    // The Raft log does not cover messages that were stored while the node ran standalone.
    const nodeId = info.mode === "apart" ? "" : info.nodeId;
    return { directory, clusterId: info.clusterId, nodeId, logPath, info };
  }
  if (problems.length > 0) throw new CommandFailed(`${directory} cannot be read: ${problems.join("; ")}`);
  const folders = listChannels(inspection).length;
  throw new CommandFailed(
    `${directory} is no server's store: server.dat is missing${
      folders > 0 ? `, though there are ${folders} folders` : ""
    }`,
  );
}

/** The output of `--json`. */
interface Report {
  readonly directory: string;
  readonly cluster_id: string;
  readonly written_by: "the Go server" | "this server" | "either server" | "nats-server";
  readonly starts: boolean;
  /** Why a start would fail, or what it would do. */
  readonly start: string;
  readonly node?: {
    readonly id: string;
    readonly raft_directory: string;
    readonly members: readonly string[];
    readonly term: number;
    readonly last_index: number;
    readonly last_term: number;
  };
  readonly clients: readonly string[];
  readonly channels: readonly ReturnType<typeof channelReport>[];
  readonly damage: readonly string[];
  /** Present if a nats-server's streams lie beside the store and have not been imported. */
  readonly nats_server_store?: string;
  readonly nats_server_import?: ImportReport;
}

function newStore(directory: string): Report {
  const start = `with -js -store_dir ${shellWord(directory)}`;
  const empty = { clients: [], channels: [], damage: [] };
  return { directory, cluster_id: "", written_by: "nats-server", starts: true, start, ...empty };
}

function withImport(report: Report, imported: ImportReport | undefined, files: Files): Report {
  if (imported === undefined) return report;
  const { imports, problems, directory } = imported;
  const found = imported.is_imported ? undefined : describeStreams(files, directory);
  const stops = report.starts && imports && problems.length > 0;
  return {
    ...report,
    ...(stops ? { starts: false, start: "unless the import's problems are solved, or with -js_import off" } : {}),
    ...(found === undefined ? {} : { nats_server_store: found }),
    nats_server_import: imported,
  };
}

async function examine(place: Place, io: CommandIo): Promise<Report> {
  const { directory, clusterId, nodeId } = place;
  const common = { directory, cluster_id: clusterId };
  const parsed = parseCommandLine(argumentsFor(place, io), { read: io.read, env: io.environment });
  if (parsed.kind !== "run") throw new Error("the command line that was made up cannot be read");
  try {
    const found = await readServer(parsed.options, io.systemWith(new OverlayFiles(io.files)));
    return { ...common, ...reportOf(found, hasWriteAheadLog(io.files, directory)) };
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error;
    const start = `${nodeId === "" ? "" : `node ${nodeId}: `}${error.message}`;
    return { ...common, written_by: "either server", starts: false, start, clients: [], channels: [], damage: [start] };
  }
}

function argumentsFor({ directory, clusterId, nodeId, logPath }: Place, io: CommandIo): string[] {
  const encryption = io.environment(ENCRYPTION_KEY_VARIABLE) === undefined ? [] : ["-encrypt"];
  const cluster = nodeId === "" ? [] : ["-clustered", ...(logPath === undefined ? [] : ["-cluster_log_path", logPath])];
  return ["-store", "file", "-dir", directory, "-cid", clusterId, ...encryption, ...cluster];
}

function reportOf({ state, node, warnings }: ReadServer, hasLog: boolean): Omit<Report, "directory" | "cluster_id"> {
  const common = {
    starts: true,
    clients: state.clients.map(({ id }) => id).sort(),
    channels: state.channels.map(channelReport).sort((a, b) => a.name < b.name ? -1 : 1),
    damage: warnings,
  };
  if (node === undefined) {
    const start = hasLog
      ? "this server starts on it and replays its write-ahead log; after a power loss, the Go server must not start before that"
      : "either server starts on it as it is";
    return { ...common, written_by: "either server", start };
  }
  const { nodeId: id, directory, members, term, last } = node;
  const told = { id, raft_directory: directory, members, term, last_index: last.index, last_term: last.term };
  const start = node.isGo
    ? `this server takes it over with the same command line, once a majority of ${members.join(", ")} is there`
    : 'this server goes on with it; "export-go" writes it for the Go server';
  return { ...common, written_by: node.isGo ? "the Go server" : "this server", start, node: told };
}

function channelReport({ name, first, last, subscriptions }: InheritedChannel) {
  return {
    name,
    first,
    last,
    subscriptions: subscriptions.map(({ state, pending }) => ({
      client_id: state.clientId,
      ...(state.durableName === "" ? {} : { durable_name: state.durableName }),
      ...(state.queueGroup === "" ? {} : { queue_group: state.queueGroup }),
      offline: state.isClosed || state.clientId === "",
      last_sent: state.lastSent,
      pending,
    })),
  };
}

function textOf(report: Report, isNew: boolean): string {
  const { nats_server_import: imported, nats_server_store: unseen } = report;
  const lines = [
    ...isNew ? [] : storeLines(report),
    ...imported === undefined ? [] : importLines(imported),
    ...imported?.imports === false && unseen !== undefined ? [`warning: ${unseen}, which clients do not see`] : [],
    `start: ${report.starts ? "yes" : "no"}, ${report.start}`,
  ];
  return `${lines.map(shown).join("\n")}\n`;
}

function storeLines(report: Report): string[] {
  const { node, clients, channels } = report;
  return [
    `${report.directory}: cluster ID ${JSON.stringify(report.cluster_id)}, written by ${report.written_by}`,
    ...(node === undefined ? [] : [
      `node ${node.id} of ${node.members.join(", ")}: ${node.raft_directory}, up to entry ${node.last_index} of term ` +
      `${node.last_term}`,
    ]),
    `${clients.length} clients${clients.length === 0 ? "" : `: ${clients.join(", ")}`}`,
    ...channels.flatMap(({ name, first, last, subscriptions }) => [
      `channel ${name}: ${
        last === 0 ? "no messages yet" : first > last ? `all ${last} messages are gone` : `messages ${first} to ${last}`
      }`,
      ...subscriptions.map(subscriptionText),
    ]),
    ...report.damage.map((each) => `damage: ${each}`),
  ];
}

function subscriptionText(each: ReturnType<typeof channelReport>["subscriptions"][number]): string {
  const { durable_name, queue_group, client_id } = each;
  const name = durable_name !== undefined
    ? `durable ${durable_name}`
    : queue_group !== undefined
    ? `group ${queue_group}`
    : "plain";
  const who = client_id === "" ? "nobody" : client_id;
  return `  ${name}, ${who}${
    each.offline ? " (offline)" : ""
  }: sent up to ${each.last_sent}, ${each.pending.length} pending`;
}
