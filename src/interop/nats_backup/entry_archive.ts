/**
 * Reads the backup of nats-server 2.15: the stream's state, its consumers, its messages and an empty entry.
 *
 *     entry:  | name length | timestamp (zigzag) | sequence | headers length | payload length | name | headers | payload |
 */
import {
  JsonFields,
  type LoadedConsumer,
  type LoadedMessage,
  parseApiTime,
  WrongField,
} from "../../protocol/jetstream/mod.ts";
import { Malformed, VarintReader } from "../../protocol/bytes/varint.ts";
import { type ArchiveInput, BadArchive } from "./archive_input.ts";
import type { ArchiveEnd, ArchiveSink } from "./archive_sink.ts";
import { MetadataBudget } from "./metadata_budget.ts";

export const ENTRY_ARCHIVE_MAGIC = "NATSARC1";
/** Five varints. */
const HEAD_MAX = 50;
const ENTRY_MAX = 128 * 1024 * 1024;
const CONSUMER_PREFIX = "consumers/";
const decoder = new TextDecoder();
const reader = new VarintReader();

export async function readEntryArchive(input: ArchiveInput, sink: ArchiveSink): Promise<ArchiveEnd> {
  input.take(ENTRY_ARCHIVE_MAGIC.length);
  const budget = new MetadataBudget();
  const { last, lastTimestamp, consumerCount } = parsed(await readEntry(input), budget, (name, fields) => {
    if (name !== "state.json") throw new BadArchive("the archive does not begin with state.json");
    const time = parseApiTime(fields.text("last_ts") ?? "") ?? 0n;
    const consumerCount = fields.whole("consumer_count") ?? 0;
    return { last: fields.sequence("last_seq") ?? 0, lastTimestamp: time > 0n ? time : 0n, consumerCount };
  });
  const consumers: LoadedConsumer[] = [];
  while (consumers.length < consumerCount) consumers.push(parsed(await readEntry(input), budget, consumerOf));
  for (;;) {
    const entry = availableEntry(input) ?? await readEntry(input);
    if (entry.subject.length === 0 && entry.sequence === 0) return { last, lastTimestamp, consumers, isForeign: true };
    const added = sink.add(entry);
    if (added !== undefined) await added;
  }
}

async function readEntry(input: ArchiveInput): Promise<LoadedMessage> {
  await input.fill(HEAD_MAX);
  await input.fill(headOf(input.peek()).size);
  return takeEntry(input, headOf(input.peek()));
}

/** Returns the next entry if that needs no waiting. */
function availableEntry(input: ArchiveInput): LoadedMessage | undefined {
  if (input.available < HEAD_MAX) return undefined;
  const head = headOf(input.peek());
  return head.size <= input.available ? takeEntry(input, head) : undefined;
}

function headOf(bytes: Uint8Array) {
  try {
    reader.reset(bytes, 0, bytes.length);
    const nameLength = reader.readNumber();
    const zigzag = BigInt.asUintN(64, reader.readInt64());
    const sequence = reader.readNumber();
    const headersLength = reader.readNumber();
    const payloadLength = reader.readNumber();
    const name = reader.at;
    const size = name + nameLength + headersLength + payloadLength;
    if (size > ENTRY_MAX) throw new BadArchive(`an entry has ${size} bytes, and the maximum is ${ENTRY_MAX}`);
    const timestamp = (zigzag >> 1n) ^ -(zigzag & 1n);
    return { sequence, timestamp, name, headers: name + nameLength, payload: size - payloadLength, size };
  } catch (error) {
    if (!(error instanceof Malformed)) throw error;
    throw new BadArchive("the archive is incomplete or corrupt", { cause: error });
  }
}

function takeEntry(input: ArchiveInput, head: ReturnType<typeof headOf>): LoadedMessage {
  const bytes = input.take(head.size);
  return {
    sequence: head.sequence,
    timestamp: head.timestamp,
    subject: bytes.subarray(head.name, head.headers),
    headers: bytes.subarray(head.headers, head.payload),
    payload: bytes.subarray(head.payload),
  };
}

function parsed<T>(
  { subject, payload }: LoadedMessage,
  budget: MetadataBudget,
  read: (name: string, fields: JsonFields) => T,
): T {
  budget.takeName(subject);
  budget.takeJson(payload);
  const name = decoder.decode(subject);
  try {
    return read(name, new JsonFields(JSON.parse(decoder.decode(payload))));
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof WrongField)) throw error;
    throw new BadArchive(`${JSON.stringify(name)} in the archive is invalid: ${error.message}`, { cause: error });
  }
}

/** The archive has no creation times. Throws WrongField. */
function consumerOf(name: string, fields: JsonFields): LoadedConsumer {
  if (!name.startsWith(CONSUMER_PREFIX)) throw new BadArchive(`${JSON.stringify(name)} is not a consumer`);
  const state = new JsonFields(fields.value("state"));
  const pairOf = (key: string) => {
    const pair = new JsonFields(state.value(key) ?? {});
    return { consumer: pair.sequence("consumer_seq") ?? 0, stream: pair.sequence("stream_seq") ?? 0 };
  };
  const bySequence = (key: string) =>
    Object.entries(state.value(key) ?? {}).map(([text, value]: [string, unknown]) => {
      if (!/^\d{1,15}$/.test(text)) throw new WrongField(key);
      return { sequence: Number(text), value };
    });
  const pending = bySequence("pending").map(({ sequence, value }) => {
    const delivery = new JsonFields(value);
    const timestamp = BigInt(delivery.whole("Timestamp") ?? 0);
    return { sequence, consumerSequence: delivery.sequence("Sequence") ?? 0, timestamp };
  });
  const redelivered = bySequence("redelivered").map(({ sequence, value: count }) => {
    return { sequence, count: new JsonFields({ count }).sequence("count") ?? 0 };
  });
  return {
    ...{ name: name.slice(CONSUMER_PREFIX.length), config: fields.value("config"), created: 0n },
    state: { delivered: pairOf("delivered"), ackFloor: pairOf("ack_floor"), pending, redelivered },
  };
}
