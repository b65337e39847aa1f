/** A Go node's snapshots. Each is a folder with metadata and the state as one protobuf message. */
import { FileFailed, type Files } from "../../ports/files.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { Snapshot } from "./commands.ts";
import { crc64 } from "./crc64.ts";
import { GoFileCorrupt } from "./corruption.ts";
import type { Server } from "./log_entry.ts";

/** A snapshot's `meta.json`, as the Go server writes it. */
export interface SnapshotMeta {
  readonly Version: number;
  readonly ID: string;
  readonly Index: number;
  readonly Term: number;
  readonly Peers: string | null;
  readonly Configuration: {
    readonly Servers: readonly { readonly Suffrage: number; readonly ID: string; readonly Address: string }[];
  };
  readonly ConfigurationIndex: number;
  readonly Size: number;
  readonly CRC: string;
}

export interface FoundSnapshot {
  readonly index: number;
  readonly term: number;
  readonly members: readonly Server[];
  readonly content: Snapshot;
}

/** A larger snapshot is corrupt or would not fit in memory. */
const LARGEST = 1024 * 1024 * 1024;
const NAME = /^\d+-\d+-\d+$/;

/**
 * Returns the newest valid snapshot, or `undefined`. `onCorrupt` is called for each newer corrupt one. Throws FileFailed.
 */
export function newestSnapshot(
  files: Files,
  directory: string,
  onCorrupt: (failure: GoFileCorrupt) => void,
): FoundSnapshot | undefined {
  if (!files.exists(directory)) return undefined;
  const metas: { readonly path: string; readonly meta: SnapshotMeta }[] = [];
  for (const { name, isDirectory } of files.list(directory)) {
    if (!isDirectory || !NAME.test(name)) continue;
    checked(
      onCorrupt,
      () => metas.push({ path: `${directory}/${name}`, meta: readMeta(files, `${directory}/${name}`) }),
    );
  }
  metas.sort((a, b) =>
    b.meta.Term - a.meta.Term || b.meta.Index - a.meta.Index || (b.path < a.path ? -1 : b.path > a.path ? 1 : 0)
  );
  for (const { path, meta } of metas) {
    const content = checked(onCorrupt, () => readContent(files, `${path}/state.bin`, meta));
    if (content === undefined) continue;
    const members = meta.Configuration.Servers.map(({ ID, Address, Suffrage }) => ({
      id: ID,
      address: Address,
      suffrage: Suffrage,
    }));
    return { index: meta.Index, term: meta.Term, members, content };
  }
  return undefined;
}

function checked<T>(onCorrupt: (failure: GoFileCorrupt) => void, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof GoFileCorrupt)) throw error;
    onCorrupt(error);
    return undefined;
  }
}

function readMeta(files: Files, folder: string): SnapshotMeta {
  const path = `${folder}/meta.json`;
  const text = new TextDecoder().decode(readAll(files, path));
  let meta: SnapshotMeta;
  try {
    meta = JSON.parse(text) as SnapshotMeta;
  } catch (cause) {
    throw new GoFileCorrupt(path, 0, (cause as Error).message);
  }
  const isMeta = Number.isSafeInteger(meta?.Index) && Number.isSafeInteger(meta.Term) && meta.Version === 1 &&
    Array.isArray(meta.Configuration?.Servers) && typeof meta.CRC === "string";
  if (!isMeta) throw new GoFileCorrupt(path, 0, "it does not describe a snapshot of version 1");
  return meta;
}

function readContent(files: Files, path: string, meta: SnapshotMeta): Snapshot {
  const bytes = readAll(files, path);
  if (bytes.length !== meta.Size) {
    throw new GoFileCorrupt(path, Math.min(bytes.length, meta.Size), `${bytes.length} bytes instead of ${meta.Size}`);
  }
  if (btoa(String.fromCharCode(...crc64(bytes))) !== meta.CRC) {
    throw new GoFileCorrupt(path, 0, "its checksum does not fit");
  }
  const length = bytes.length < 4 ? -1 : new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
  if (length !== bytes.length - 4) throw new GoFileCorrupt(path, 0, "it ends early");
  try {
    return Snapshot.decode(bytes, 4);
  } catch (error) {
    if (!(error instanceof Malformed)) throw error;
    throw new GoFileCorrupt(path, error.at, error.reason);
  }
}

function readAll(files: Files, path: string): Uint8Array {
  let file;
  try {
    file = files.open(path, { mode: "read" });
  } catch (error) {
    if (!(error instanceof FileFailed) || error.code !== "not-found") throw error;
    throw new GoFileCorrupt(path, 0, "it is missing");
  }
  try {
    const size = file.size();
    if (size > LARGEST) throw new GoFileCorrupt(path, LARGEST, `${size} bytes are too many`);
    const bytes = new Uint8Array(size);
    return bytes.subarray(0, file.readAt(bytes, 0));
  } finally {
    file.close();
  }
}
