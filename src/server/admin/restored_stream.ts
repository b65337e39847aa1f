/** Passes the records of one stream of a backup to the loader. */
import type { RestoreRecord } from "../../protocol/administration.ts";
import { parseClientJson } from "../../protocol/json/client_json.ts";
import {
  type ApiError,
  type LoadedMessage,
  type LoadEnd,
  type MessageIdRecord,
  readConsumerRecord,
  readMessageIds,
  readStoredStreamConfig,
  readStreamState,
  type StreamConfig,
  type StreamState,
} from "../../protocol/jetstream/mod.ts";
import { storedFields } from "../../protocol/messages/stored_fields.ts";
import { type StampClocks, stampClocksIn } from "../../protocol/carried_ages.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Channel } from "../../streaming/mod.ts";
import { viewOf } from "../../protocol/bytes/bytes.ts";
import { messagesIn } from "../../protocol/messages/copied_messages.ts";
import { AdminRequest, BadAdminRequest } from "./admin_request.ts";

/** The part of `jetstream/load/stream_load.ts` that a restore uses. */
export interface Load {
  readonly config: StreamConfig;
  readonly channel: Channel;
  stampClocks: StampClocks | undefined;
  setState(state: StreamState): void;
  addIds(ids: readonly MessageIdRecord[]): void;
  add(message: LoadedMessage): Promise<void> | undefined;
  prepare(end: LoadEnd): Promise<void>;
}

/** The part of `jetstream/load/stream_loader.ts` that a restore uses. */
export interface Loader {
  open(config: StreamConfig, options: { isTrusted: true; indexed: boolean | undefined }): Promise<Load>;
  creationTimeOf(stream: string): Nanos | undefined;
  deleteIfNeverUsed(stream: string): Promise<void>;
  publish(load: Load): Promise<void>;
  close(load: Load): Promise<void>;
}

const SEQUENCE_BYTES = 8;

/** A validated `head` record. */
export interface StreamHead {
  readonly config: StreamConfig;
  readonly last: Sequence;
  readonly indexed: boolean | undefined;
  /** The backups of release 1.4.0 and earlier have none. */
  readonly state: StreamState | undefined;
  readonly consumers: StreamState["consumers"];
  readonly stampClocks: StampClocks | undefined;
}

/** Reads the `ages` of a request that has just arrived. Throws BadAdminRequest. */
export function stampClocksOf(request: AdminRequest, clock: Clock): StampClocks | undefined {
  if (!request.has("ages")) return undefined;
  const clocks = stampClocksIn(request.text("ages"), clock.now());
  if (clocks === undefined) throw new BadAdminRequest('"ages" is invalid: restore with --original-times');
  return clocks;
}

/** Throws BadAdminRequest or BadStreamState. */
export function readHead(bytes: Uint8Array, clock: Clock): StreamHead {
  const fields = { ...jsonIn(bytes) as Record<string, unknown> };
  const head = new AdminRequest(fields);
  const config: StreamConfig | ApiError = readStoredStreamConfig(fields.config);
  if ("err_code" in config) {
    throw new BadAdminRequest(`the configuration in the backup is invalid: ${config.description}`);
  }
  const state = fields.state === undefined ? undefined : readStreamState(fields.state);
  const { consumers = [] } = fields;
  if (!Array.isArray(consumers)) throw new BadAdminRequest('"consumers" is no list');
  return {
    ...{ config, last: head.whole("last_seq"), state, stampClocks: stampClocksOf(head, clock) },
    indexed: state?.indexed ?? (head.has("indexed") ? head.flag("indexed") : undefined),
    consumers: state?.consumers ?? consumers.map(readConsumerRecord),
  };
}

export class RestoredStream {
  isPrepared = false;
  #lastTimestamp: Nanos = 0n;

  constructor(readonly loader: Loader, readonly load: Load, readonly head: StreamHead) {
    load.stampClocks = head.stampClocks;
    if (head.state !== undefined) load.setState(head.state);
  }

  /** Rejects with BadAdminRequest, BadStreamState, or as the load does. */
  async take(kind: Exclude<RestoreRecord, "head" | "finish" | "abort">, bytes: Uint8Array): Promise<void> {
    const { load, head: { last, state, consumers } } = this;
    if (kind === "ids") return load.addIds(readMessageIds(jsonIn(bytes)));
    if (kind === "end") {
      await load.prepare({
        last,
        lastTimestamp: state === undefined ? this.#lastTimestamp : BigInt(state.lastTime),
        consumers: consumers.map((record) => ({ ...record, created: BigInt(record.created), record })),
      });
      this.isPrepared = true;
      return;
    }
    for (const message of loadedIn(bytes, kind === "messages")) {
      if (message.sequence > last) {
        throw new BadAdminRequest(`message ${message.sequence} follows the last one, ${last}`);
      }
      if (message.timestamp > this.#lastTimestamp) this.#lastTimestamp = message.timestamp;
      const added = message.subject.length === 0 ? undefined : load.add(message);
      if (added !== undefined) await added;
    }
  }
}

/** `isConsecutive`: the first sequence precedes the messages, of which the deleted ones are empty. */
function* loadedIn(bytes: Uint8Array, isConsecutive: boolean): Generator<LoadedMessage> {
  try {
    let next = isConsecutive ? Number(viewOf(bytes).getBigUint64(0, true)) : 0;
    for (const stored of messagesIn(bytes.subarray(isConsecutive ? SEQUENCE_BYTES : 0))) {
      const sequence = next++;
      if (stored.length > 0) yield isConsecutive ? { ...storedFields(stored), sequence } : storedFields(stored);
    }
  } catch (error) {
    if (!(error instanceof RangeError || error instanceof Malformed)) throw error;
    throw new BadAdminRequest(`these are no copied messages: ${error.message}`);
  }
}

function jsonIn(bytes: Uint8Array): unknown {
  try {
    return parseClientJson(new TextDecoder().decode(bytes), bytes.length);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new BadAdminRequest(`a record of the backup is not valid JSON: ${error.message}`);
  }
}
