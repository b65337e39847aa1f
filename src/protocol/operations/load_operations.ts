/**
 * The operations that load a stream from a backup or from another server's store, with its sequences and timestamps.
 *
 *     create channel, begin load -> load messages ... -> finish load
 *
 * In between the stream is sealed, captures no subjects and has a name that no request can address. It therefore never looks
 * whole before it is, and the leader after a failure can recognise and delete it.
 */
import { bool, bytes, int64, message, string, uint64 } from "../bytes/schema.ts";
import { copyBytes } from "../bytes/bytes.ts";
import type { StreamState } from "../jetstream/streams/stream_state.ts";
import { varintLength, VarintReader, writeVarint } from "../bytes/varint.ts";
import { HEADERS_TAG } from "../messages/message_headers.ts";
import type { Nanos, Offset, Sequence } from "../units.ts";

/** Makes the channel that the same log entry has created a loading stream. */
export interface BeginLoad {
  readonly kind: "begin load";
  readonly channel: string;
  /** The `StreamConfig` of the loading stream, in JSON. */
  readonly config: string;
  readonly created: Nanos;
  readonly indexed: boolean;
  /** With `Feature.exactLoads`: {@link BeginDetails} in JSON. Otherwise empty. */
  readonly details: string;
}

export type BeginDetails = Pick<StreamState, "sizing" | "omitsSubjects" | "purgedUnused" | "schedulesAfter">;

/** Appends messages without checking conditions or limits. A log entry holds at most one. */
export interface LoadMessages {
  readonly kind: "load messages";
  readonly channel: string;
  readonly incarnation: number;
  /** The channel's last sequence before these messages. */
  readonly after: Sequence;
  /** The ids of messages from this wall time on are within the duplicate window. */
  readonly idsSince: Nanos;
  /** Written by {@link LoadRecordWriter}. */
  readonly records: Uint8Array;
  /** With `Feature.exactLoads`: empty, or a list of `MessageIdRecord` in JSON, which precede the records. */
  readonly ids: string;
  /** As in a publish. */
  readonly stampClock?: Nanos | undefined;
}

/** Gives a loading stream its configuration and consumers, and so makes it visible. */
export interface FinishLoad {
  readonly kind: "finish load";
  readonly channel: string;
  readonly incarnation: number;
  /** A `StreamConfig` in JSON. */
  readonly config: string;
  /** In JSON: pairs of a mirror's or source's key and the last sequence that was copied from it. */
  readonly origins: string;
  /** In JSON: a list of `ConsumerRecord`. */
  readonly consumers: string;
  /** With `Feature.exactLoads`: {@link FinishDetails} in JSON. Otherwise empty. */
  readonly details: string;
}

export type FinishDetails = Pick<StreamState, "schedules" | "exhausted" | "inherited" | "lastId">;

export type LoadOperation = BeginLoad | LoadMessages | FinishLoad;

/**
 * Records how far the `restore` command `job` has written a plain channel. It precedes those messages in their log entry. Needs
 * `Feature.exactLoads`.
 */
export interface MarkRestore {
  readonly kind: "mark restore";
  readonly channel: string;
  /** `advance` and `end` have no effect on a channel without that job's mark. */
  readonly step: "begin" | "advance" | "end";
  readonly job: string;
  /** The sequence of the last restored message, and the latest timestamp. */
  readonly last: Sequence;
  readonly time: Nanos;
}

export const LOAD_BODIES = {
  "mark restore": message({ channel: string(1), step: string(2), job: string(3), last: uint64(4), time: int64(5) }),
  "begin load": message({
    channel: string(1),
    config: string(2),
    created: int64(3),
    indexed: bool(4),
    details: string(5),
  }),
  "load messages": message({
    channel: string(1),
    incarnation: uint64(2),
    after: uint64(3),
    idsSince: int64(4),
    records: bytes(5),
    ids: string(6),
  }),
  "finish load": message({
    channel: string(1),
    incarnation: uint64(2),
    config: string(3),
    origins: string(4),
    consumers: string(5),
    details: string(6),
  }),
};

/** A stream's name has no dot, so no client can create or address a stream of this name. */
const LOADING_SUFFIX = ".loading";

export function loadingName(name: string): string {
  return name + LOADING_SUFFIX;
}

