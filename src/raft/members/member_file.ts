/**
 * The member record: this node's identity in its cluster, as a small readable file that is replaced atomically. It is
 * created before any other file, so that an interrupted join or first start can resume.
 */
import { FileFailed, type Files, isShortage } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { crc32c } from "../wire/mod.ts";

/**
 * The fields from `removedAt` on are independent flags, not phases. For example, a removed node may distrust its log
 * and have an unverified store while a snapshot arrives.
 */
export interface MemberRecord {
  readonly clusterId: string;
  readonly nodeId: string;
  /** Drawn when the directory was created. A node that has lost it is no longer the same member. */
  readonly incarnation: string;
  /** 32 hexadecimal digits; empty until this node knows the cluster's identity. */
  readonly identity: string;
  /** The initial voters, including this node. Empty for a node that joins. */
  readonly founders: readonly string[];
  /** The index of the entry that removed this node, or 0. */
  readonly removedAt: number;
  /** The machine's boot id at the last start if `sync` is off, otherwise empty. */
  readonly machineBoot: string;
  /** Whether the last shutdown was clean. */
  readonly stopped: boolean;
  /** The log may lack acknowledged entries and no leader has repaired it yet, so this node does not vote. */
  readonly isLogDistrusted: boolean;
  /** Meaningful while `isLogDistrusted`: the lost entries were fsynced, so absent members are awaited without a timeout. */
  readonly lostSynced?: true | undefined;
  /**
   * `due`: the state has diverged, and the next start discards it. `begun`: the Raft state is discarded, and the store
   * still has to be emptied.
   */
  readonly renewal?: "due" | "begun" | undefined;
  /**
   * The store is unverified: the log is newer than the store, or the installation of a snapshot was interrupted. Its
   * messages are kept only if other nodes hold the same.
   */
  readonly isStoreUnverified: boolean;
  /** This record belongs to a new incarnation, and the old log, vote and snapshots still have to be quarantined. */
  readonly settingAside: boolean;
  /** The cluster's identities before its membership was forced. A store with one of them belongs to this cluster. */
  readonly former: readonly string[];
  /** The membership is being forced. After an interruption, that must be repeated before the node can start. */
  readonly forcing: boolean;
  /** While `forcing`: the channels whose messages may be deleted already, although the log still has them. */
  readonly deleting?: readonly string[] | undefined;
  /**
   * A Go server's state is still to be imported (`open`), is imported but its files are not yet archived (`ended`), or
   * both are done (`settled`). Absent if there was none.
   */
  readonly inheritance?: "open" | "ended" | "settled" | undefined;
}

const FORMAT = 1;
/** The fields whose names in the file, which earlier releases read too, differ from those in the record. */
const STORED_NAMES = new Map([["isLogDistrusted", "distrusted"], ["isStoreUnverified", "doubtful"]]);
const RECORD_NAMES = new Map([...STORED_NAMES].map(([name, stored]) => [stored, name]));
/** Defaults for the fields that records of earlier releases lack. */
const LATER_FIELDS = { isStoreUnverified: false, settingAside: false, former: [], forcing: false } as const;

/** Returns the record of a node without state. */
export function newMember(clusterId: string, nodeId: string, incarnation: string): MemberRecord {
  return {
    clusterId,
    nodeId,
    incarnation,
    identity: "",
    founders: [],
    removedAt: 0,
    machineBoot: "",
    stopped: true,
    isLogDistrusted: false,
    ...LATER_FIELDS,
  };
}

/** Returns the record, or `undefined` if there is none. Throws FileFailed if it is corrupt. */
export function readMember(files: Files, path: string): MemberRecord | undefined {
  if (!files.exists(path)) return undefined;
  const file = files.open(path, { mode: "read" });
  const bytes = new Uint8Array(file.size());
  try {
    file.readAt(bytes, 0);
  } finally {
    file.close();
  }
  const text = new TextDecoder().decode(bytes);
  const end = text.lastIndexOf("\n# crc32c ");
  const body = text.slice(0, end + 1);
  if (end < 0 || text.slice(end + 10).trim() !== crc32c(new TextEncoder().encode(body)).toString(16)) {
    throw new FileFailed("other", path, `${path} is corrupt or was edited: its checksum does not fit`);
  }
  const { format, ...record } = renamed(JSON.parse(body), RECORD_NAMES) as MemberRecord & { format: number };
  if (format !== FORMAT) {
    throw new FileFailed("other", path, `${path} has format ${format}, this server reads ${FORMAT}`);
  }
  return { ...LATER_FIELDS, ...record };
}

/** Writes the record durably. Throws FileFailed, after which the old record is intact. */
export function writeMember(files: Files, path: string, record: MemberRecord): void {
  const body = JSON.stringify({ format: FORMAT, ...renamed(record, STORED_NAMES) }, undefined, 2) + "\n";
  const bytes = new TextEncoder().encode(body);
  const all = new TextEncoder().encode(`${body}# crc32c ${crc32c(bytes).toString(16)}\n`);
  replaceFile(files, path, (file) => file.writeAt(all, 0));
  holdSpace(files, path, 2 * all.length);
}

/**
 * Leaves a temporary file whose space the next replacement reuses. Committed messages can use up the reserve, and a node
 * must write this record before it may drop them for a snapshot.
 */
function holdSpace(files: Files, path: string, size: number): void {
  try {
    const file = files.open(`${path}.new`, { mode: "empty" });
    try {
      file.writeAt(new Uint8Array(size).fill(0x20), 0);
    } finally {
      file.close();
    }
  } catch (error) {
    if (!isShortage(error)) throw error;
  }
}

function renamed(fields: object, names: ReadonlyMap<string, string>): object {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [names.get(name) ?? name, value]));
}
