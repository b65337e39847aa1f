/**
 * Keeps the ages of a backup's data if its server's clock was wrong. The target has its own elapsed time, so each time from
 * which a lifetime counts moves to where this host's clock would have put it.
 */
import { COPIED_HEAD, type CopiedChannel } from "../../../protocol/administration.ts";
import { joined, viewOf } from "../../../protocol/bytes/bytes.ts";
import { messagesIn } from "../../../protocol/messages/copied_messages.ts";
import type { MessageIdRecord, StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { storedFields, withTimeAndPayload } from "../../../protocol/messages/stored_fields.ts";
import {
  hasLifetimes,
  isSessionRecord,
  type Move,
  movedMillis,
  movedSession,
  moveOf,
} from "../../../protocol/moved_times.ts";
import type { Nanos } from "../../../protocol/units.ts";
import { Malformed } from "../../../protocol/bytes/varint.ts";
import { CommandFailed } from "../../command.ts";
import type { BackupRecord } from "./backup_file.ts";
import { shown } from "../table.ts";

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export class RestoredAges {
  /** The channels in which a message's timestamp has changed. */
  readonly changed = new Set<string>();
  readonly #now: Nanos;

  constructor(now: Nanos) {
    this.#now = now;
  }

  /** Every pass over a backup yields the same records. Throws CommandFailed. */
  *keptIn(records: Iterable<BackupRecord>): Generator<BackupRecord> {
    let channel: CopiedChannel | undefined, move: Move | undefined;
    for (const record of records) {
      if (record.kind === "channel") {
        channel = record.value;
        move = moveOf(channel, this.#now);
      }
      yield channel === undefined || move === undefined ? record : this.#checked(record, channel, move);
    }
  }

  #checked(record: BackupRecord, channel: CopiedChannel, move: Move): BackupRecord {
    try {
      return this.#moved(record, channel, move);
    } catch (error) {
      if (![Malformed, RangeError, SyntaxError, TypeError].some((kind) => error instanceof kind)) throw error;
      throw new CommandFailed(`the backup has an invalid "${record.kind}" record in channel ${shown(channel.name)}`);
    }
  }

  #moved(record: BackupRecord, channel: CopiedChannel, move: Move): BackupRecord {
    if (record.kind === "ids") {
      const ids = JSON.parse(decoder.decode(record.value)) as MessageIdRecord[];
      const moved = ids.map(([id, sequence, time]) => [id, sequence, movedMillis(sequence, time, move)]);
      return { kind: "ids", value: encoder.encode(JSON.stringify(moved)) };
    }
    // A plain channel has time fields in the backup only if it has a `max_age`.
    if (channel.stream !== undefined && !hasLifetimes(channel.stream as StreamConfig)) return record;
    if (record.kind === "channel" && channel.state?.lastTime !== undefined && channel.state.lastTime !== "0") {
      const lastTime = String(move(channel.last_seq, BigInt(channel.state.lastTime)));
      return { kind: "channel", value: { ...channel, state: { ...channel.state, lastTime } } };
    }
    if (record.kind === "sparse") return { kind: "sparse", value: this.#movedBatch(record.value, channel, move) };
    if (record.kind !== "messages") return record;
    const { first, bytes } = record.value;
    return { kind: "messages", value: { first, bytes: this.#movedBatch(bytes, channel, move) } };
  }

  #movedBatch(bytes: Uint8Array, channel: CopiedChannel, move: Move): Uint8Array {
    const pieces: Uint8Array[] = [];
    for (const stored of messagesIn(bytes)) {
      const message = this.#movedMessage(stored, channel, move);
      const head = new Uint8Array(COPIED_HEAD);
      viewOf(head).setUint32(0, message.length, true);
      pieces.push(head, message);
    }
    return joined(pieces);
  }

  #movedMessage(stored: Uint8Array, { name, stream }: CopiedChannel, move: Move): Uint8Array {
    const { sequence, timestamp, subject, payload } = storedFields(stored);
    const isSession = isSessionRecord(stream?.name, subject);
    const time = timestamp === 0n ? 0n : move(sequence, timestamp);
    if (time === timestamp && !isSession) return stored;
    if (time !== timestamp) this.changed.add(name);
    return withTimeAndPayload(stored, time, isSession ? movedSession(sequence, payload, move) : undefined);
  }
}
