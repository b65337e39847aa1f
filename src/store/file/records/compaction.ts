/** Compacts record files by rewriting them with only their live records. */
import type { Offset } from "../../../protocol/units.ts";
import { ClientInfo, SubscriptionState } from "../../../protocol/messages/stored_records.ts";
import { type FileContext, join } from "../context.ts";
import type { FileHandle } from "../disk/mod.ts";
import { RecordScanner, VERSION_SIZE, versionBytes } from "../format/mod.ts";
import { RecordBuffer } from "./record_buffer.ts";
import { NEW, PENDING, SubscriptionReplay } from "./subscription_records.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** Records are read in steps of this many bytes, yielding to the event loop in between. */
const READ_STEP = 64 * 1024;
/** Live records are written in steps of this many bytes. */
const WRITE_CHUNK = 64 * 1024;

/** The interface that compaction needs from a log. */
export interface Compactable {
  readonly handle: FileHandle;
  /** Where the written records end. */
  readonly end: Offset;
  /** Writes the buffered records. No flush may be in flight. */
  drain(): void;
  /** Waits until no flush is in flight. */
  whenIdle(): Promise<void>;
}

/**
 * Compacts `subs.dat`, and passes the live state and the new end offset to `install` before any further append. A port's
 * error before that leaves the file unchanged.
 */
export async function compactSubscriptions(
  log: Compactable,
  context: FileContext,
  install: (replay: SubscriptionReplay, end: Offset) => void,
): Promise<void> {
  const replay = new SubscriptionReplay();
  const pauses = new Pauses(context.ports.clock);
  let at: Offset = VERSION_SIZE;
  while (at < log.end) {
    at = replayUntil(log, context, replay, at, Math.min(log.end, at + READ_STEP));
    await pauses.pause();
  }
  await log.whenIdle();
  // No await between here and the rename, so the new file includes all records appended in the meantime.
  log.drain();
  replayUntil(log, context, replay, at, log.end);
  install(replay, rewriteSubscriptions(replay, log.handle, context));
}

/** Rewrites `subs.dat` with these subscriptions and returns the new end offset. Throws the ports' errors. */
export function rewriteSubscriptions(
  { subscriptions }: Pick<SubscriptionReplay, "subscriptions">,
  handle: FileHandle,
  context: FileContext,
): Offset {
  return rewrite(context, handle, "subs", true, function* (buffer) {
    for (const { state, pending } of subscriptions.values()) {
      buffer.add(
        NEW,
        SubscriptionState.size(state),
        (into, offset) => SubscriptionState.encodeInto(state, into, offset),
      );
      for (const sequence of pending) {
        buffer.addPair(PENDING, state.id, sequence);
        yield;
      }
      yield;
    }
  });
}

function replayUntil(
  log: Compactable,
  context: FileContext,
  replay: SubscriptionReplay,
  from: Offset,
  until: Offset,
): Offset {
  const scanner = new RecordScanner(log.handle.file, true, context.checksum, from);
  let at = from;
  while (at < until) {
    const found = scanner.next();
    if (found !== "record") throw new Error(`${found} at offset ${scanner.at} of "${log.handle.path}"`);
    replay.apply(scanner.type, scanner.bytes, scanner.start, scanner.start + scanner.size);
    at = scanner.end;
  }
  return at;
}

/** Rewrites `clients.dat` and returns the new end offset. */
export function compactClients(
  clients: Iterable<ClientInfo>,
  handle: FileHandle,
  add: number,
  context: FileContext,
): Offset {
  return rewrite(context, handle, "clients.dat", false, function* (buffer) {
    for (const client of clients) {
      buffer.add(add, ClientInfo.size(client), (into, at) => ClientInfo.encodeInto(client, into, at));
      yield;
    }
  });
}

/** Rewrites a channel's `.notes` with one record of type `set` per key, and returns the new end offset. */
export function rewriteMetadata<T>(
  metadata: Iterable<T>,
  form: { size(entry: T): number; encodeInto(entry: T, into: Uint8Array, at: Offset): number },
  set: number,
  handle: FileHandle,
  context: FileContext,
): Offset {
  return rewrite(context, handle, "notes", true, function* (buffer) {
    for (const entry of metadata) {
      buffer.add(set, form.size(entry), (into, at) => form.encodeInto(entry, into, at));
      yield;
    }
  });
}

/**
 * Writes a temporary file in the root and renames it over the old one. `content` adds records and yields between them.
 * The caller fsyncs the directory.
 */
function rewrite(
  context: FileContext,
  handle: FileHandle,
  prefix: string,
  sync: boolean,
  content: (buffer: RecordBuffer) => Generator<void>,
): Offset {
  const { ports: { files, random }, options, checksum } = context;
  const temporary = join(options.directory, `${prefix}${random.below(0x1_0000_0000)}`);
  const buffer = new RecordBuffer(checksum);
  let end: Offset = VERSION_SIZE;
  const file = files.open(temporary, { mode: "new" });
  try {
    try {
      file.writeAt(versionBytes(), 0);
      const write = () => {
        file.writeAt(buffer.bytes, end);
        end += buffer.length;
        buffer.clear();
      };
      for (const _ of content(buffer)) if (buffer.length >= WRITE_CHUNK) write();
      write();
      if (sync || options.sync) file.syncNow();
    } finally {
      file.close();
    }
    handle.close();
    files.rename(temporary, handle.path);
  } catch (error) {
    files.remove(temporary);
    throw error;
  }
  handle.unsynced = false;
  return end;
}