export function isLoading(stream: { readonly config: { readonly name: string } } | undefined): boolean {
  return stream !== undefined && stream.config.name.endsWith(LOADING_SUFFIX);
}

const SUBJECT_TAG = 2 << 3 | 2;
const REPLY_TAG = 3 << 3 | 2;
const DATA_TAG = 4 << 3 | 2;
const TIME_BYTES = 8;
const LENGTH_BYTES = 4;
/** The most that a record takes besides subject, headers and payload. */
const RECORD_OVERHEAD = 56;

/**
 * Packs messages as records. A record without a subject is a placeholder.
 *
 *     | skipped sequences varint | timestamp i64 | length u32 | the stored fields of the message |
 */
export class LoadRecordWriter {
  #bytes = new Uint8Array(0);
  #view = new DataView(this.#bytes.buffer);
  /** The buffer of the previous batch. */
  #spare = new Uint8Array(0);
  size = 0;

  /** `capacity`: the bytes to allocate for each batch. */
  constructor(readonly capacity: number) {}

  add(
    skipped: number,
    timestamp: Nanos,
    subject: Uint8Array,
    headers: Uint8Array,
    payload: Uint8Array,
    reply?: Uint8Array,
  ): void {
    this.#reserve(RECORD_OVERHEAD + subject.length + headers.length + payload.length + (reply?.length ?? 0));
    const bytes = this.#bytes;
    const head = writeVarint(bytes, this.size, skipped);
    const start = head + TIME_BYTES + LENGTH_BYTES;
    let at = writeField(bytes, start, SUBJECT_TAG, subject);
    if (reply !== undefined) at = writeField(bytes, at, REPLY_TAG, reply);
    if (headers.length > 0) at = writeField(bytes, at, HEADERS_TAG, headers);
    if (headers.length > 0 || payload.length > 0) at = writeField(bytes, at, DATA_TAG, payload);
    this.#view.setBigInt64(head, timestamp, true);
    this.#view.setUint32(head + TIME_BYTES, at - start, true);
    this.size = at;
  }

  /** Returns the records so far and begins a new batch. They stay valid until the next call. */
  take(): Uint8Array {
    const records = this.#bytes.subarray(0, this.size);
    [this.#bytes, this.#spare] = [this.#spare, this.#bytes];
    this.#view = new DataView(this.#bytes.buffer);
    this.size = 0;
    return records;
  }

  /** Frees the buffers. No batch may be in use. */
  free(): void {
    this.#bytes = this.#spare = new Uint8Array(0);
    this.#view = new DataView(this.#bytes.buffer);
  }

  #reserve(length: number): void {
    if (this.size + length <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(this.capacity, this.size + length));
    larger.set(this.#bytes.subarray(0, this.size));
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

function writeField(into: Uint8Array, at: Offset, tag: number, value: Uint8Array): Offset {
  writeVarint(into, at, tag);
  return copyBytes(value, 0, value.length, into, writeVarint(into, at + varintLength(tag), value.length));
}

/** A cursor over the records of an operation. The fields of the current message are `records[start, end)`. */
export class LoadRecordReader {
  sequence: Sequence;
  timestamp: Nanos = 0n;
  start: Offset = 0;
  end: Offset = 0;
  readonly #records: Uint8Array;
  readonly #view: DataView;
  readonly #reader = new VarintReader();

  constructor({ after, records }: Pick<LoadMessages, "after" | "records">) {
    this.sequence = after;
    this.#records = records;
    this.#view = new DataView(records.buffer, records.byteOffset, records.length);
  }

  /** Moves to the next message. Returns `false` after the last one. */
  next(): boolean {
    if (this.end >= this.#records.length) return false;
    const reader = this.#reader;
    reader.reset(this.#records, this.end, this.#records.length);
    this.sequence += 1 + reader.readNumber();
    this.timestamp = this.#view.getBigInt64(reader.at, true);
    this.start = reader.at + TIME_BYTES + LENGTH_BYTES;
    this.end = this.start + this.#view.getUint32(reader.at + TIME_BYTES, true);
    return true;
  }
}

/** From this many missing sequences on, a store leaves a gap, which costs a flush. Fewer get a placeholder each. */
export const SKIPPED_GAP_MIN = 256;
