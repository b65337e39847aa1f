/** The commands in a Go node's log, and its snapshots: protobuf, with the Go server's field numbers. */
import { ConnectRequest, SubscriptionRequest } from "../../protocol/messages/client_messages.ts";
import {
  bool,
  bytes,
  int32,
  type Message,
  message,
  packed,
  repeated,
  string,
  uint64,
} from "../../protocol/bytes/schema.ts";
import { ClientInfo, SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Nanos, Offset, Sequence } from "../../protocol/units.ts";
import { Malformed, VarintReader } from "../../protocol/bytes/varint.ts";

export const OperationType = {
  publish: 0,
  subscribe: 1,
  removeSubscription: 2,
  closeSubscription: 3,
  sendAndAck: 4,
  connect: 6,
  disconnect: 7,
  deleteChannel: 8,
} as const;

const Subscribe = message({ request: repeated(1, SubscriptionRequest), ackInbox: string(2), id: uint64(3) });
const Unsubscribe = message({ clientId: string(1), subject: string(2), inbox: string(3), durableName: string(4) });
const SentAndAcked = message({ channel: string(1), ackInbox: string(2), sent: packed(3), acknowledged: packed(4) });
const Connect = message({ request: repeated(1, ConnectRequest), refresh: bool(2) });

/** Any command except a publish, which {@link readPublish} reads. Singular submessages are declared as lists of one. */
export const Operation = message({
  type: int32(1),
  subscribe: repeated(3, Subscribe),
  unsubscribe: repeated(4, Unsubscribe),
  sentAndAcked: repeated(5, SentAndAcked),
  connect: repeated(7, Connect),
  disconnect: repeated(8, message({ clientId: string(1) })),
  channel: string(9),
  channelId: uint64(10),
});
export type Operation = Message<typeof Operation>;
export type Subscribe = Message<typeof Subscribe>;
export type Unsubscribe = Message<typeof Unsubscribe>;
export type SentAndAcked = Message<typeof SentAndAcked>;

const SubscriptionSnapshot = message({ state: repeated(1, SubscriptionState), pending: packed(2) });

const ChannelSnapshot = message({
  channel: string(1),
  first: uint64(2),
  last: uint64(3),
  subscriptions: repeated(4, SubscriptionSnapshot),
  nextSubscriptionId: uint64(5),
  channelId: uint64(6),
});

/** `padding`: zeros up to a total of 1800 bytes, because the Go server derives the transfer timeout from the size. */
export const Snapshot = message({
  clients: repeated(1, ClientInfo),
  channels: repeated(2, ChannelSnapshot),
  padding: bytes(3),
});
export type Snapshot = Message<typeof Snapshot>;
export type ChannelSnapshot = Message<typeof ChannelSnapshot>;

/** Messages of one channel with consecutive sequences. */
export interface Publish {
  readonly channel: string;
  readonly channelId: number;
  readonly first: Sequence;
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
}

/** Receives each message in its stored form (MsgProto). */
export type MessageTaker = (sequence: Sequence, bytes: Uint8Array, start: Offset, end: Offset) => void;

/** Whether a command is a publish: its type is 0, which is left out. */
export function isPublish(data: Uint8Array): boolean {
  return data.length > 0 && data[0] !== 0x08;
}

const outer = new VarintReader(), inner = new VarintReader(), field = new VarintReader();

/**
 * Reads a publish without allocating an object per message. Returns `undefined` if it has no messages. Throws
 * Malformed.
 */
export function readPublish(data: Uint8Array, take?: MessageTaker): Publish | undefined {
  let channel = "";
  let channelId = 0;
  let first = 0;
  let last = 0;
  let lastStart = 0;
  let lastEnd = 0;
  outer.reset(data, 0, data.length);
  while (!outer.done) {
    const tag = outer.readNumber();
    if (tag === 10 * 8) channelId = outer.readNumber();
    else if (tag !== 2 * 8 + 2) outer.skip(tag & 7);
    else {
      const length = outer.readNumber();
      const end = outer.at + length;
      if (end > data.length) throw new Malformed("a batch ends early", outer.at);
      inner.reset(data, outer.at, end);
      while (!inner.done) {
        const messageTag = inner.readNumber();
        if (messageTag !== 1 * 8 + 2) {
          inner.skip(messageTag & 7);
          continue;
        }
        const size = inner.readNumber();
        const start = inner.at;
        if (start + size > end) throw new Malformed("a message ends early", start);
        const sequence = sequenceOf(data, start, start + size);
        if (first === 0) {
          first = sequence;
          channel = subjectOf(data, start, start + size);
        } else if (sequence !== last + 1) throw new Malformed(`message ${sequence} after ${last}`, start);
        last = sequence;
        lastStart = start;
        lastEnd = start + size;
        take?.(sequence, data, start, start + size);
        inner.at = start + size;
      }
      outer.at = end;
    }
  }
  if (first === 0) return undefined;
  return { channel, channelId, first, last, lastTimestamp: timestampOf(data, lastStart, lastEnd) };
}

function sequenceOf(data: Uint8Array, start: Offset, end: Offset): Sequence {
  field.reset(data, start, end);
  while (!field.done) {
    const tag = field.readNumber();
    if (tag === 8) return field.readNumber();
    field.skip(tag & 7);
  }
  throw new Malformed("a message without a sequence", start);
}

function subjectOf(data: Uint8Array, start: Offset, end: Offset): string {
  field.reset(data, start, end);
  while (!field.done) {
    const tag = field.readNumber();
    if (tag !== 2 * 8 + 2) {
      field.skip(tag & 7);
      continue;
    }
    const length = field.readNumber();
    return new TextDecoder().decode(data.subarray(field.at, Math.min(end, field.at + length)));
  }
  throw new Malformed("a message without a subject", start);
}

function timestampOf(data: Uint8Array, start: Offset, end: Offset): Nanos {
  field.reset(data, start, end);
  while (!field.done) {
    const tag = field.readNumber();
    if (tag === 5 * 8) return field.readInt64();
    field.skip(tag & 7);
  }
  return 0n;
}
