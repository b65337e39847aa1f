/**
 * The bytes of a snapshot, on disk and in transfer. A snapshot holds the replica's state without messages.
 *
 *     0 "STANSNAP"   8 u32 format   12 u32 length of the head   16 u32 CRC-32C of the head   20 head, then the state
 *     head: text cluster id, varint index, varint term, varint index of the membership, membership, text identity,
 *           varint length of the state, u32 CRC-32C of the state, u8 1 when the state is sealed with this node's key
 */
import type { Offset } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { SnapshotMark } from "../core/mod.ts";
import { ByteReader, ByteWriter, crc32c, readMark, writeMark } from "../wire/mod.ts";

const MAGIC = new TextEncoder().encode("STANSNAP");
const FORMAT = 1;
const HEAD_BYTES = 20;
/** Reading, writing or checksumming this many bytes takes about a time slice. */
export const STEP_BYTES = 256 * 1024;

/** Lets other work run. */
export type Pause = () => Promise<void>;

export interface Snapshot {
  readonly mark: SnapshotMark;
  readonly state: Uint8Array;
}

interface DecodedSnapshot extends Snapshot {
  readonly sealed: boolean;
}

/** Visits `bytes` in steps, with a pause between two. `at` is the offset of the step's bytes. */
export async function inSteps(
  bytes: Uint8Array,
  pause: Pause,
  visit: (part: Uint8Array, at: Offset) => void,
): Promise<void> {
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    if (at > 0) await pause();
    visit(bytes.subarray(at, at + STEP_BYTES), at);
  }
}

export async function checksumInSteps(state: Uint8Array, pause: Pause): Promise<number> {
  let sum = 0;
  await inSteps(state, pause, (part) => sum = crc32c(part, 0, part.length, sum));
  return sum;
}

/** Returns the bytes that precede the state. */
export function encodeHeader(
  clusterId: string,
  { mark, state }: Snapshot,
  sealed: boolean,
  stateSum: number,
): Uint8Array {
  const head = new ByteWriter();
  head.text(clusterId);
  writeMark(head, mark);
  head.number(state.length);
  head.u32(stateSum);
  head.byte(sealed ? 1 : 0);
  const headBytes = head.take();
  const whole = new ByteWriter();
  whole.bytes(MAGIC);
  whole.u32(FORMAT);
  whole.u32(headBytes.length);
  whole.u32(crc32c(headBytes));
  whole.bytes(headBytes);
  return whole.take();
}

/** Reads and verifies a snapshot's bytes; the state is a view of them. Throws Malformed. */
export function decodeSnapshot(bytes: Uint8Array, clusterId: string): DecodedSnapshot {
  const { state, verify } = parse(bytes, clusterId);
  return verify(crc32c(state));
}

/** As {@link decodeSnapshot}, without blocking for long. */
export async function decodeSnapshotInSteps(
  bytes: Uint8Array,
  clusterId: string,
  pause: Pause,
): Promise<DecodedSnapshot> {
  const { state, verify } = parse(bytes, clusterId);
  return verify(await checksumInSteps(state, pause));
}

/** Reads the head. `verify` takes the checksum of `state`. */
function parse(bytes: Uint8Array, clusterId: string): { state: Uint8Array; verify(sum: number): DecodedSnapshot } {
  if (!MAGIC.every((byte, i) => bytes[i] === byte)) throw new Malformed("not a snapshot", 0);
  const frame = new ByteReader(bytes.subarray(MAGIC.length));
  const format = frame.u32();
  if (format !== FORMAT) throw new Malformed(`snapshot format ${format}, this server reads ${FORMAT}`, 8);
  const length = frame.u32();
  const sum = frame.u32();
  const headBytes = bytes.subarray(HEAD_BYTES, HEAD_BYTES + length);
  if (headBytes.length !== length || crc32c(headBytes) !== sum) {
    throw new Malformed("checksum of a snapshot's head", HEAD_BYTES);
  }
  const head = new ByteReader(headBytes);
  const theirs = head.text();
  if (theirs !== clusterId) throw new Malformed(`snapshot of cluster ${theirs}`, HEAD_BYTES);
  const mark = readMark(head);
  const size = head.number();
  const stateSum = head.u32();
  const sealed = head.byte() === 1;
  const state = bytes.subarray(HEAD_BYTES + length, HEAD_BYTES + length + size);
  const verify = (found: number): DecodedSnapshot => {
    if (state.length === size && found === stateSum) return { mark, state, sealed };
    throw new Malformed("checksum of a snapshot's state", HEAD_BYTES + length);
  };
  return { state, verify };
}
