/** Parses a stored message (MsgProto) that comes from outside the server. */
import { isErased } from "./erased_message.ts";
import type { LoadedMessage } from "../jetstream/streams/loaded_stream.ts";
import { HEADERS_TAG } from "./message_headers.ts";
import { VarintReader } from "../bytes/varint.ts";

const SEQUENCE_TAG = 1 << 3;
const SUBJECT_TAG = 2 << 3 | 2;
const REPLY_TAG = 3 << 3 | 2;
const DATA_TAG = 4 << 3 | 2;
const TIMESTAMP_TAG = 5 << 3;
const NONE = new Uint8Array(0);
const reader = new VarintReader();

/** Returns views of the fields. The subject is empty for a placeholder and for an erased message. Throws Malformed. */
export function storedFields(bytes: Uint8Array): LoadedMessage {
  let [sequence, timestamp] = [0, 0n];
  let subject: Uint8Array = NONE, headers: Uint8Array = NONE, payload: Uint8Array = NONE;
  let reply: Uint8Array | undefined;
  reader.reset(bytes, 0, bytes.length);
  while (!reader.done) {
    const tag = reader.readNumber();
    if (tag === SEQUENCE_TAG) sequence = reader.readNumber();
    else if (tag === TIMESTAMP_TAG) timestamp = reader.readInt64();
    else if (tag === SUBJECT_TAG) {
      subject = readBytes(bytes);
      if (isErased(bytes, reader.at, bytes.length)) subject = NONE;
    } else if (tag === REPLY_TAG) reply = readBytes(bytes);
    else if (tag === HEADERS_TAG) headers = readBytes(bytes);
    else if (tag === DATA_TAG) payload = readBytes(bytes);
    else reader.skip(tag & 7);
  }
  return { sequence, timestamp, subject, headers, payload, reply };
}

function readBytes(bytes: Uint8Array): Uint8Array {
  const { at } = reader;
  const length = reader.readNumber();
  reader.at = at;
  reader.skip(2);
  return bytes.subarray(reader.at - length, reader.at);
}
