/** `inspect`: reports what a stopped server's directory holds and whether this server can start on it. Read-only. */
import { unreadNatsServerStore } from "../compose/mod.ts";
import { ENCRYPTION_KEY_VARIABLE, parseCommandLine } from "../config/mod.ts";
import type { Files } from "../ports/files.ts";
import type { InheritedChannel } from "../ports/predecessor.ts";
import { inspectServer, listChannels } from "../store/mod.ts";
import { type Command, CommandFailed, type CommandIo } from "./command.ts";
import { shown } from "./operator/table.ts";
import { OverlayFiles } from "./overlay_files.ts";
import { type ReadServer, readServer } from "./read_server.ts";

export const inspect: Command = {
  name: "inspect",
  usage: "[--json] [--log <cluster log path>] <store directory>",
  summary: "Show what a stopped server's directories contain and whether this server can start on them; read-only",
  details: [
    "Reads the directories of this server and of the Go server, standalone or clustered. The exit code is 0 if a server",
    "can start on them, and 1 otherwise.",
    "  --log <path>  The node's -cluster_log_path. Omit it if the node had none and this command runs in",
    "                the node's working directory",
    "  --json        Print the full report as JSON",
    `An encrypted store needs the variable ${ENCRYPTION_KEY_VARIABLE}.`,
  ],
  options: { json: "flag", log: "value" },
  async run(args, io) {
    const { directory, log, json } = parse(args);
    const place = findServer(io.files, storeBelow(io.files, directory), log);
    const foreign = natsServerStoreBeside(io.files, place.directory);
    const report = { ...await examine(place, io), ...(foreign === undefined ? {} : { nats_server_store: foreign }) };
    io.print(json ? `${JSON.stringify(report, undefined, 2)}\n` : textOf(report));
    return report.starts ? 0 : 1;
  },
};

interface InspectArguments {
  readonly directory: string;
  readonly log: string | undefined;
  readonly json: boolean;
}

function parse(args: readonly string[]): InspectArguments {
  const rest = [...args];
  const json = rest.includes("--json");
  if (json) rest.splice(rest.indexOf("--json"), 1);
  const at = rest.indexOf("--log");
  const log = at < 0 ? undefined : rest.splice(at, 2)[1];
  const [directory, ...more] = rest;
  if (directory === undefined) {
    throw new CommandFailed("which directory? Give the one that the server has as -dir", true);
  }
  const odd = [directory, ...more].find((each) => each.startsWith("-")) ?? more[0];
  if (odd !== undefined) throw new CommandFailed(`${JSON.stringify(odd)} is not an option of this command`, true);
  if (at >= 0 && log === undefined) throw new CommandFailed("--log needs a path", true);
  return { directory: directory.replace(/(.)\/+$/, "$1"), log, json };
}

interface Place {
  readonly directory: string;
  readonly clusterId: string;
  /** Empty for a standalone server. */
  readonly nodeId: string;
  readonly logPath: string | undefined;
}

/** A JetStream `store_dir` has the store in its subdirectory `streaming`. */
function storeBelow(files: Files, directory: string): string {
  const below = `${directory}/streaming`;
  return !files.exists(`${directory}/server.dat`) && files.exists(`${below}/server.dat`) ? below : directory;
}

function natsServerStoreBeside(files: Files, directory: string): string | undefined {
  const storeDir = directory === "streaming" ? "." : directory.replace(/\/streaming$/, "");
  return unreadNatsServerStore(files, storeDir) ?? unreadNatsServerStore(files, directory);
}

function findServer(files: Files, directory: string, logPath: string | undefined): Place {
  if (!files.exists(directory)) throw new CommandFailed(`${directory} does not exist`);
  const problems: string[] = [];
  const damage = ({ file, offset, problem }: { file: string; offset: number; problem: string }) =>
    void problems.push(`${file}, offset ${offset}: ${problem}`);
  const inspection = { files, directory, damage };
  const info = files.exists(`${directory}/server.dat`) ? inspectServer(inspection) : undefined;
  if (info !== undefined) {
    // The Raft log does not cover messages that were stored while the node ran standalone.
    const nodeId = info.mode === "apart" ? "" : info.nodeId;
    return { directory, clusterId: info.clusterId, nodeId, logPath };
  }
  if (problems.length > 0) throw new CommandFailed(`${directory} cannot be read: ${problems.join("; ")}`);
  const foreign = unreadNatsServerStore(files, directory.replace(/(^|\/)jetstream$/, (_, slash) => slash || "."));
  if (foreign !== undefined) throw new CommandFailed(foreign);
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
  readonly written_by: "the Go server" | "this server" | "either server";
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
  /** Present if a nats-server's streams lie beside the store. */
  readonly nats_server_store?: string;
}

async function examine(place: Place, io: CommandIo): Promise<Report> {
  const { directory, clusterId, nodeId } = place;
  const common = { directory, cluster_id: clusterId };
  const parsed = parseCommandLine(argumentsFor(place, io), { read: io.read, env: io.environment });
  if (parsed.kind !== "run") throw new Error("the command line that was made up cannot be read");
  try {
    const found = await readServer(parsed.options, io.systemWith(new OverlayFiles(io.files)));
    return { ...common, ...reportOf(found) };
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

function reportOf({ state, node, warnings }: ReadServer): Omit<Report, "directory" | "cluster_id"> {
  const common = {
    starts: true,
    clients: state.clients.map(({ id }) => id).sort(),
    channels: state.channels.map(channelReport).sort((a, b) => a.name < b.name ? -1 : 1),
    damage: warnings,
  };
  if (node === undefined) {
    return { ...common, written_by: "either server", start: "either server starts on it as it is" };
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

function textOf(report: Report): string {
  const { node, clients, channels } = report;
  const lines = [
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
    ...(report.nats_server_store === undefined ? [] : [`warning: ${report.nats_server_store}`]),
    `start: ${report.starts ? "yes" : "no"}, ${report.start}`,
  ];
  return `${lines.map(shown).join("\n")}\n`;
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
