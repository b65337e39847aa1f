/** Reads all of a store's files independently of the store, as a cross-check, and lists what is unreadable. */
import type { OpenFile } from "../../../src/ports/files.ts";
import type { RecoveredSubscription } from "../../../src/ports/store.ts";
import { MsgProto } from "../../../src/protocol/messages/client_messages.ts";
import type { ClientInfo } from "../../../src/protocol/messages/stored_records.ts";
import type { Offset, Sequence } from "../../../src/protocol/units.ts";
import { Malformed } from "../../../src/protocol/bytes/varint.ts";
import { join } from "../../../src/store/file/context.ts";
import {
  Checksum,
  CRC,
  crcProblem,
  ENTRY_SIZE,
  ENTRY_WORDS,
  entryOffset,
  entrySequence,
  HEADER_SIZE,
  IEEE,
  isZeroEntry,
  RecordScanner,
  SIZE,
  VERSION_SIZE,
} from "../../../src/store/file/format/mod.ts";
import { type Inspection, openStored, scanRecords } from "../../../src/store/file/inspect.ts";
import { ClientReplay, SubscriptionReplay } from "../../../src/store/file/records/mod.ts";

/** One slice, as read from its files. */
export interface SliceReport {
  readonly number: number;
  /** The range in its index or, without an index, in its data file. */
  readonly first: Sequence;
  readonly last: Sequence;
  readonly messages: number;
  readonly dataBytes: number;
  /** Bytes of the data file that no entry points to. */
  readonly deadBytes: number;
}

/** Called for each readable message, in the order of slices and their entries. Return `false` to stop. */
export type TakeMessage = (message: MsgProto, slice: number) => boolean;

/** The registered clients, as far as they can be read. */
export function inspectClients(inspection: Inspection): ClientInfo[] {
  const replay = new ClientReplay();
  scanRecords(
    inspection,
    join(inspection.directory, "clients.dat"),
    true,
    (type, bytes, start, end) => replay.apply(type, bytes, start, end),
  );
  return [...replay.clients.values()];
}

/** A channel's subscriptions with what is pending, as far as they can be read. */
export function inspectSubscriptions(inspection: Inspection, channel: string): RecoveredSubscription[] {
  const replay = new SubscriptionReplay();
  const path = join(join(inspection.directory, channel), "subs.dat");
  scanRecords(inspection, path, true, (type, bytes, start, end) => replay.apply(type, bytes, start, end));
  return replay.recovered();
}

/** A channel's slices in ascending order; every message is read, checked and handed to `take`. */
export function inspectMessages(
  inspection: Inspection,
  channel: string,
  take: TakeMessage = () => true,
): SliceReport[] {
  const directory = join(inspection.directory, channel);
  const names = inspection.files.list(directory).filter((entry) => entry.isFile).map((entry) => entry.name);
  const numbers: number[] = [];
  for (const name of names.filter((each) => each.startsWith("msgs.") && each.endsWith(".dat"))) {
    const middle = name.slice("msgs.".length, -".dat".length);
    if (/^\d{1,15}$/.test(middle)) numbers.push(Number(middle));
    else {inspection.onCorruption({
        file: join(directory, name),
        offset: 0,
        problem: `message log has an invalid name: ${name}`,
      });}
  }
  const reports: SliceReport[] = [];
  for (const number of numbers.sort((a, b) => a - b)) {
    const report = inspectSlice(
      inspection,
      join(directory, `msgs.${number}`),
      number,
      names.includes(`msgs.${number}.idx`),
      take,
    );
    if (report === undefined) break;
    if (report.messages > 0) reports.push(report);
  }
  return reports;
}

/** Returns `undefined` if `take` stopped the scan. */
function inspectSlice(
  inspection: Inspection,
  path: string,
  number: number,
  hasIndex: boolean,
  take: TakeMessage,
): SliceReport | undefined {
  const data = openStored(inspection, `${path}.dat`);
  const index = hasIndex ? openStored(inspection, `${path}.idx`) : undefined;
  const reader = new SliceReader(inspection, number, take);
  try {
    if (data === undefined) return reader.report(0);
    if (index === undefined || !reader.readByIndex(data, index)) reader.readByData(data);
    return reader.stopped ? undefined : reader.report(data.size());
  } finally {
    data?.close();
    index?.close();
  }
}

