/**
 * The encoding of Raft messages. Numbers are varints or little-endian; texts are length-prefixed UTF-8.
 *
 *     0 u32 CRC-32C of bytes 4 to 8 + head   4 u32 length of the head   8 head   then the payloads of entries, back to back
 *     head: u8 format  u8 kind  text cluster id  8 bytes boot id of the sender  8 bytes boot id of the receiver, or zeros
 *           text from  text incarnation  text to  text expected  text identity  text founders  varint term  varint largest NATS payload
 *           then the kind's fields; for each entry of an append: u8 kind, term, payload length, u32 CRC-32 (zlib) of the payload
 *
 * Each payload has its own checksum, so no byte is hashed twice. Messages above NATS's `max_payload` are sent in
 * chunks.
 */
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Append, Entry, Header, HeartbeatReply, Member, Membership, Message, SnapshotMark } from "../core/mod.ts";
import { encodeAddressing, type Processes, readAddressing } from "./addressing.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";
import { checksumOf, crc32c, payloadChecksum, rememberChecksum } from "./checksums.ts";

const WIRE_FORMAT = 2;

/** What the transport adds to a message. */
export interface Envelope extends Processes {
  readonly maxPayload: number;
}

export const NO_BOOT = "0000000000000000";

const KINDS = [
  "pre-vote",
  "pre-vote reply",
  "vote",
  "vote reply",
  "append",
  "append reply",
  "append refusal",
  "heartbeat",
  "heartbeat reply",
  "timeout now",
  "goodbye",
  "removed",
  "snapshot announce",
  "snapshot reply",
] as const satisfies readonly Message["kind"][];

const REASONS = ["granted", "leader known", "log older", "voted", "not same cluster", "distrusted", "blank"] as const;
/** Releases up to 1.4.0 read `low` as `ok`. */
export const DISKS = ["ok", "slow", "full", "low"] as const;
const ENTRY_KINDS = [
  "operations",
  "facts",
  "no-op",
  "membership",
  "identity",
  "inheritance",
] as const satisfies readonly Entry["kind"][];
const NO_PAYLOAD = new Uint8Array(0);

/** Returns the number that represents a kind of entry in the log and in messages. */
export function kindNumber(kind: Entry["kind"]): number {
  return ENTRY_KINDS.indexOf(kind);
}

export function entryKind(entry: Entry): number {
  return kindNumber(entry.kind);
}

/** Returns what the log stores of an entry besides its index, term and kind. */
export function entryPayload(entry: Entry): Uint8Array {
  switch (entry.kind) {
    case "operations":
    case "facts":
    case "inheritance":
      return entry.payload;
    case "no-op":
      return NO_PAYLOAD;
    case "membership":
      return encodeMembership(entry.membership);
    case "identity":
      return new TextEncoder().encode(entry.identity);
  }
}

/** Decodes a stored entry. Throws Malformed. */
export function entryFrom(kind: number, index: number, term: number, payload: Uint8Array): Entry {
  const name = ENTRY_KINDS[kind];
  switch (name) {
    case "operations":
    case "facts":
    case "inheritance":
      return { kind: name, index, term, payload };
    case "no-op":
      return { kind: name, index, term };
    case "membership":
      return { kind: name, index, term, membership: decodeMembership(payload) };
    case "identity":
      return { kind: name, index, term, identity: new TextDecoder().decode(payload) };
    default:
      throw new Malformed(`unknown entry kind ${kind}`, 0);
  }
}

function writeMembership(into: ByteWriter, membership: Membership): void {
  into.number(membership.members.length);
  for (const member of membership.members) {
    into.text(member.id);
    into.text(member.incarnation);
    into.byte(member.voter ? 1 : 0);
  }
}

function readMembership(from: ByteReader): Membership {
  const count = from.number();
  const members: Member[] = [];
  for (let i = 0; i < count; i++) {
    members.push({ id: from.text(), incarnation: from.text(), voter: from.byte() === 1 });
  }
  return { members };
}

export function writeMark(into: ByteWriter, mark: SnapshotMark): void {
  into.number(mark.index);
  into.number(mark.term);
  into.number(mark.membership.index);
  writeMembership(into, mark.membership.membership);
  into.text(mark.identity);
}

export function readMark(from: ByteReader): SnapshotMark {
  const place = { index: from.number(), term: from.number() };
  const membership = { index: from.number(), membership: readMembership(from) };
  return { ...place, membership, identity: from.text() };
}

function encodeMembership(membership: Membership): Uint8Array {
  const writer = new ByteWriter();
  writeMembership(writer, membership);
  return writer.take();
}

function decodeMembership(bytes: Uint8Array): Membership {
  return readMembership(new ByteReader(bytes));
}

const writer = new ByteWriter();

/** Returns the encoded message as a view that is valid until the next call. */
export function encodeMessage(message: Message, envelope: Envelope): Uint8Array {
  for (const payload of writeHead(message, envelope)) writer.bytes(payload);
  return writer.view();
}

