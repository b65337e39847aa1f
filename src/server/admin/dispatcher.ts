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
import type { Clock } from "../../ports/clock.ts";
import { Pauses } from "../../ports/time_slices.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import { AdminRequest, BadAdminRequest } from "./admin_request.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminHandler, Result } from "./handlers.ts";

export interface DispatchDependencies {
  readonly outbound: Pick<AdminDependencies["outbound"], "leading" | "replyWhenLeased">;
  readonly partitions?: AdminDependencies["partitions"];
  readonly clock: Clock;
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
const encoder = new TextEncoder();

export class AdminDispatcher {
  readonly #deps: DispatchDependencies;
  readonly #handlerOf: (command: string) => AdminHandler | undefined;

  constructor(deps: DispatchDependencies, handlerOf: (command: string) => AdminHandler | undefined) {
    this.#deps = deps;
    this.#handlerOf = handlerOf;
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
      const handler = this.#handlerOf(command);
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
      return await handler(request);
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
