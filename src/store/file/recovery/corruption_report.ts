/** Log lines that describe a corrupt file to the operator. */
import type { Log } from "../../../ports/log.ts";
import type { Offset } from "../../../protocol/units.ts";
import { HEADER_SIZE, hex32, MAX_PAYLOAD, type RecordScanner } from "../format/mod.ts";
import { writeU32 } from "../../../protocol/bytes/bytes.ts";

const BYTES_PER_LINE = 20;
/** Only the beginning of a large record is shown. */
const MAX_SHOWN_BYTES = 64 * BYTES_PER_LINE;

/** Reports a torn last record. `cut`: the file will be truncated there. */
export function reportTorn(
  log: Log,
  path: string,
  root: string,
  typed: boolean,
  found: RecordScanner,
  cut: boolean,
): void {
  log.error(`Unexpected EOF for file "${path}"`);
  if (!cut) {
    log.error(`Make a copy of the whole store "${root}", then start once with -file_truncate_bad_eof:`);
    log.error(`it cuts this file off at offset ${found.at}, and what follows is lost. This is the record there:`);
  }
  dump(log, typed, found);
  if (cut) return;
  if (found.headerPresent < HEADER_SIZE) {
    log.error(`record header expected to be ${HEADER_SIZE} bytes, only read ${found.headerPresent}`);
  } else log.error(`record payload expected to be ${found.size} bytes, only read ${found.present}`);
}

/** Reports a truncation. */
export function reportCut(log: Log, path: string, offset: Offset): void {
  log.notice(`File "${path}" has been truncated to offset: ${offset}`);
  log.notice("Recovery resumes...");
}

/** Reports a corrupt record. */
export function reportCorrupt(log: Log, path: string, typed: boolean, found: RecordScanner, problem: string): void {
  log.error(`Corrupted record in file "${path}": ${problem}`);
  dump(log, typed, found);
}

function dump(log: Log, typed: boolean, found: RecordScanner): void {
  log.error("Record header:");
  log.error(" Bytes:");
  log.error(hex(headerBytes(typed, found)));
  if (found.headerPresent < HEADER_SIZE) return;
  if (typed) log.error(` Type: ${found.type}`);
  log.error(` Size: ${found.size}`);
  log.error(` CRC : ${hex32(found.crc)}`);
  log.error("Record payload:");
  const payload = found.bytes.subarray(found.start, found.start + Math.min(found.present, MAX_SHOWN_BYTES));
  for (let at = 0; at < payload.length; at += BYTES_PER_LINE) {
    log.error(dumpLine(payload.subarray(at, at + BYTES_PER_LINE)));
  }
  if (found.present > MAX_SHOWN_BYTES) log.error(`... ${found.present - MAX_SHOWN_BYTES} more bytes`);
}

function headerBytes(typed: boolean, found: RecordScanner): Uint8Array {
  if (found.headerPresent < HEADER_SIZE) return found.bytes.subarray(found.start - found.headerPresent, found.start);
  const bytes = new Uint8Array(HEADER_SIZE);
  writeU32(bytes, 0, typed ? found.type * 0x1000000 + found.size : found.size);
  writeU32(bytes, 4, found.crc);
  return bytes;
}

function dumpLine(bytes: Uint8Array): string {
  const text = Array.from(bytes, (byte) => byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".").join("");
  return `${hex(bytes).padEnd(BYTES_PER_LINE * 3 - 1)} - ${text}`;
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** The error text for a record size above MAX_PAYLOAD. */
export function oversizedProblem(size: number): string {
  return `record of ${size} bytes, more than any can have (${MAX_PAYLOAD})`;
}