/** As {@link encodeMessage}, without copying the payloads of entries: they follow the head as parts of their own. */
export function encodeParts(message: Message, envelope: Envelope): Uint8Array[] {
  const payloads = writeHead(message, envelope);
  return [writer.view(), ...payloads];
}

/** Returns the payloads that belong after the head. */
function writeHead(message: Message, envelope: Envelope): readonly Uint8Array[] {
  writer.clear();
  writer.u32(0);
  writer.u32(0);
  writer.byte(WIRE_FORMAT);
  writer.byte(KINDS.indexOf(message.kind));
  writer.bytes(encodeAddressing(envelope, message));
  writer.number(message.term);
  writer.number(envelope.maxPayload);
  const payloads = writeBody(writer, message);
  const head = writer.length;
  writer.setU32(4, head - 8);
  writer.setU32(0, writer.checksum(4, head));
  return payloads;
}

function writeBody(into: ByteWriter, message: Message): readonly Uint8Array[] {
  switch (message.kind) {
    case "pre-vote":
    case "vote":
      into.number(message.lastIndex);
      into.number(message.lastTerm);
      into.byte((message.hint ? 1 : 0) | (message.kind === "vote" && message.transfer ? 2 : 0));
      break;
    case "pre-vote reply":
    case "vote reply":
      into.byte(REASONS.indexOf(message.reason));
      into.number(message.forTerm);
      into.number(Math.ceil(message.guardTicks));
      into.text(message.guardLeader);
      break;
    case "append":
      return writeAppend(into, message);
    case "append reply":
      into.number(message.match);
      into.byte(DISKS.indexOf(message.disk));
      break;
    case "append refusal":
      into.number(message.sequence);
      into.number(message.comparison);
      into.number(message.prevIndex);
      into.number(message.conflictTerm);
      into.number(message.conflictIndex);
      into.number(message.lastIndex);
      into.byte(DISKS.indexOf(message.disk));
      break;
    case "heartbeat":
      into.number(message.commit);
      into.number(message.round);
      into.number(message.sentAt + 1);
      into.number(message.commitTerm);
      into.text(message.successor);
      break;
    case "heartbeat reply":
      return writeHeartbeatReply(into, message);
    case "timeout now":
      into.byte(message.unfinished ? 1 : 0);
      break;
    case "goodbye":
      into.number(Math.ceil(message.guardTicks));
      break;
    case "removed":
      into.number(message.index);
      break;
    case "snapshot announce":
      writeMark(into, message.snapshot);
      break;
    case "snapshot reply":
      into.number(message.match);
      into.byte(message.failed ? 1 : 0);
  }
  return [];
}

function writeAppend(
  into: ByteWriter,
  { sequence, prevIndex, prevTerm, commit, comparison, entries }: Append,
): Uint8Array[] {
  into.number(sequence);
  into.number(prevIndex);
  into.number(prevTerm);
  into.number(commit);
  into.number(comparison);
  into.number(entries.length);
  const payloads: Uint8Array[] = [];
  for (const entry of entries) {
    const payload = entryPayload(entry);
    into.byte(entryKind(entry));
    into.number(entry.term);
    into.number(payload.length);
    into.u32(checksumOf(payload));
    payloads.push(payload);
  }
  return payloads;
}

/** A decoded message and its envelope. */
export interface Decoded {
  readonly message: Message;
  readonly envelope: Envelope;
}

/** Decodes a message and takes ownership of `bytes`. Throws Malformed if it is corrupt or has another cluster id. */
export function decodeMessage(bytes: Uint8Array, clusterId: string): Decoded {
  const reader = new ByteReader(bytes);
  const sum = reader.u32();
  const end = reader.u32() + 8;
  if (end > bytes.length) throw new Malformed("message cut off", bytes.length);
  if (crc32c(bytes, 4, end) !== sum) throw new Malformed("checksum of the head", 0);
  const format = reader.byte();
  if (format !== WIRE_FORMAT) throw new Malformed(`message format ${format}, this server speaks ${WIRE_FORMAT}`, 8);
  const kind = KINDS[reader.byte()];
  if (kind === undefined) throw new Malformed("unknown kind of message", 9);
  const addressing = readAddressing(reader, bytes, clusterId);
  const { fromBoot, toBoot, from, incarnation, to, expected, identity, founders } = addressing;
  const header: Header = { from, incarnation, to, expected, identity, founders, term: reader.number() };
  const envelope = { clusterId, fromBoot, toBoot, maxPayload: reader.number() };
  return { envelope, message: readBody(reader, kind, header, bytes, end) };
}

