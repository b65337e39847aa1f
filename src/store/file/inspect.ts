/**
 * Reads the identity and channel list of a store directory offline. Nothing is written, repaired or locked, and read
 * errors are reported instead of thrown.
 */
import { FileFailed, type Files, type OpenFile } from "../../ports/files.ts";
import { ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { Offset } from "../../protocol/units.ts";
import { Checksum, crcProblem, IEEE, RecordScanner, VERSION_SIZE, versionProblem } from "./format/mod.ts";
import { listChannelFolders } from "./channel_folder.ts";
import { join } from "./context.ts";
import { SEGMENT_NAMES } from "./wal/mod.ts";
import { fileSize } from "../../ports/whole_file.ts";

/** A problem in a file, and its location. */
export interface Corruption {
  readonly file: string;
  readonly offset: Offset;
  readonly problem: string;
}

/** The parameters of an inspection. */
export interface Inspection {
  readonly files: Files;
  readonly directory: string;
  /** Defaults to the IEEE polynomial. */
  readonly checksum?: Checksum;
  /** Called for each problem found. */
  readonly onCorruption: (corruption: Corruption) => void;
}

/** The names of the channels' directories. */
export function listChannels({ files, directory, onCorruption }: Inspection): string[] {
  return listChannelFolders(
    files,
    directory,
    (file, { message }) => onCorruption({ file, offset: 0, problem: message }),
  );
}

/** The server's identity; `undefined` if there is none that can be read. */
export function inspectServer(inspection: Inspection): ServerInfo | undefined {
  let info: ServerInfo | undefined;
  scanRecords(inspection, join(inspection.directory, "server.dat"), false, (_type, bytes, start, end) => {
    info ??= ServerInfo.decode(bytes, start, end);
  });
  return info;
}

/**
 * Returns the server record if a cluster node wrote the store and no standalone server has used it since, otherwise
 * `undefined`.
 */
export function inspectNode(files: Files, directory: string, crcPolynomial: number): ServerInfo | undefined {
  const path = join(directory, "server.dat");
  if (!files.exists(path)) return undefined;
  const info = inspectServer({ files, directory, checksum: new Checksum(crcPolynomial), onCorruption() {} });
  if (info === undefined || info.nodeId === "") return undefined;
  // Earlier releases and the Go server do not record the mode, but a cluster node stores no clients here.
  const isNode = info.mode === "" ? !hasRecords(files, join(directory, "clients.dat")) : info.mode === "clustered";
  return isNode ? info : undefined;
}

/** Whether a crash has left a write-ahead log. */
export function hasWriteAheadLog(files: Files, directory: string): boolean {
  return SEGMENT_NAMES.some((name) => files.exists(join(directory, name)));
}

function hasRecords(files: Files, path: string): boolean {
  return files.exists(path) && fileSize(files, path) > VERSION_SIZE;
}

/** Opens a file for reading. A missing file or a wrong version is reported to `onCorruption`. */
export function openStored({ files, onCorruption }: Inspection, path: string): OpenFile | undefined {
  try {
    const file = files.open(path, { mode: "read" });
    const version = new Uint8Array(VERSION_SIZE);
    const problem = versionProblem(version, file.readAt(version, 0));
    if (problem === undefined) return file;
    file.close();
    onCorruption({ file: path, offset: 0, problem });
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
    onCorruption({ file: path, offset: 0, problem: error.message });
  }
  return undefined;
}

/** Reads a file's records up to the first unreadable one. */
export function scanRecords(
  inspection: Inspection,
  path: string,
  typed: boolean,
  take: (type: number, bytes: Uint8Array, start: Offset, end: Offset) => void,
): void {
  const file = openStored(inspection, path);
  if (file === undefined) return;
  const scanner = new RecordScanner(file, typed, inspection.checksum ?? new Checksum(IEEE));
  try {
    for (let found = scanner.next(); found !== "end" && found !== "zeros"; found = scanner.next()) {
      if (found === "crc") throw new Error(crcProblem(scanner.crc, scanner.computed));
      if (found !== "record") throw new Error("unexpected EOF");
      take(scanner.type, scanner.bytes, scanner.start, scanner.start + scanner.size);
    }
  } catch (error) {
    inspection.onCorruption({
      file: path,
      offset: scanner.at,
      problem: error instanceof Error ? error.message : String(error),
    });
  } finally {
    file.close();
  }
}
