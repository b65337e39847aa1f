/** The registered clients in `clients.dat`: additions and removals, appended at once. */
import { StoreFailed } from "../../../ports/store.ts";
import type { Millis, Offset } from "../../../protocol/units.ts";
import { ClientDelete, ClientInfo } from "../../../protocol/messages/stored_records.ts";
import { compactClients } from "./compaction.ts";
import { type FileContext, join } from "../context.ts";
import type { FileHandle } from "../disk/mod.ts";
import { encodeRecord, MAX_TYPED_PAYLOAD, VERSION_SIZE } from "../format/mod.ts";

/** The types of records. */
const ADD = 1, REMOVE = 2;

/** Applies records one after the other. */
export class ClientReplay {
  readonly clients = new Map<string, ClientInfo>();
  /** The number of removal records. */
  removals = 0;

  /** Throws Malformed, or an Error with the Go server's text for an unknown type. */
  apply(type: number, bytes: Uint8Array, start: Offset, end: Offset): void {
    if (type === ADD) {
      const client = ClientInfo.decode(bytes, start, end);
      this.clients.set(client.id, client);
    } else if (type === REMOVE) {
      this.clients.delete(ClientDelete.decode(bytes, start, end).id);
      this.removals++;
    } else throw new Error(`invalid client record type: ${type}`);
  }
}

export class ClientsLog {
  readonly handle: FileHandle;
  readonly #context: FileContext;
  #clients = new Map<string, ClientInfo>();
  #removals = 0;
  #end: Offset = VERSION_SIZE;
  #compactWanted = false;
  #compactedAt: Millis | undefined;

  constructor(context: FileContext) {
    this.#context = context;
    this.handle = context.openFiles.handle(join(context.options.directory, "clients.dat"));
  }

  get count(): number {
    return this.#clients.size;
  }

  /** Installs the recovered state. `end` is the offset after the last valid record. */
  adopt(replay: ClientReplay, end: Offset): void {
    this.#clients = replay.clients;
    this.#removals = replay.removals;
    this.#end = end;
    this.handle.unsynced = this.#context.unclean;
  }

  add(client: ClientInfo): void {
    this.#append(ADD, ClientInfo.encode(client), client.id);
    this.#clients.set(client.id, client);
  }

  remove(id: string): void {
    this.#append(REMOVE, ClientDelete.encode({ id }), id);
    this.#clients.delete(id);
    this.#removals++;
    this.#compactWanted = true;
  }

  #append(type: number, payload: Uint8Array, id: string): void {
    const { writer, checksum } = this.#context;
    writer.check();
    if (payload.length > MAX_TYPED_PAYLOAD) {
      throw new StoreFailed("refused", `client ${id.slice(0, 64)} takes ${payload.length} bytes`);
    }
    try {
      const record = encodeRecord(type, payload, checksum);
      this.handle.unsynced = true;
      this.handle.file.writeAt(record, this.#end);
      this.#end += record.length;
    } catch (error) {
      throw this.#failed(writer.writeFailed(error));
    }
  }

  /** Truncates the partial record after a failed write. */
  #failed(error: unknown): unknown {
    if (!(error instanceof StoreFailed) || error.code !== "full") return error;
    try {
      this.handle.file.truncate(this.#end);
    } catch (cause) {
      // The next record overwrites the partial one.
      this.#context.writer.writeFailed(cause);
    }
    return error;
  }

  /** Compacts the file once enough of its records are removals. Called about once per second. */
  compactIfDue(now: Millis): void {
    const { compact, compactMinSize, compactFragmentation, compactInterval } = this.#context.options;
    if (!compact || !this.#compactWanted) return;
    if (this.#compactedAt !== undefined && now - this.#compactedAt < compactInterval * 1000) return;
    const fragmentation = Math.floor(this.#removals * 100 / (this.#removals + this.#clients.size));
    if (this.#end - VERSION_SIZE < compactMinSize || fragmentation < compactFragmentation) return;
    this.#compactWanted = false;
    this.#compactedAt = now;
    this.compact();
  }

  /** Rewrites the file with the current clients. A failure is logged and leaves the old file in place. */
  compact(): void {
    try {
      this.#end = compactClients(this.#clients.values(), this.handle, ADD, this.#context);
      this.#removals = 0;
      this.#context.directories.keep(this.#context.options.directory);
    } catch (error) {
      this.#context.ports.log.error(
        `Unable to compact ${this.handle.path}: ${error instanceof Error ? error.message : error}`,
      );
    }
  }

  /** Yields the file if it needs an fsync. */
  *syncSteps() {
    if (this.handle.unsynced) yield [this.handle];
  }
}