function readBody(r: ByteReader, kind: Message["kind"], header: Header, bytes: Uint8Array, end: number): Message {
  switch (kind) {
    case "pre-vote":
    case "vote": {
      const last = { lastIndex: r.number(), lastTerm: r.number() };
      const flags = r.byte();
      const hint = (flags & 1) !== 0;
      return kind === "vote"
        ? { kind, ...header, ...last, hint, transfer: (flags & 2) !== 0 }
        : { kind, ...header, ...last, hint };
    }
    case "pre-vote reply":
    case "vote reply": {
      const reason = REASONS[r.byte()] ?? "not same cluster";
      return { kind, ...header, reason, forTerm: r.number(), guardTicks: r.number(), guardLeader: r.text() };
    }
    case "append":
      return readAppend(r, header, bytes, end);
    case "append reply":
      return { kind, ...header, match: r.number(), disk: disk(r) };
    case "append refusal": {
      const sequence = r.number();
      const comparison = r.number();
      const prevIndex = r.number();
      const conflict = { conflictTerm: r.number(), conflictIndex: r.number() };
      return { kind, ...header, sequence, comparison, prevIndex, ...conflict, lastIndex: r.number(), disk: disk(r) };
    }
    case "heartbeat":
      return readHeartbeat(r, header, end);
    case "heartbeat reply":
      return readHeartbeatReply(r, header, end);
    case "timeout now":
      // Earlier releases omit this field.
      return { kind, ...header, unfinished: r.at < end && r.byte() === 1 };
    case "goodbye":
      return { kind, ...header, guardTicks: r.number() };
    case "removed":
      return { kind, ...header, index: r.number() };
    case "snapshot announce":
      return { kind, ...header, snapshot: readMark(r) };
    case "snapshot reply":
      return { kind, ...header, match: r.number(), failed: r.byte() === 1 };
  }
}

function readHeartbeat(r: ByteReader, header: Header, end: number): Message {
  const fields = { commit: r.number(), round: r.number(), sentAt: r.number() - 1 };
  // Earlier releases omit these fields.
  const commitTerm = r.at < end ? r.number() : 0;
  return { kind: "heartbeat", ...header, ...fields, commitTerm, successor: r.at < end ? r.text() : "" };
}

/** A file system may report any amount of free space. */
const ROOM_MAX = 2 ** 50;

function writeHeartbeatReply(into: ByteWriter, message: HeartbeatReply): [] {
  into.number(message.round);
  into.number(message.sentAt + 1);
  into.number(message.applied);
  into.byte(DISKS.indexOf(message.disk));
  into.number(message.installing);
  into.number(message.installingTerm);
  if (message.room === undefined) return [];
  const { bytes, margin, index, headroom, files = Infinity, memory } = message.room;
  into.number(margin);
  into.number(Math.min(Math.max(0, bytes + margin), ROOM_MAX));
  into.number(index);
  if (headroom === undefined) return [];
  // Release 1.6.0 reads only the fields above.
  for (const each of [-margin - bytes, headroom, files, ...memory ? [memory.capacity, memory.clients] : []]) {
    into.number(Math.min(Math.max(0, each), ROOM_MAX));
  }
  return [];
}

function readHeartbeatReply(r: ByteReader, header: Header, end: number): Message {
  const fields = { round: r.number(), sentAt: r.number() - 1, applied: r.number(), disk: disk(r) };
  const tells = r.at < end;
  const installing = tells ? r.number() : 0;
  const installingTerm = tells ? r.number() : 0;
  const reply = { kind: "heartbeat reply", ...header, ...fields, installing, installingTerm } as const;
  if (r.at >= end) return reply;
  const margin = r.number();
  const room = { bytes: r.number() - margin, margin, index: r.number() };
  if (r.at >= end) return { ...reply, room };
  const exact = { ...room, bytes: room.bytes - r.number(), headroom: r.number(), files: r.number() };
  return { ...reply, room: r.at >= end ? exact : { ...exact, memory: { capacity: r.number(), clients: r.number() } } };
}

function disk(reader: ByteReader): (typeof DISKS)[number] {
  return DISKS[reader.byte()] ?? "ok";
}

function readAppend(r: ByteReader, header: Header, bytes: Uint8Array, end: number): Message {
  const sequence = r.number();
  const prevIndex = r.number();
  const prevTerm = r.number();
  const commit = r.number();
  const comparison = r.number();
  const count = r.number();
  const entries: Entry[] = [];
  let at = end;
  for (let i = 1; i <= count; i++) {
    const kind = r.byte();
    const term = r.number();
    const length = r.number();
    entries.push(readEntry(bytes, at, length, r.u32(), kind, prevIndex + i, term));
    at += length;
  }
  return { kind: "append", ...header, sequence, prevIndex, prevTerm, commit, comparison, entries };
}

/** Returns the entry whose payload is `bytes[at, at + length)` and has the checksum `sum`. Throws Malformed. */
export function readEntry(
  bytes: Uint8Array,
  at: number,
  length: number,
  sum: number,
  kind: number,
  index: number,
  term: number,
): Entry {
  if (at + length > bytes.length) throw new Malformed("entry cut off", at);
  const payload = bytes.subarray(at, at + length);
  if (payloadChecksum(payload) !== sum) throw new Malformed("checksum of an entry", at);
  rememberChecksum(payload, sum);
  return entryFrom(kind, index, term, payload);
}
