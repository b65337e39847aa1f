/**
 * Who this node is in its cluster, kept beside the log as a small text that operators can read: written whole under
 * another name, synced, and renamed. It exists before anything else does, so that a join or a first start that was
 * interrupted goes on where it stopped.
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { crc32c } from "../wire/mod.ts";

/**
 * What this node remembers of itself. The fields from `removedAt` on are facts of their own, not the phases of one life: a
 * node that was removed may distrust its log and doubt its store, and a snapshot may arrive while it does.
 */
export interface MemberRecord {
  readonly clusterId: string;
  readonly nodeId: string;
  /** Drawn when this directory was made: a node that lost it is not the member it was. */
  readonly incarnation: string;
  /** 32 hexadecimal digits; empty while the cluster has none that this node knows. */
  readonly identity: string;
  /** The first voters, this node among them; empty for a node that joins. */
  readonly founders: readonly string[];
  /** The membership entry that took this node out; 0: none did. */
  readonly removedAt: number;
  /** The machine's boot at the last start, when the log is not synced; else empty. */
  readonly machineBoot: string;
  /** Whether the last stop was orderly. */
  readonly stopped: boolean;
  /** The log may lack what this node had acknowledged, and no leader has brought it in step since: it does not vote. */
  readonly distrusted: boolean;
  /** Meaningful while `distrusted`: the lost entries were fsynced, so absent members are awaited without a timeout. */
  readonly lostSynced?: true | undefined;
  /**
   * `due`: this node's state went its own way, and the next start begins anew. `begun`: it has, and what the store
   * holds is to be emptied. Absent otherwise.
   */
  readonly renewal?: "due" | "begun" | undefined;
  /**
   * The store may hold what does not belong to this log: the log is new and the store is not, or a snapshot's installation
   * was cut short. What the store holds is compared with other nodes' before it is kept.
   */
  readonly doubtful: boolean;
  /** This record is a new incarnation's: log, vote and snapshots beside it are the former one's and have to be set aside. */
  readonly settingAside: boolean;
  /** Identities that the cluster had before its membership was forced: a store that knows one of them belongs here. */
  readonly former: readonly string[];
  /** The membership is being forced; interrupted, that has to be done again before this node may start. */
  readonly forcing: boolean;
  /**
   * What a server of another make left here is to be taken over (`open`); has been, and its files are to be set aside
   * (`ended`); or all of that is done (`settled`). Absent where there was none.
   */
  readonly inheritance?: "open" | "ended" | "settled" | undefined;
}

const FORMAT = 1;
/** What records of earlier builds lack. */
const LATER_FIELDS = { doubtful: false, settingAside: false, former: [], forcing: false } as const;

/** The record of a node that has no past. */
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
    distrusted: false,
    ...LATER_FIELDS,
  };
}

/** Reads the record; `undefined` when there is none. Throws FileFailed naming what is wrong. */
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
    throw new FileFailed("other", path, `${path} is damaged or was edited: its checksum does not fit`);
  }
  const { format, ...record } = JSON.parse(body) as MemberRecord & { format: number };
  if (format !== FORMAT) {
    throw new FileFailed("other", path, `${path} has format ${format}, this server reads ${FORMAT}`);
  }
  return { ...LATER_FIELDS, ...record };
}

/** Writes the record durably. Throws FileFailed; the old one is then still there. */
export function writeMember(files: Files, path: string, record: MemberRecord): void {
  const body = JSON.stringify({ format: FORMAT, ...record }, undefined, 2) + "\n";
  const bytes = new TextEncoder().encode(body);
  const all = new TextEncoder().encode(`${body}# crc32c ${crc32c(bytes).toString(16)}\n`);
  replaceFile(files, path, (file) => file.writeAt(all, 0));
}
