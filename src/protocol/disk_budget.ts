/**
 * How a server divides a disk. Messages are admitted only into the space above a headroom, which is left to the work that
 * frees space. Everything that holds dead bytes is a share of the disk, so live data of half its size always leave room.
 */
import { MARKS, type Operation, type Publish } from "./operations/operations.ts";

const KIB = 1024, MIB = 1024 * KIB;
/** A disk has this many shares. */
const DISK_SHARES = 32;
const SHARE_MIN = 64 * KIB;
/** The default size of a slice, beyond which the margins need not grow. */
const MARGIN_MAX = 64 * MIB;
/** What a stored message takes beyond its packed form: a header, an index entry, its sequence and its timestamp. */
const MESSAGE_OVERHEAD = 64;
/** The directory and the first blocks of a channel's files. */
const CHANNEL_BYTES = 32 * KIB;
/** A write of this size that may use the headroom is never refused. */
const SMALL_WRITE = 64 * KIB;
/** What the state keeps of a stream, a consumer, a client or a subscription, beyond its configuration. */
const DEFINITION_OVERHEAD = 512;
/** The most that a commit may define if it is to count as a reader's: see {@link Demand.isForReader}. */
const READER_BYTES = 4 * KIB;
/** The size of the store's reserve on all but small disks. */
export const STORE_RESERVE_MAX = 8 * MIB;

/** The most bytes that each part may take. A setting may lower them. */
export interface DiskBudget {
  /** One slice of a channel. A compaction needs at most this much free space. */
  readonly slice: number;
  /** How far a file is extended ahead of its contents. */
  readonly preallocation: number;
  /** One file of a write-ahead log. */
  readonly logSegment: number;
  /** The Raft entries between two snapshots, and those that a snapshot retains. */
  readonly snapshotInterval: number;
  readonly trailingLog: number;
  /** The files that hold space against other programs: for the store's records, and for votes. */
  readonly storeReserve: number;
  readonly voteReserve: number;
  /** Half of the headroom. One half is for a compaction, the other for records and the log between two snapshots. */
  readonly margin: number;
}

/** A disk of unknown size has no limits. */
export function diskBudget(size = Infinity): DiskBudget {
  const share = Math.max(SHARE_MIN, Math.floor(size / DISK_SHARES));
  return {
    slice: share,
    preallocation: Math.floor(share / 16),
    logSegment: Math.floor(share / 2),
    snapshotInterval: 2 * share,
    trailingLog: share,
    storeReserve: 2 * share,
    voteReserve: share,
    margin: Math.min(share, MARGIN_MAX),
  };
}

/** Returns the size of the smallest disk whose share holds a message of `maxPayload` bytes. */
export function smallestDisk(maxPayload: number): number {
  return DISK_SHARES * Math.max(SHARE_MIN, Math.min(maxPayload, MARGIN_MAX));
}

/** The space that messages may take on a disk. */
export interface Room {
  /** Negative if the headroom is in use. */
  readonly bytes: number;
  /** See {@link DiskBudget.margin}. */
  readonly margin: number;
}

/** `owed` is the part of the free space that is promised to something else. */
export function roomOn({ free, size }: { readonly free: number; readonly size: number }, owed: number): Room {
  const { margin } = diskBudget(size);
  return { bytes: free - owed - 2 * margin, margin };
}

/** Whether dead bytes must be freed now, whatever that costs. */
export function isLow({ bytes, margin }: Room): boolean {
  return bytes < 2 * margin;
}

/** Whether only the space for a compaction is left. */
export function isExhausted({ bytes, margin }: Room): boolean {
  return bytes + margin <= 0;
}

/** What a publish has in addition if it deletes a key or an object on a full disk. Not replicated. */
export interface Deletion {
  readonly usesHeadroom: true;
  /** It adds at least as much as it removes, so it gets only a quarter of the headroom. */
  readonly freesNothing: boolean;
}

/** The space that operations ask for. */
export interface Demand {
  readonly bytes: number;
  /** See {@link Publish.usesHeadroom}. */
  readonly usesHeadroom: boolean;
  /** See {@link Deletion.freesNothing}. */
  readonly freesNothing?: boolean;
  /**
   * It defines a small consumer or the like, which a client may need to drain a stream after another program has filled the
   * disk. It gets all but half of the store's reserve.
   */
  readonly isForReader?: boolean;
}

export function fits(room: Room, { bytes, usesHeadroom, freesNothing, isForReader }: Demand): boolean {
  if (isForReader === true) return bytes <= room.bytes + 2 * room.margin + Math.min(room.margin, STORE_RESERVE_MAX / 2);
  if (usesHeadroom && freesNothing === true) return bytes <= room.bytes + room.margin / 2;
  return usesHeadroom ? bytes <= SMALL_WRITE || bytes <= room.bytes + room.margin : bytes <= room.bytes;
}

/** Returns what the operations add to a store, or `undefined` if they only change or remove what it has. */
export function demandOf(operations: readonly Operation[]): Demand | undefined {
  let bytes = 0;
  let usesHeadroom = true, freesNothing = false;
  for (const operation of operations) {
    if (operation.kind === "publish") bytes += packedBytes(operation) + operation.messages.count * MESSAGE_OVERHEAD;
    // The records are not counted, and the smallest are about as long as their overhead.
    else if (operation.kind === "load messages") bytes += 2 * operation.records.length;
    else if (operation.kind === "create channel") bytes += CHANNEL_BYTES;
    else continue;
    usesHeadroom &&= operation.kind === "publish" && operation.usesHeadroom === true;
    freesNothing ||= "freesNothing" in operation && operation.freesNothing === true;
  }
  const defined = definedBytes(operations);
  if (defined === 0) return bytes === 0 ? undefined : { bytes, usesHeadroom, freesNothing };
  const isForReader = bytes === 0 && defined <= READER_BYTES;
  return { bytes: bytes + defined, usesHeadroom, freesNothing: true, isForReader };
}

/** Returns by how much the operations may enlarge the state, and so every later snapshot. An update counts in full. */
export function definedBytes(operations: readonly Operation[]): number {
  let bytes = 0;
  for (const operation of operations) {
    const { kind } = operation;
    if (kind === "connect" || kind === "subscribe") bytes += DEFINITION_OVERHEAD;
    else if ((kind === "set stream" || kind === "set consumer") && operation.config !== "") {
      bytes += DEFINITION_OVERHEAD + new TextEncoder().encode(operation.config).length;
    }
  }
  return bytes;
}

export function packedBytes({ messages: { count, bounds } }: Publish): number {
  return (bounds[count * MARKS - 1] ?? 0) - (count === 0 ? 0 : bounds[0] ?? 0);
}
