/**
 * A backup as a row of records that is written and read from its beginning to its end:
 *
 *     "NATS Streaming backup 1\n", then records:
 *     0 u8 kind   1 u32 length   5 u32 checksum   9 content
 *
 * The checksum, the CRC-32 of zlib, is that of all records so far, so that none can be missing. The last one says how much
 * there is. All but messages are JSON; messages follow the sequence of the first one (u64), each in stored form
 * (MsgProto) after its length (u32). Between two records of a channel's messages others may have been removed.
 *
 * Version 2 is written if the backup has a stream. Its channel record then has the stream's state, and `ids` records precede
 * its messages. An indexed stream has `sparse` records, whose messages are not preceded by a sequence and may have gaps.
 *
 * A pipe cannot be truncated. There, an attempt that is given up ends with an `abandoned` record, and the next attempt
 * follows with its own title. The last attempt is the backup.
 */
import { crc32 } from "node:zlib";
import type { CopiedChannel, CopiedSubscription } from "../../../protocol/administration.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";

const TITLE = "NATS Streaming backup ";
const VERSIONS = [1, 2] as const;
const TITLE_LENGTH = TITLE.length + 2;
const HEAD = 9;
const SEQUENCE = 8;
const KINDS = ["head", "channel", "subscription", "messages", "removed", "end", "ids", "sparse", "abandoned"] as const;
/** The maximum size of a record. */
const CONTENT_MAX = 256 * 1024 * 1024;

export interface BackupHead {
  readonly cluster_id: string;
  /** The time of the snapshot, in RFC 3339. */
  readonly time: string;
}

export interface BackupEnd {
  readonly channels: number;
  readonly messages: number;
}

export interface CopiedMessages {
  readonly first: Sequence;
  readonly bytes: Uint8Array;
}

/**
 * Subscriptions and messages belong to the preceding channel record. `removed` withdraws that channel from the backup.
 */
export type BackupRecord =
  | { readonly kind: "head"; readonly value: BackupHead }
  | { readonly kind: "channel"; readonly value: CopiedChannel }
  | { readonly kind: "subscription"; readonly value: CopiedSubscription }
  | { readonly kind: "messages"; readonly value: CopiedMessages }
  | { readonly kind: "ids"; readonly value: Uint8Array }
  | { readonly kind: "sparse"; readonly value: Uint8Array }
  | { readonly kind: "removed" | "abandoned"; readonly value: Record<string, never> }
  | { readonly kind: "end"; readonly value: BackupEnd };

export class BackupWriter {
  readonly #write: (bytes: Uint8Array) => void;
  #sum = 0;
  bytes = 0;

  constructor(write: (bytes: Uint8Array) => void, version: (typeof VERSIONS)[number] = 1) {
    this.#write = write;
    this.#put(new TextEncoder().encode(`${TITLE}${version}\n`));
  }

  add(record: BackupRecord): void {
    const content = contentOf(record);
    if (content.length > CONTENT_MAX) throw new CommandFailed(`a ${record.kind} record exceeds ${CONTENT_MAX} bytes`);
    const head = new Uint8Array(HEAD);
    const view = new DataView(head.buffer);
    view.setUint8(0, KINDS.indexOf(record.kind));
    view.setUint32(1, content.length, true);
    this.#sum = sumAfter(this.#sum, head, content);
    view.setUint32(5, this.#sum, true);
    this.#put(head);
    this.#put(content);
  }

  #put(bytes: Uint8Array): void {
    this.#write(bytes);
    this.bytes += bytes.length;
  }
}

export function contentOf({ kind, value }: BackupRecord): Uint8Array {
  if (kind === "ids" || kind === "sparse") return value;
  return kind === "messages" ? messagesContent(value) : new TextEncoder().encode(JSON.stringify(value));
}

function messagesContent({ first, bytes }: CopiedMessages): Uint8Array {
  const content = new Uint8Array(SEQUENCE + bytes.length);
  new DataView(content.buffer).setBigUint64(0, BigInt(first), true);
  content.set(bytes, SEQUENCE);
  return content;
}

function sumAfter(sum: number, head: Uint8Array, content: Uint8Array): number {
  return crc32(content, crc32(head.subarray(0, 5), sum));
}

/** Returns the offset at which the last attempt begins. It validates nothing, because {@link readBackup} does. */
export function lastAttempt(readAt: (into: Uint8Array, offset: number) => number): number {
  const head = new Uint8Array(HEAD);
  const view = new DataView(head.buffer);
  let start = 0;
  for (let at = TITLE_LENGTH; readAt(head, at) === HEAD;) {
    const kind = KINDS[view.getUint8(0)];
    if (kind === undefined || kind === "end") break;
    at += HEAD + view.getUint32(1, true);
    if (kind !== "abandoned") continue;
    start = at;
    at += TITLE_LENGTH;
  }
  return start;
}

/** `read` fills its argument and returns the number of bytes. Throws CommandFailed if the backup is corrupt. */
export function* readBackup(read: (into: Uint8Array) => number): Generator<BackupRecord> {
  let at = 0;
  const fill = (into: Uint8Array): number => {
    let filled = 0;
    for (let count = 1; count > 0 && filled < into.length; filled += count) count = read(into.subarray(filled));
    at += filled;
    return filled;
  };
  const take = (length: number, check = (_begun: Uint8Array) => {}): Uint8Array => {
    const bytes = new Uint8Array(length);
    const filled = fill(bytes);
    check(bytes.subarray(0, filled));
    if (filled < length) throw new CommandFailed(`the backup is truncated: it ends at byte ${at}`);
    return bytes;
  };
  take(TITLE_LENGTH, checkTitle);
  for (let sum = 0;;) {
    const start = at;
    const head = take(HEAD);
    const view = new DataView(head.buffer);
    const kind = KINDS[view.getUint8(0)];
    const length = view.getUint32(1, true);
    const corrupt = new CommandFailed(`the backup is corrupt between byte ${start} and ${start + HEAD + length}`);
    if (kind === undefined || kind === "abandoned" || length > CONTENT_MAX) throw corrupt;
    const content = take(length);
    sum = sumAfter(sum, head, content);
    if (sum !== view.getUint32(5, true)) throw corrupt;
    yield recordOf(kind, content);
    if (kind !== "end") continue;
    if (fill(new Uint8Array(1)) > 0) throw new CommandFailed(`the backup ends at byte ${at - 1}, the file does not`);
    return;
  }
}

function checkTitle(bytes: Uint8Array): void {
  const title = new TextDecoder().decode(bytes);
  if (!title.startsWith(TITLE.slice(0, title.length))) {
    throw new CommandFailed("this file is not a backup made by this program");
  }
  if (bytes.length === TITLE_LENGTH && !VERSIONS.some((version) => title === `${TITLE}${version}\n`)) {
    throw new CommandFailed("this backup was made by a later release; restore it with that release");
  }
}

function recordOf(kind: BackupRecord["kind"], content: Uint8Array): BackupRecord {
  if (kind === "ids" || kind === "sparse") return { kind, value: content };
  if (kind !== "messages") return { kind, value: JSON.parse(new TextDecoder().decode(content)) } as BackupRecord;
  const first = Number(new DataView(content.buffer, content.byteOffset).getBigUint64(0, true));
  return { kind, value: { first, bytes: content.subarray(SEQUENCE) } };
}
