/**
 * `server.dat`, the identity of the store. A standalone server depends on it. A cluster node has the same data in its
 * Raft log, and recreates the file if it is corrupt or missing.
 */
import { type Corruption, StoreFailed } from "../../ports/store.ts";
import { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { refusalOfFormat } from "../../protocol/store_format.ts";
import { scanRecords } from "./inspect.ts";
import { corruptionText, openOrCreate, recoveryFailure } from "./recovery/mod.ts";
import { type FileContext, join } from "./context.ts";
import type { FileHandle } from "./disk/mod.ts";
import { crcProblem, encodeRecord, HEADER_SIZE, payloadUntil, RecordScanner, VERSION_SIZE } from "./format/mod.ts";

/** The suffix of the saved corrupt file. */
const QUARANTINE_SUFFIX = ".damaged";
const REMEDY = "Move this file away, and the server rebuilds it";
/** `server.dat` is read first, and no file records the CRC polynomial, so a wrong polynomial shows up here. */
const CRC_REMEDY = `If the store was written with another -file_crc_poly, start with that one. Else: ${REMEDY}`;

export class ServerRecord {
  readonly #handle: FileHandle;
  readonly #context: FileContext;
  #isUnreadable = false;

  constructor(context: FileContext) {
    this.#context = context;
    this.#handle = context.openFiles.handle(join(context.options.directory, "server.dat"));
  }

  /**
   * Returns the record and any corruption, or `undefined` for an empty store. `hasChannels`: whether the store has
   * other data. Throws StoreFailed, with the Go server's texts, if the file is unusable and cannot be recreated.
   */
  read(
    hasChannels: () => boolean,
  ): { readonly info: ServerInfo | undefined; readonly corruption?: Corruption } | undefined {
    this.#isUnreadable = false;
    try {
      const info = readRecord(this.#handle, this.#context);
      if (info !== undefined) return { info };
      if (!hasChannels()) return undefined;
      throw new StoreFailed("refused", "no server state recovered but channels present");
    } catch (error) {
      const isCorrupt = error instanceof StoreFailed && (error.code === "corrupt" || error.code === "refused");
      if (isCorrupt && this.#isReplaceable(error)) return this.#readWithout(error, hasChannels);
      if (!isCorrupt || !this.#context.options.replicated) throw error;
      this.#isUnreadable = error.code === "corrupt";
      return { info: undefined, corruption: this.#corruptionOf(error) };
    }
  }

  /** Throws StoreFailed if a newer release has changed the store. {@link read} reports every other problem. */
  checkFormat(): void {
    const { ports: { files }, options: { directory }, checksum } = this.#context;
    if (!files.exists(this.#handle.path)) return;
    let refusal: string | undefined;
    scanRecords({ files, directory, checksum, onCorruption() {} }, this.#handle.path, false, (_type, ...record) => {
      refusal ??= refusalOfFormat(...record);
    });
    if (refusal !== undefined) throw new StoreFailed("refused", `store directory "${directory}": ${refusal}`);
  }

  /** Whether its checksum is wrong while that of `clients.dat` is right, which rules out a different polynomial. */
  #isReplaceable({ cause }: StoreFailed): boolean {
    const { options: { directory, replicated }, ports: { files }, openFiles, checksum } = this.#context;
    const isWrongSum = cause instanceof Error && cause.message.startsWith("corrupted data");
    const path = join(directory, "clients.dat");
    if (replicated || !isWrongSum || !files.exists(path)) return false;
    const clients = openFiles.handle(path);
    try {
      return new RecordScanner(clients.file, true, checksum).next() === "record";
    } catch (error) {
      if (error instanceof StoreFailed) return false;
      throw error;
    } finally {
      clients.close();
    }
  }

  /** Moves the corrupt file aside. A standalone server recreates it from its options, as it holds nothing else. */
  #readWithout(corruption: StoreFailed, hasChannels: () => boolean): ReturnType<ServerRecord["read"]> {
    const { ports: { files, log } } = this.#context;
    const { path } = this.#handle;
    log.error(
      `${corruptionText(corruption)}. It is rebuilt, and the corrupt one kept as "${path}${QUARANTINE_SUFFIX}"`,
    );
    this.#handle.close();
    files.rename(path, path + QUARANTINE_SUFFIX);
    return this.read(hasChannels);
  }

  #corruptionOf(refusal: StoreFailed): Corruption {
    const { path } = this.#handle;
    const kept = this.#isUnreadable ? `, and the corrupt one kept as "${path}${QUARANTINE_SUFFIX}"` : "";
    const setAside = () => `file "${path}" was rebuilt from what the cluster log knows${kept}`;
    return { text: corruptionText(refusal), refusal, harmless: true, setAside };
  }

  /** Replaces the file, keeping an unreadable one as `.damaged`. Durable if syncing is enabled. Throws FileFailed. */
  write(info: ServerInfo): void {
    const { ports: { files }, options: { directory, sync }, checksum, openFiles, directories } = this.#context;
    const { path } = this.#handle;
    this.#handle.close();
    if (this.#isUnreadable) files.rename(path, path + QUARANTINE_SUFFIX);
    this.#isUnreadable = false;
    openFiles.create(path, sync, encodeRecord(0, ServerInfo.encode(info), checksum));
    directories.keep(directory);
  }
}

/** Reads `server.dat`, creating it if it is missing. Returns `undefined` if it is empty. Throws StoreFailed. */
function readRecord(handle: FileHandle, context: FileContext): ServerInfo | undefined {
  openOrCreate(handle, context, 'unable to recover server file "server.dat"', REMEDY);
  const file = handle.file;
  const scanner = new RecordScanner(file, false, context.options.crc ? context.checksum : undefined);
  const found = scanner.next();
  if (found === "end") return undefined;
  const payload = payloadUntil(file, scanner, file.size(), context.checksum);
  try {
    // This also accepts a record of which only the size field is corrupt.
    if (payload !== undefined) return ServerInfo.decode(payload, 0, payload.length);
    if (found === "zeros") throw new Malformed("end of file padded with zeros", VERSION_SIZE);
    if (found === "torn" || found === "oversized") throw new Malformed("unexpected EOF", VERSION_SIZE);
    if (found === "crc") throw new Malformed(crcProblem(scanner.crc, scanner.computed), VERSION_SIZE);
    const expected = VERSION_SIZE + HEADER_SIZE + scanner.size;
    if (file.size() !== expected) {
      throw new Malformed(`incorrect file size, expected ${expected} bytes, got ${file.size()} bytes`, expected);
    }
    return ServerInfo.decode(scanner.bytes, scanner.start, scanner.start + scanner.size);
  } catch (error) {
    if (!(error instanceof Malformed)) throw error;
    throw recoveryFailure(
      `unable to recover server file "${handle.path}"`,
      new Error(error.reason, { cause: `file "${handle.path}", offset ${VERSION_SIZE}` }),
      found === "crc" ? CRC_REMEDY : REMEDY,
    );
  }
}
