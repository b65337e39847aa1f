/**
 * How a server divides a disk. From the top: messages, a headroom, and a reserve that is held against other programs. The
 * reserve covers the largest step that frees space, and no write that can be refused reaches that part: see {@link FLOORS}.
 * Everything that holds dead bytes is a share of the disk, so live data of half its size always leave room.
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
/** The files of a new channel, and those that a write may add to a channel: a slice and `.first`. */
const CHANNEL_FILES = 8, SLICE_FILES = 3;
/** What the state keeps of a stream, a consumer, a client or a subscription, beyond its configuration. */
const DEFINITION_OVERHEAD = 512;
/** The most that a commit may define if it is to count as a reader's: see {@link FLOORS}. */
const READER_BYTES = 4 * KIB;
/** The part of the reserve that is for records, on all but small disks. */
export const STORE_RESERVE_MAX = 8 * MIB;
/**
 * The Raft log is freed by writing its messages to slices. They are admitted with both copies, so they fill at most half of the
 * shares, and a slice has two files.
 */
const BACKLOG_FILES = DISK_SHARES;
/** The number of files in the reserve. */
export const RESERVED_FILES = BACKLOG_FILES + 24;

/** The most bytes that each part may take. A setting may lower them. */
export interface DiskBudget {
  /** One new slice of a channel. */
  readonly slice: number;
  /** How far a file is extended ahead of its contents. */
  readonly preallocation: number;
  /** One file of a write-ahead log. */
  readonly logSegment: number;
  /** The Raft entries between two snapshots, and those that a snapshot retains. */
  readonly snapshotInterval: number;
  readonly trailingLog: number;
  /** The file that holds space for votes. */
  readonly voteReserve: number;
  /** The least headroom. It is for records, and for the log between two snapshots. */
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
  /** Negative if the headroom or the reserve is in use. */
  readonly bytes: number;
  /** See {@link DiskBudget.margin}. */
  readonly margin: number;
  /** How far the reserve lies below a room of 0. Release 1.6.0 omits it, and reports no less than `-margin` bytes. */
  readonly headroom?: number;
  /** The files that can be created, the reserved ones included. Absent if there is no limit. */
  readonly files?: number;
}

/** Returns the part of the reserve that is for records. */
export function recordReserve(margin: number): number {
  return Math.min(2 * margin, STORE_RESERVE_MAX);
}

/**
 * `owed` is the part of the free space that is promised to something else. `slice` is what the reserve has for a compaction.
 * While that is less than a margin, the headroom has the rest, so that a growing slice takes no room twice.
 */
export function roomOn(space: { free: number; size: number; freeFiles?: number }, owed: number, slice = 0): Room {
  const { margin } = diskBudget(space.size);
  const headroom = Math.max(margin, 2 * margin - slice);
  return { bytes: space.free - owed - headroom, margin, headroom, files: space.freeFiles ?? Infinity };
}

/**
 * How far each class of write may go down, on a standalone server, a leader and a follower alike: into the headroom, into the
 * reserve for records, and to how many files. Acks, purges, deletions and compactions are never refused, and have the rest.
 */
const FLOORS = {
  /** A new channel or stream. */
  channel: { headroom: 0, reserve: 0, files: RESERVED_FILES + 16 },
  message: { headroom: 0, reserve: 0, files: BACKLOG_FILES + 12 },
  /** A large definition, or a key's deletion that adds more than it removes. */
  addition: { headroom: 1 / 2, reserve: 0, files: BACKLOG_FILES + 12 },
  /** A small consumer, subscription or update, which a client may need to drain a stream. */
  reader: { headroom: 1, reserve: 1 / 4, files: 8 },
  /** Messages that free space, or that the disk already has. */
  removal: { headroom: 1, reserve: 2 / 4, files: 8 },
  /** The messages of a snapshot. A node with an equal disk must fit all that a leader has admitted, to commit a purge. */
  copy: { headroom: 1, reserve: 3 / 4, files: 6 },
} as const;

export type WriteClass = keyof typeof FLOORS;
/** From the highest floor to the lowest. */
const CLASSES = Object.keys(FLOORS) as WriteClass[];

/** The space that operations ask for. */
export interface Demand {
  readonly kind: WriteClass;
  readonly bytes: number;
  readonly files?: number;
}

export function fits(room: Room, { kind, bytes, files = 0 }: Demand): boolean {
  const [floor, reserve] = [FLOORS[kind], recordReserve(room.margin)];
  // A report at the limit of release 1.6.0 may hide any shortage, so only removals fit there.
  const { headroom = room.margin - FLOORS.reader.reserve * reserve } = room;
  return bytes <= room.bytes + floor.headroom * headroom + floor.reserve * reserve &&
    files <= (room.files ?? Infinity) - floor.files;
}

/** Returns the refusal of a demand that does not fit on the disk of `owner`. */
export function lackText(owner: string, room: Room | undefined, demand: Demand): string {
  const lacksFiles = room !== undefined && !fits({ ...room, bytes: Infinity }, demand);
  return `no space left on the disk of ${owner}${lacksFiles ? ": too few inodes are free" : ""}`;
}

/** Whether the class may go on while the reserve is in use. */
export function usesHeadroom({ kind }: Demand): boolean {
  return FLOORS[kind].headroom > 0;
}

/** Whether dead bytes must be freed now, whatever that costs. */
export function isLow(room: Room): boolean {
  return !fits(room, { kind: "channel", bytes: 2 * room.margin, files: CHANNEL_FILES });
}

/** Returns what the operations add, in the class with their highest floor, or `undefined` if they only change or remove. */
export function demandOf(operations: readonly Operation[]): Demand | undefined {
  let bytes = definedBytes(operations), files = 0;
  let kind: WriteClass = bytes > READER_BYTES ? "addition" : bytes > 0 ? "reader" : "removal";
  for (const operation of operations) {
    if (operation.kind === "publish") bytes += storedBytes(operation);
    // The records are not counted, and the smallest are about as long as their overhead.
    else if (operation.kind === "load messages") bytes += 2 * operation.records.length;
    else if (operation.kind === "create channel") bytes += CHANNEL_BYTES;
    else continue;
    files += filesOf(operation);
    const own = operation.kind === "create channel"
      ? "channel"
      : (operation.kind === "publish" && operation.writeClass) || "message";
    if (CLASSES.indexOf(own) < CLASSES.indexOf(kind)) kind = own;
  }
  return bytes === 0 ? undefined : { kind, bytes, files };
}

/** Returns how many files the operation may create. */
export function filesOf({ kind }: Operation): number {
  return kind === "create channel" ? CHANNEL_FILES : kind === "publish" || kind === "load messages" ? SLICE_FILES : 0;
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

/** Returns the space that the messages take in a store. */
export function storedBytes(publish: Pick<Publish, "messages">): number {
  return packedBytes(publish) + publish.messages.count * MESSAGE_OVERHEAD;
}

export function packedBytes({ messages: { count, bounds } }: Pick<Publish, "messages">): number {
  return (bounds[count * MARKS - 1] ?? 0) - (count === 0 ? 0 : bounds[0] ?? 0);
}
