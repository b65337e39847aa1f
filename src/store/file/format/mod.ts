/**
 * The bytes of the files, as `../FORMAT.md` describes them: versions, records, index entries, checksums.
 * Knows one record or entry at a time.
 * Must not know which files there are, or what a record says.
 */
export { Checksum, IEEE } from "./checksum.ts";
export {
  CRC,
  ENTRY_SIZE,
  ENTRY_WORDS,
  entryBytes,
  entryEnd,
  entryOffset,
  entrySequence,
  isZeroEntry,
  placeEntry,
  sealEntry,
  SIZE,
  TIME_HIGH,
  TIME_LOW,
} from "./message_index.ts";
export {
  crcProblem,
  encodeRecord,
  type Found,
  HEADER_SIZE,
  hex32,
  MAX_PAYLOAD,
  MAX_TYPED_PAYLOAD,
  RecordScanner,
  VERSION_SIZE,
  versionBytes,
  versionProblem,
  writeHeader,
} from "./record.ts";
export { nextRecord, payloadUntil } from "./record_search.ts";
