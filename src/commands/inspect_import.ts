/** The part of `inspect` that says what a start would import from a nats-server's `store_dir`. */
import { decideImport, type ImportDecision, isNatsServerStore, natsServerRoot } from "../compose/nats_server_store.ts";
import { ENCRYPTION_KEY_VARIABLE } from "../config/mod.ts";
import { FileFailed } from "../ports/files.ts";
import { formatBytes } from "../protocol/measures.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { CommandFailed, type CommandIo } from "./command.ts";

export interface ImportQuery {
  readonly storeDir: string;
  /** The values of `-js_import` and `-js_import_skip`. */
  readonly mode: string;
  readonly skip: readonly string[];
  /** The record and the channels of the store that would receive the streams, if it exists. */
  readonly info: ServerInfo | undefined;
  readonly channels: readonly string[];
}

/** `nats_server_import` in the output of `--json`. */
export interface ImportReport {
  readonly directory: string;
  /** Whether a start would import, or try to. */
  readonly imports: boolean;
  readonly is_imported: boolean;
  readonly outcome: string;
  /** The size of the cluster that wrote the directory; 0 for a standalone server. */
  readonly servers: number;
  readonly streams: readonly {
    readonly account: string;
    readonly name: string;
    readonly messages: number;
    readonly bytes: number;
    readonly first_seq: number;
    readonly last_seq: number;
    readonly consumers: readonly { readonly name: string; readonly ack_floor: number; readonly pending: number }[];
  }[];
  readonly disk_needed: number;
  readonly disk_free?: number;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

const GLOBAL_ACCOUNT = "$G";
const NOT_IMPORTED: ReadonlyMap<ImportDecision, string> = new Map([
  ["done", "it has been imported, and is no longer needed"],
  ["off", "-js_import is off"],
  ["served before", "this server has already run on the store, so the import needs -js_import on"],
]);

/** Verifies every block. Returns `undefined` if no nats-server has used the directory. Throws CommandFailed. */
export async function examineImport(query: ImportQuery, io: CommandIo): Promise<ImportReport | undefined> {
  const { files } = io;
  const { storeDir, mode, skip, info } = query;
  const root = natsServerRoot(storeDir);
  if (!isNatsServerStore(files, root)) return undefined;
  const decision = decideImport(mode, info);
  const reason = NOT_IMPORTED.get(decision);
  const nothing = { directory: root, servers: 0, streams: [], disk_needed: 0, problems: [], warnings: [] };
  if (decision === "done" || decision === "off") {
    return { ...nothing, imports: false, is_imported: decision === "done", outcome: reason! };
  }
  const { LocalSource, planImport, Progress } = await import("../interop/nats_import/mod.ts");
  const { clock } = io.systemWith(files);
  const progress = new Progress(clock, (text) => io.printError(`${text}\n`));
  const settings = {
    root,
    skip,
    key: io.environment(ENCRYPTION_KEY_VARIABLE) || undefined,
    isPartial: mode === "partial",
  };
  const source = await LocalSource.open(settings, { files, clock, progress, destination: storeDir, checkRunning() {} })
    .catch((error: unknown) => {
      throw error instanceof FileFailed ? new CommandFailed(error.message) : error;
    });
  const inventory = source.inventory();
  const { servers, freeSpace } = inventory;
  // The channels of an interrupted import are its own streams.
  const channels = decision === "resumed" ? [] : query.channels;
  const account = info?.account || GLOBAL_ACCOUNT;
  const plan = planImport([inventory], { account, channels, streams: [], storageLimit: -1 }, servers > 1);
  const isAccountOpen = !info?.account && channels.length > 0 && plan.streams.some((each) => each.account !== account);
  const cluster = servers > 1 ? `, together with the directories of the other ${servers - 1} servers` : "";
  return {
    ...{ directory: root, imports: reason === undefined, is_imported: false, servers, problems: plan.problems },
    outcome: reason ?? (plan.problems.length > 0 ? "the import stops at the problems" : `a start imports it${cluster}`),
    streams: plan.streams.map(({ account, name, content: { count, bytes, first, last }, consumers }) => ({
      ...{ account, name, messages: count, bytes, first_seq: first, last_seq: last },
      consumers: consumers.map(({ name, state }) => (
        { name, ack_floor: state?.ackFloor.stream ?? 0, pending: state?.pending.length ?? 0 }
      )),
    })),
    disk_needed: plan.diskNeeded,
    ...(freeSpace === undefined ? {} : { disk_free: freeSpace }),
    warnings: [
      ...plan.warnings,
      ...isAccountOpen
        ? ["the channels' account depends on the configuration, so only the start compares subjects"]
        : [],
    ],
  };
}

export function importLines(report: ImportReport): string[] {
  const { directory, servers, streams, disk_needed: needed, disk_free: free } = report;
  const writer = servers > 1 ? `one of ${servers} nats-servers` : "a nats-server";
  const share = servers > 1 ? " on each node, and what the other directories add" : "";
  return [
    `${directory}: written by ${writer}`,
    ...streams.flatMap(({ account, name, messages, bytes, first_seq: first, last_seq: last, consumers }) => [
      `stream ${account === GLOBAL_ACCOUNT ? "" : `${account}/`}${name}: ${
        messages === 0 ? `no messages, last sequence ${last}` : `${messages} messages from ${first} to ${last}`
      }, ${formatBytes(bytes)}`,
      ...consumers.map((each) =>
        `  consumer ${each.name}: acknowledged up to ${each.ack_floor}, ${each.pending} pending`
      ),
    ]),
    ...streams.length === 0 ? [] : [
      `disk: needs about ${formatBytes(needed)}${share}${free === undefined ? "" : `; ${formatBytes(free)} are free`}`,
    ],
    ...report.warnings.map((text) => `warning: ${text}`),
    ...report.problems.map((text) => `problem: ${text}`),
    `import: ${report.imports && report.problems.length === 0 ? "yes" : "no"}, ${report.outcome}`,
  ];
}
