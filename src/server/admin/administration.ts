/**
 * Receives admin commands and replies to them. A command that cannot be committed here gets no reply: the caller
 * retries, and the server that leads by then executes it.
 */
import { mayYetCommit, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { ChannelServer, ReplyHead } from "../../protocol/administration.ts";
import { replyTo } from "../publish/mod.ts";
import { BackupSnapshots } from "./backup_snapshots.ts";
import { backupCommands } from "./backups.ts";
import { channelCommands } from "./channels.ts";
import { clientCommands } from "./clients.ts";
import { clusterCommands } from "./cluster.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { doctorCommands, type DoctorDependencies } from "./doctor.ts";
import type { AdminHandler, AdminHandlers, Result } from "./handlers.ts";
import { deadLetterCommands } from "./letters.ts";
import { moveCommands } from "./moves.ts";
import { mqttCommands, type MqttDependencies } from "./mqtt.ts";
import { restoreCommands } from "./restorations.ts";
import { type RestoreDependencies, StreamRestores } from "./stream_restores.ts";
import { sourceCommands, type SourceDependencies } from "./sources.ts";
import { subscriptionCommands } from "./subscriptions.ts";
import { UnfinishedChannels } from "./unfinished_channels.ts";
import { AdminRequest, BadAdminRequest } from "./admin_request.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import { Pauses } from "../../ports/time_slices.ts";

export interface AdministrationDependencies
  extends AdminDependencies, DoctorDependencies, MqttDependencies, RestoreDependencies, SourceDependencies {
  readonly clock: AdminDependencies["clock"];
  readonly log: Log;
  readonly serverId: string;
  /** Whether another server can take over when this one cannot commit. */
  readonly clustered: boolean;
  readonly maxPayload: () => number;
}

/** The account that a command comes from. */
export interface AdminCaller {
  readonly replies: Pick<MessageBus, "publish">;
  /** Only the system account reaches the streams of all accounts. */
  isSystem(): boolean;
}

/** The bytes that are reserved for the fields of a reply part other than its items. */
const HEAD_BYTES = 1024;
/** The maximum size of a reply part, even if `max_payload` is larger. */
const PART_BYTES = 256 * 1024;
const READ_ONLY = /^(backup|cluster)\.|\.(ls|info)$|^channel\.messages$|^retained\.message$/;
const encoder = new TextEncoder();

export class Administration {
  readonly #deps: AdministrationDependencies;
  readonly #commands: ReadonlyMap<string, AdminHandler>;
  readonly #snapshots: BackupSnapshots;
  readonly #restores: StreamRestores;
  readonly #unfinished: UnfinishedChannels;

  constructor(deps: AdministrationDependencies) {
    this.#deps = deps;
    this.#snapshots = new BackupSnapshots(deps);
    this.#restores = new StreamRestores(deps);
    const unfinished = this.#unfinished = new UnfinishedChannels(deps);
    const restoring = restoreCommands(deps);
    const commands: AdminHandlers = {
      ...channelCommands(deps),
      ...deadLetterCommands(deps),
      ...subscriptionCommands(deps),
      ...clientCommands(deps),
      ...clusterCommands(deps),
      ...doctorCommands(deps),
      ...mqttCommands(deps),
      ...sourceCommands(deps),
      ...backupCommands(deps, this.#snapshots),
      "restore.job": (request) => this.#job(request),
      "restore.stream": unfinished.tracking((request) => this.#restores.take(request)),
      "restore.channel": unfinished.creating(restoring["restore.channel"]),
      "restore.messages": unfinished.tracking(restoring["restore.messages"]),
      "restore.durable": unfinished.tracking(restoring["restore.durable"]),
      ...moveCommands(deps),
    };
    this.#commands = new Map(Object.entries(commands));
  }

  /** Called when this server begins to lead and finds the channels of an unfinished restore. */
  adoptRestores(): void {
    this.#unfinished.adoptAll();
  }

  /** Ends the backups and restores in progress. Called when this server stops leading. */
  endSessions(): void {
    this.#snapshots.releaseAll();
    this.#restores.abortAll();
    this.#unfinished.forgetAll();
  }

  async #job(request: AdminRequest): Promise<Result> {
    if (request.flag("end")) await this.#unfinished.finish(request.text("job"));
    const what = { loads: allSupport(this.#deps.journal, Feature.exactLoads) };
    return { kind: "list", name: "unfinished", items: this.#unfinished.names.map((name) => ({ name })), what };
  }

  /** `message` must be a copy that the server owns. */
  async handle(command: string, message: Inbound, caller: AdminCaller): Promise<void> {
    const subject = replyTo(message);
    const { clock, outbound } = this.#deps;
    const pauses = new Pauses(clock);
    const result = await this.#execute(command, message, caller.isSystem());
    if (result === undefined || result.kind === "elsewhere") return;
    const parts = await this.#partsOf(result, pauses).catch((error) =>
      this.#partsOf(this.#bug(command, error), pauses)
    );
    const provenance = result.kind === "bytes" ? result.provenance : undefined;
    // Without the lease, another server may be leader and have newer state.
    outbound.replyWhenLeased(() => {
      if (subject !== undefined && outbound.leading) {
        for (const part of parts) caller.replies.publish(subject, part, 0, part.length, provenance);
      }
    });
  }

  async #execute(command: string, message: Inbound, isSystem: boolean): Promise<Result | undefined> {
    const { log, clustered } = this.#deps;
    try {
      const handler = this.#commands.get(command);
      if (handler === undefined) {
        return { kind: "refused", text: `there is no admin command ${JSON.stringify(command)}` };
      }
      const request = AdminRequest.of(message);
      if (request.has("addressee") && request.text("addressee") !== this.#deps.serverId) return { kind: "elsewhere" };
      request.isSystem = isSystem;
      if (request.has("channel") && !request.mayAccess(request.text("channel"))) {
        const name = JSON.stringify(request.text("channel"));
        return {
          kind: "refused",
          text: `${name} is the name of another account's stream: log in to the system account`,
        };
      }
      const result = await handler(request);
      if (!clustered && result.kind !== "refused") await this.#whenRecorded(command, request);
      return result;
    } catch (error) {
      const leftToRetry = error instanceof NotCommitted &&
        (error.code === "busy" || (clustered && mayYetCommit(error)));
      if (leftToRetry) return undefined;
      if (error instanceof NotCommitted && error.code === "unknown") {
        return { kind: "refused", text: `the outcome is unknown, and the command may take effect: ${error.message}` };
      }
      if (error instanceof BadAdminRequest) return { kind: "refused", text: error.message };
      if (!(error instanceof NotCommitted || error instanceof StoreFailed)) return this.#bug(command, error);
      log.error(`Admin command ${command} failed: ${error.message}`);
      return { kind: "refused", text: error.message };
    }
  }

  /** A repeated command finds its change applied and commits nothing, but its reply too is true only once that is durable. */
  async #whenRecorded(command: string, request: AdminRequest): Promise<void> {
    if (READ_ONLY.test(command)) return;
    await this.#deps.recorder.policy.whenResumed(request.has("channel") ? request.text("channel") : "");
  }

  /** Logs and refuses instead of throwing: an admin command must not be able to crash the server. */
  #bug(command: string, error: unknown): Refusal {
    const what = error instanceof Error ? error.stack ?? error.message : String(error);
    this.#deps.log.error(`Admin command ${command} failed. This is a bug, please report it: ${what}`);
    return { kind: "refused", text: `this command failed in server ${this.#deps.serverId}: its log says more` };
  }

  /** Encodes the reply. A result holds no live state, so other work may run meanwhile. */
  async #partsOf(result: Exclude<Result, { kind: "elsewhere" }>, pauses: Pauses): Promise<Uint8Array[]> {
    if (result.kind === "list") return await this.#partsOfList(result, pauses);
    if (result.kind === "bytes") return this.#partsOfBytes(result.what, result.bytes);
    if (result.kind === "refused") return [this.#encode({ error: result.text })];
    return [this.#encode(result.kind === "gone" ? { gone: true } : result.what ?? {})];
  }

  get #partSize(): number {
    return Math.max(1, Math.min(PART_BYTES, this.#deps.maxPayload() - HEAD_BYTES));
  }

  #partsOfBytes(what: object, bytes: Uint8Array): Uint8Array[] {
    const partSize = this.#partSize;
    const parts: Uint8Array[] = [];
    let at = 0;
    for (; at + partSize < bytes.length; at += partSize) {
      parts.push(this.#encode({ ...what, part: parts.length, more: true }, bytes.subarray(at, at + partSize)));
    }
    return [...parts, this.#encode({ ...what, part: parts.length }, bytes.subarray(at))];
  }

  /** Splits the list into as many parts as needed. With partitioning, the reply also lists each server's channels. */
  async #partsOfList(
    { name, items, what, next }: Extract<Result, { kind: "list" }>,
    pauses: Pauses,
  ): Promise<Uint8Array[]> {
    const { partitions } = this.#deps;
    const lists: Record<string, readonly object[]> = { [name]: items };
    if (partitions !== undefined) lists["servers"] = partitions.servers.flatMap(rowsOf);
    const limit = this.#deps.maxPayload() - HEAD_BYTES;
    const empty = () => Object.fromEntries(Object.keys(lists).map((list) => [list, [] as object[]]));
    const partSize = this.#partSize;
    let batch = empty();
    let size = 0;
    const parts: Uint8Array[] = [];
    for (const [list, all] of Object.entries(lists)) {
      for (const item of all) {
        const length = encoder.encode(JSON.stringify(item)).length + 1;
        if (length > limit) {
          const error = `an entry of the reply has ${length} bytes, NATS takes ${limit}: raise its max_payload`;
          return [this.#encode({ error })];
        }
        if (size + length > partSize && size > 0) {
          parts.push(this.#encode({ ...what, ...batch, part: parts.length, more: true }));
          batch = empty();
          size = 0;
        }
        if (pauses.isDue) await pauses.pause();
        batch[list]!.push(item);
        size += length;
      }
    }
    if (next === undefined) return [...parts, this.#encode({ ...what, ...batch, part: parts.length })];
    // A key can be as long as an item, so it gets a part of its own.
    parts.push(this.#encode({ ...what, ...batch, part: parts.length, more: true }));
    return [...parts, this.#encode({ ...what, ...empty(), next, part: parts.length })];
  }

  #encode(what: object, bytes?: Uint8Array): Uint8Array {
    const { serverId: server, partitions } = this.#deps;
    const head: ReplyHead = { server, part: 0, ...(partitions === undefined ? {} : { shared: true }) };
    const text = encoder.encode(JSON.stringify({ ...head, ...what }) + (bytes === undefined ? "" : "\n"));
    if (bytes === undefined) return text;
    const whole = new Uint8Array(text.length + bytes.length);
    whole.set(text);
    whole.set(bytes, text.length);
    return whole;
  }
}

/** Returns one row per channel, so that the list can be split anywhere. */
function rowsOf(server: ChannelServer): readonly ChannelServer[] {
  const { channels } = server;
  return channels.length === 0 ? [server] : channels.map((channel) => ({ ...server, channels: [channel] }));
}
