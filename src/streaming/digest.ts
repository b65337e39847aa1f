/**
 * A rolling hash of the applied operations and their outcomes. Replicas that applied the same operations have the same
 * digest unless one has diverged. It covers the consumers' committed acks and what retention made of them. It covers
 * neither message bytes, which have their own checksums, nor deliveries, which followers learn of later.
 */
import { MARKS, type Operation, type PackedMessages } from "../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../protocol/operations/outcomes.ts";
import type { Channel, Consumer, State } from "./core/mod.ts";
import { Feature, supports } from "../protocol/features.ts";

/**
 * The version of the digest algorithm. Digests of different versions are not compared. Increase it with any change that
 * gives different values.
 */
export const DIGEST_SCHEME = 1;
/** The digest of a state with an unknown history. It stays unknown until the next `set limits`. */
export const UNKNOWN_DIGEST = 0;
/** The digest of the empty state. */
export const FIRST_DIGEST = 1;

const KINDS = {
  "connect": 1,
  "disconnect": 2,
  "create channel": 3,
  "delete channel": 4,
  "publish": 5,
  "subscribe": 6,
  "unsubscribe": 7,
  "expire": 8,
  "set limits": 9,
  "set stream": 10,
  "set consumer": 11,
  "delete consumer": 12,
  "delete message": 13,
  "correct time": 14,
  "remove messages": 16,
  "purge": 15,
  "restart consumer": 17,
  "begin load": 40,
  "load messages": 41,
  "finish load": 42,
  "commit acks": 43,
  "import acks": 44,
  "restart source": 45,
  "mark restore": 46,
  "identify origin": 47,
  "set time": 48,
  "mark time": 49,
  "set budget": 50,
} as const satisfies Record<Operation["kind"], number>;

/**
 * Returns the digest, 1 to 2^32 - 1, after `operation` was applied to `state`. An unknown digest stays unknown. A new
 * leader's `set limits` recomputes it from the whole state, so replicas converge after a change of the algorithm.
 */
export function digestAfter(state: State, operation: Operation, outcome: Outcome): number {
  if (operation.kind === "set limits") return digestOf(state);
  if (state.digest === UNKNOWN_DIGEST) return UNKNOWN_DIGEST;
  let hash = mix(0, KINDS[operation.kind] + (isRefusal(outcome) ? 16 : 0));
  if (operation.kind === "publish") {
    hash = mix(hash, operation.messages.count);
    hash = mix(hash, sizeOf(operation.messages));
  }
  const channel = "channel" in operation ? state.channels.get(operation.channel) : undefined;
  if (channel === undefined) hash = mix(hash, state.clients.size);
  else hash = mixChannel(hash, channel);
  if (channel !== undefined && (operation.kind === "commit acks" || operation.kind === "import acks")) {
    hash = mixAcks(mixRetention(hash, channel), channel.subscriptions.get(operation.subscriptionId)?.consumer);
  }
  // The sum is commutative, because a node whose store is full for one channel applies other channels' operations
  // first.
  return nonZero(state.digest + hash);
}

/** Returns the digest of the state that is identical on all replicas at every log index. */
function digestOf(state: State): number {
  let hash = mix(FIRST_DIGEST, state.clients.size);
  for (const client of state.clients.values()) hash = mixText(hash, client.id);
  hash = mix(hash, state.channels.size);
  for (const channel of state.channels.values()) {
    hash = mixChannel(mixText(hash, channel.name), channel);
    for (const id of channel.subscriptions.keys()) hash = mix(hash, id);
    // Only nodes that cover the following have streams of this version, so the scheme is unchanged.
    if (channel.stream === undefined || !supports(channel.stream, Feature.committedAcks)) continue;
    hash = mixRetention(hash, channel);
    // The order of a channel's consumers differs after a snapshot.
    for (const consumer of channel.consumers.values()) hash = (hash + mixAcks(mixText(0, consumer.name), consumer)) | 0;
  }
  return nonZero(hash);
}

function mixChannel(hash: number, channel: Channel): number {
  hash = mixLong(hash, channel.incarnation);
  hash = mixLong(hash, channel.last);
  hash = mixLong(hash, Number(channel.lastTimestamp));
  hash = mixLong(hash, channel.expiredBefore);
  // Only nodes that cover marks have any, so the scheme is unchanged.
  const mark = channel.timeMarks.at(-1);
  if (mark !== undefined) hash = mixLong(mixLong(hash, mark.first), Number(mark.offset));
  hash = mix(hash, channel.lastSubscriptionId);
  return mix(hash, channel.subscriptions.size);
}

function mixRetention(hash: number, { stream }: Channel): number {
  return mix(mix(hash, stream?.index?.size ?? 0), stream?.exhausted.size ?? 0);
}

function mixAcks(hash: number, consumer: Consumer | undefined): number {
  const acks = consumer?.committedAcks;
  return acks === undefined ? hash : mix(mix(mixLong(hash, acks.upTo), acks.unacknowledged.size), acks.exhausted.size);
}

function sizeOf({ count, bounds }: PackedMessages): number {
  let size = 0;
  for (let at = 0; at < count * MARKS; at += MARKS) size += bounds[at + MARKS - 1]! - bounds[at]!;
  return size;
}

function mixText(hash: number, text: string): number {
  for (let i = 0; i < text.length; i++) hash = mix(hash, text.charCodeAt(i));
  return mix(hash, text.length);
}

function mixLong(hash: number, value: number): number {
  return mix(mix(hash, value | 0), (value / 0x1_0000_0000) | 0);
}

function mix(hash: number, value: number): number {
  hash = Math.imul(hash ^ value, 0x85ebca6b);
  return hash ^ (hash >>> 13) ^ (hash << 7);
}

function nonZero(hash: number): number {
  return hash >>> 0 === UNKNOWN_DIGEST ? FIRST_DIGEST : hash >>> 0;
}
