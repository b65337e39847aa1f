/**
 * Fingerprints of client requests. NATS gives a request no id, so the nodes of a cluster identify it by a 51-bit hash of
 * its content and reply subject. Keys are written to the Raft log: a change of the hash breaks matching during an upgrade.
 */
import { MessageParts } from "../messages/message_headers.ts";
import { MARKS, type Operation, type PackedMessages } from "./operations.ts";

/** A hash whose two lowest bits are a {@link RequestKind}. */
export type RequestKey = number;

export const RequestKind = { streamPublish: 0, streamPublishWithoutReply: 1, stan: 2, api: 3 } as const;
export type RequestKind = typeof RequestKind[keyof typeof RequestKind];

/** The offsets of a received message in its buffer. */
interface Received {
  readonly buffer: Uint8Array;
  readonly replyStart: number;
  readonly replyEnd: number;
  readonly headersStart: number;
  readonly payloadStart: number;
  readonly payloadEnd: number;
}

/** A reply subject nearly identifies a request, so only this many bytes at each end of its payload are hashed. */
const SAMPLE_BYTES = 128;
/** The leader may change the case of a header value before it proposes a message. */
const IGNORE_CASE = 0x20202020;

const encoder = new TextEncoder();
const parts = new MessageParts();
/** The two lanes of the hash that is being computed. */
const lanes = new Int32Array(2);

export function kindOfKey(key: RequestKey): RequestKind {
  return (key & 3) as RequestKind;
}

/** The seed for the keys of publishes to the stream that `channel` stores. */
export function streamSeed(channel: string): number {
  let seed = 0;
  for (let i = 0; i < channel.length; i++) seed = Math.imul(seed ^ channel.charCodeAt(i), 0x01000193);
  return seed;
}

/** The key of a JetStream publish as it arrives. `subject` is the subject under which it is stored. */
export function streamPublishKey(seed: number, subject: Uint8Array, message: Received): RequestKey {
  const { buffer, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
  begin(seed);
  add(subject, 0, subject.length);
  add(buffer, replyStart, replyEnd);
  add(buffer, headersStart, payloadStart, IGNORE_CASE);
  return endWithPayload(buffer, payloadStart, payloadEnd, replyEnd > replyStart);
}

/** The {@link streamPublishKey} of message `i` of a log entry. */
export function packedStreamPublishKey(seed: number, { bytes, bounds }: PackedMessages, i: number): RequestKey {
  const mark = i * MARKS;
  parts.find(bytes, bounds[mark]!, bounds[mark + 1]!);
  begin(seed);
  add(bytes, parts.subjectStart, parts.subjectEnd);
  add(bytes, bounds[mark + 2]!, bounds[mark + 3]!);
  add(bytes, parts.headersStart, parts.headersEnd, IGNORE_CASE);
  return endWithPayload(bytes, parts.dataStart, parts.dataEnd, bounds[mark + 3]! > bounds[mark + 2]!);
}

/** The key of a STAN request. Only publishes have a guid. */
export function stanKey(
  bytes: Uint8Array,
  replyStart: number,
  replyEnd: number,
  guidStart = 0,
  guidEnd = 0,
): RequestKey {
  begin(0);
  add(bytes, replyStart, replyEnd);
  add(bytes, guidStart, guidEnd);
  return end(RequestKind.stan);
}

/** The {@link stanKey} of message `i` of a batch or log entry. */
export function packedStanKey({ bytes, bounds }: PackedMessages, i: number): RequestKey {
  const mark = i * MARKS;
  return stanKey(bytes, bounds[mark + 2]!, bounds[mark + 3]!, bounds[mark + 1]!, bounds[mark + 2]!);
}

/** The key of a JetStream API request. */
export function apiKey(reply: Uint8Array, content: string): RequestKey {
  const bytes = encoder.encode(content);
  begin(0);
  add(reply, 0, reply.length);
  add(bytes, 0, bytes.length);
  return end(RequestKind.api);
}

/** The key of a STAN request by its content, which the operation that it causes has too. It is not written to the log. */
export function contentKey(kind: Operation["kind"], clientId: string, channel = "", inbox = ""): RequestKey {
  const bytes = encoder.encode(`${kind} ${clientId} ${channel} ${inbox}`);
  return stanKey(bytes, 0, bytes.length);
}

/** Returns the {@link contentKey} of the request that caused an operation, or `undefined` if none is buffered. */
export function operationKey(operation: Operation): RequestKey | undefined {
  switch (operation.kind) {
    case "connect":
      return contentKey(operation.kind, operation.clientId, "", operation.heartbeatInbox);
    case "disconnect":
      return contentKey(operation.kind, operation.clientId);
    case "subscribe":
    case "unsubscribe":
      return contentKey(operation.kind, operation.clientId, operation.channel, operation.inbox);
    default:
      return undefined;
  }
}

function endWithPayload(bytes: Uint8Array, from: number, to: number, hasReply: boolean): RequestKey {
  if (hasReply && to - from > 2 * SAMPLE_BYTES) {
    lanes[0]! ^= to - from;
    add(bytes, from, from + SAMPLE_BYTES);
    add(bytes, to - SAMPLE_BYTES, to);
  } else add(bytes, from, to);
  return end(hasReply ? RequestKind.streamPublish : RequestKind.streamPublishWithoutReply);
}

function begin(seed: number): void {
  lanes[0] = seed;
  lanes[1] = 0x2545f491;
}

function add(bytes: Uint8Array, from: number, to: number, mask = 0): void {
  let a = lanes[0]!;
  let b = lanes[1]! + to - from | 0;
  let at = from;
  for (; at + 4 <= to; at += 4) {
    const word = bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24 | mask;
    // As `scramble`, without two calls per word for code that is not optimized yet.
    a = Math.imul(a ^ word, 0x85ebca6b);
    a ^= a >>> 15;
    b = Math.imul(b + word | 0, 0xc2b2ae35);
    b ^= b >>> 15;
  }
  let rest = 1;
  for (; at < to; at++) rest = rest << 8 | bytes[at]! | mask & 0xff;
  lanes[0] = scramble(a ^ rest, 0x85ebca6b);
  lanes[1] = scramble(b + rest | 0, 0xc2b2ae35);
}

function scramble(value: number, multiplier: number): number {
  const product = Math.imul(value, multiplier);
  return product ^ product >>> 15;
}

function end(kind: RequestKind): RequestKey {
  const low = scramble(lanes[0]!, 0x27d4eb2f);
  const high = scramble(lanes[1]!, 0x165667b1);
  return (high >>> 11) * 0x1_0000_0000 + ((low & ~3 | kind) >>> 0);
}
