/**
 * The part of a message's head that names the cluster, the sender and the receiver. It is the same in nearly all messages
 * between two processes, so the recent ones are kept in both forms and are neither encoded nor decoded again.
 */
import { sameBytes } from "../../protocol/bytes/bytes.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Header } from "../core/mod.ts";
import { type ByteReader, ByteWriter } from "./bytes.ts";

/** Boot ids are 16 hexadecimal digits; zeros when unknown. */
export interface Processes {
  readonly clusterId: string;
  readonly fromBoot: string;
  readonly toBoot: string;
}

type Nodes = Omit<Header, "term">;

export interface Addressing extends Processes, Nodes {
  readonly bytes: Uint8Array;
}

/** Per direction. A leader has one for each follower. */
const RECENT_MAX = 16;

const written: Addressing[] = [];
const read: Addressing[] = [];
const writer = new ByteWriter();

export function encodeAddressing(processes: Processes, nodes: Nodes): Uint8Array {
  const { clusterId, fromBoot, toBoot } = processes;
  const { from, incarnation, to, expected, identity, founders } = nodes;
  for (const known of written) {
    if (
      known.to === to && known.from === from && known.toBoot === toBoot && known.fromBoot === fromBoot &&
      known.expected === expected && known.incarnation === incarnation && known.identity === identity &&
      known.founders === founders && known.clusterId === clusterId
    ) return known.bytes;
  }
  writer.text(clusterId);
  writer.hex(fromBoot);
  writer.hex(toBoot);
  for (const text of [from, incarnation, to, expected, identity, founders]) writer.text(text);
  const bytes = writer.take();
  remember(written, { clusterId, fromBoot, toBoot, from, incarnation, to, expected, identity, founders, bytes });
  return bytes;
}

/** `reader` reads `message`. Throws Malformed, also for another cluster id. */
export function readAddressing(reader: ByteReader, message: Uint8Array, clusterId: string): Addressing {
  const start = reader.at;
  // Every field has a fixed or a prefixed length, so no addressing is the beginning of another.
  for (const known of read) {
    const { length } = known.bytes;
    if (known.clusterId !== clusterId || start + length > message.length) continue;
    if (!sameBytes(known.bytes, 0, length, message, start, start + length)) continue;
    reader.skip(length);
    return known;
  }
  const theirs = reader.text();
  if (theirs !== clusterId) throw new Malformed(`message of cluster ${theirs}`, start);
  return remember(read, {
    clusterId,
    fromBoot: reader.hex(8),
    toBoot: reader.hex(8),
    from: reader.text(),
    incarnation: reader.text(),
    to: reader.text(),
    expected: reader.text(),
    identity: reader.text(),
    founders: reader.text(),
    bytes: message.slice(start, reader.at),
  });
}

function remember(recent: Addressing[], addressing: Addressing): Addressing {
  if (recent.unshift(addressing) > RECENT_MAX) recent.pop();
  return addressing;
}
