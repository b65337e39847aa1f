/**
 * The format of bulk requests between nodes and of their replies.
 *
 *     request: u32 CRC-32C of the rest, text cluster id, text identity, u8 what, then
 *       1 snapshot: varint index, varint term, varint offset, varint largest reply
 *       2 holding:  text channel, varint incarnation, optional varint index that the node must have applied
 *       3 messages: text channel, varint incarnation, varint from, varint to, varint largest reply
 *       4 digest:   text channel, varint incarnation, varint from, varint to, varint bytes to hash
 *     reply:   u32 CRC-32C of the rest, u8 status, then
 *       snapshot: varint total size, bytes · holding: varint first, varint last
 *       messages: varint next sequence, then for each message: varint sequence, varint length, bytes
 *       digest:   varint next sequence, u32 digest of the messages before it
 *       gone:     u8 1 if the channel's deletion is committed, so that no node needs its messages; otherwise nothing
 */
import { Malformed } from "../../protocol/bytes/varint.ts";
import { ByteReader, ByteWriter, crc32c } from "../wire/mod.ts";

export type BulkRequest =
  | {
    readonly what: "snapshot";
    readonly index: number;
    readonly term: number;
    readonly offset: number;
    readonly max: number;
  }
  | {
    readonly what: "holding";
    readonly channel: string;
    readonly incarnation: number;
    /** A node that has not applied this index yet does not reply. */
    readonly asOf?: number;
  }
  | {
    readonly what: "messages" | "digest";
    readonly channel: string;
    readonly incarnation: number;
    readonly from: number;
    readonly to: number;
    readonly max: number;
  };

const WHAT = ["snapshot", "holding", "messages", "digest"] as const;
/**
 * `gone`: this node does not have the data. `refused`: the request is from another cluster. `corrupt`: the first message
 * wanted is stored but lost here. Release 1.4.0 sends no reply instead, and takes this status for none.
 */
const STATUS = ["ok", "gone", "refused", "corrupt"] as const;
export type BulkStatus = (typeof STATUS)[number];

export function encodeRequest(clusterId: string, identity: string, request: BulkRequest): Uint8Array {
  const into = new ByteWriter();
  into.u32(0);
  into.text(clusterId);
  into.text(identity);
  into.byte(WHAT.indexOf(request.what));
  if (request.what === "snapshot") {
    for (const value of [request.index, request.term, request.offset, request.max]) into.number(value);
    return summed(into);
  }
  into.text(request.channel);
  into.number(request.incarnation);
  if (request.what === "holding") into.number(request.asOf ?? 0);
  else for (const value of [request.from, request.to, request.max]) into.number(value);
  return summed(into);
}

/** Prepends the checksum. Without it, a corrupt channel name would be reported as deleted. */
function summed(into: ByteWriter): Uint8Array {
  into.setU32(0, into.checksum(4, into.length));
  return into.take();
}

/** Throws Malformed. */
export function decodeRequest(bytes: Uint8Array): { clusterId: string; identity: string; request: BulkRequest } {
  const from = new ByteReader(bytes);
  if (from.u32() !== crc32c(bytes, 4)) throw new Malformed("checksum of a request", 0);
  const head = { clusterId: from.text(), identity: from.text() };
  const what = WHAT[from.byte()];
  if (what === undefined) throw new Malformed("unknown request", from.at);
  if (what === "snapshot") {
    const place = { index: from.number(), term: from.number() };
    return { ...head, request: { what, ...place, offset: from.number(), max: from.number() } };
  }
  const channel = { channel: from.text(), incarnation: from.number() };
  if (what === "holding") return { ...head, request: { what, ...channel, asOf: from.done ? 0 : from.number() } };
  const range = { from: from.number(), to: from.number() };
  return { ...head, request: { what, ...channel, ...range, max: from.number() } };
}

/** Builds a reply. */
export class BulkReply {
  readonly writer = new ByteWriter();

  constructor(status: BulkStatus) {
    this.writer.u32(0);
    this.writer.byte(STATUS.indexOf(status));
  }

  take(): Uint8Array {
    return summed(this.writer);
  }
}

/** Throws Malformed. */
export function readReply(bytes: Uint8Array): { status: BulkStatus; body: ByteReader } {
  const body = new ByteReader(bytes);
  if (body.u32() !== crc32c(bytes, 4)) throw new Malformed("checksum of a reply", 0);
  const status = STATUS[body.byte()];
  if (status === undefined) throw new Malformed("unknown status", 4);
  return { status, body };
}