class SliceReader {
  stopped = false;
  #first: Sequence = 0;
  #last: Sequence = 0;
  #messages = 0;
  #used: number = VERSION_SIZE;
  readonly #inspection: Inspection;
  readonly #checksum: Checksum;
  readonly #number: number;
  readonly #take: TakeMessage;

  constructor(inspection: Inspection, number: number, take: TakeMessage) {
    this.#inspection = inspection;
    this.#checksum = inspection.checksum ?? new Checksum(IEEE);
    this.#number = number;
    this.#take = take;
  }

  report(dataBytes: number): SliceReport {
    const dead = Math.max(0, dataBytes - this.#used);
    return {
      number: this.#number,
      first: this.#first,
      last: this.#last,
      messages: this.#messages,
      dataBytes,
      deadBytes: dead,
    };
  }

  /** Follows the index; `false` if it lists nothing. */
  readByIndex(data: OpenFile, index: OpenFile): boolean {
    const words = new Uint32Array(ENTRY_WORDS);
    const bytes = new Uint8Array(words.buffer);
    for (let at = VERSION_SIZE; !this.stopped; at += ENTRY_SIZE) {
      const read = index.readAt(bytes, at);
      if (read === 0 || (read === ENTRY_SIZE && isZeroEntry(words, 0))) break;
      if (read < ENTRY_SIZE) {
        this.#inspection.onCorruption({ file: index.path, offset: at, problem: "unexpected EOF" });
        break;
      }
      const computed = this.#checksum.ofEntry(words, 0);
      if (computed === words[CRC]) this.#readEntry(data, index, at, words);
      else this.#inspection.onCorruption({ file: index.path, offset: at, problem: crcProblem(words[CRC]!, computed) });
    }
    return this.#messages > 0;
  }

  #readEntry(data: OpenFile, index: OpenFile, at: Offset, words: Uint32Array): void {
    this.#note(entrySequence(words, 0), HEADER_SIZE + words[SIZE]!);
    const offset = entryOffset(words, 0);
    const scanner = new RecordScanner(data, false, this.#checksum, offset);
    const problem = this.#problemOf(scanner, scanner.next());
    if (problem !== undefined) return this.#inspection.onCorruption({ file: data.path, offset, problem });
    if (scanner.size !== words[SIZE]) {
      const text = `expected size to be ${words[SIZE]}, got ${scanner.size}`;
      return this.#inspection.onCorruption({ file: index.path, offset: at, problem: text });
    }
    this.#decode(data, scanner, (message) => message.sequence === entrySequence(words, 0));
  }

  readByData(data: OpenFile): void {
    const scanner = new RecordScanner(data, false, this.#checksum);
    for (let found = scanner.next(); found !== "end" && found !== "zeros" && !this.stopped; found = scanner.next()) {
      const problem = this.#problemOf(scanner, found);
      if (problem !== undefined) return this.#inspection.onCorruption({ file: data.path, offset: scanner.at, problem });
      this.#decode(data, scanner, (message) => {
        this.#note(message.sequence, HEADER_SIZE + scanner.size);
        return true;
      });
    }
  }

  #problemOf(scanner: RecordScanner, found: string): string | undefined {
    if (found === "record") return undefined;
    if (found === "crc") return crcProblem(scanner.crc, scanner.computed);
    return found === "end" ? "EOF" : found === "torn" ? "unexpected EOF" : `no record (${found})`;
  }

  #decode(data: OpenFile, scanner: RecordScanner, check: (message: MsgProto) => boolean): void {
    try {
      const message = MsgProto.decode(scanner.bytes, scanner.start, scanner.start + scanner.size);
      if (!check(message)) throw new Malformed(`another message, ${message.sequence},`, scanner.start);
      if (!this.#take(message, this.#number)) this.stopped = true;
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      this.#inspection.onCorruption({ file: data.path, offset: scanner.at, problem: error.message });
    }
  }

  #note(sequence: Sequence, bytes: number): void {
    if (this.#messages++ === 0) this.#first = sequence;
    this.#last = sequence;
    this.#used += bytes;
  }
}
