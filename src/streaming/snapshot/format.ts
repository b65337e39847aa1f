/**
 * The replicated state as protobuf. Leader-only state is omitted, so replicas that applied the same operations and
 * delivery reports write the same bytes. The exception is the recent publishes, which a snapshot for another node
 * includes.
 */
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import {
  bool,
  bytes,
  int32,
  int64,
  type Message,
  message,
  packed,
  repeated,
  string,
  uint64,
} from "../../protocol/bytes/schema.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import { ClientInfo } from "../../protocol/messages/stored_records.ts";
import { StreamSnapshot } from "../streams/mod.ts";

/** A snapshot that this version cannot read is refused rather than misread. */
export const VERSION = 1;
/** The fields of a recent publish: guid, reply subject and client. */
const PARTS = MARKS - 2;
export const CHANNELS_FIELD = 5;
export const STREAMS_FIELD = 10;

const LimitsSnapshot = message({
  pattern: string(1),
  maxSubscriptions: uint64(2),
  maxMessages: uint64(3),
  maxBytes: uint64(4),
  maxAge: int64(5),
  maxInactivity: int64(6),
  maxDeliver: uint64(7),
  backoff: packed(8),
  deadLetter: string(9),
});

const SubscriptionSnapshot = message({
  id: uint64(1),
  clientId: string(2),
  /** The 1-based index of its group among the channel's groups; 0 for none. */
  group: uint64(3),
  inbox: string(4),
  ackInbox: string(5),
  maxInFlight: int32(6),
  ackWaitInSecs: int32(7),
  durableName: string(8),
  lastSent: uint64(9),
  isDurable: bool(10),
  offline: bool(11),
  pending: packed(12),
  /**
   * The pending messages that came from a former member and that the leader has not reported as sent. Late reports
   * about that member may still release them.
   */
  reassigned: packed(13),
  /** Pairs of sequence and redelivery count of the pending messages, if the channel has a delivery limit. */
  redeliveries: packed(14),
});

/** The lists are ranges, by their first and last sequences. */
const AcksSnapshot = message({ upTo: uint64(1), unacknowledged: packed(2), exhausted: packed(3) });

const ConsumerSnapshot = message({
  name: string(1),
  /** In JSON. */
  config: string(2),
  created: int64(3),
  /** The id of the consumer's subscription. */
  sub: uint64(4),
  delivered: uint64(5),
  /** Pairs of sequence and count. */
  redeliveries: packed(6),
  lastOnlyUpTo: uint64(7),
  /** One at most. */
  committedAcks: repeated(8, AcksSnapshot),
  /** The messages that reached `max_deliver`, ascending. */
  undeliverable: packed(9),
});
export type ConsumerSnapshot = Message<typeof ConsumerSnapshot>;

const GroupSnapshot = message({
  name: string(1),
  lastSent: uint64(2),
  formerIds: packed(3),
  /** One at most. */
  consumers: repeated(4, ConsumerSnapshot),
});

export const ChannelSnapshot = message({
  name: string(1),
  incarnation: uint64(2),
  last: uint64(3),
  lastTimestamp: int64(4),
  expiredBefore: uint64(5),
  lastSubscriptionId: uint64(6),
  groups: repeated(7, GroupSnapshot),
  subscriptions: repeated(8, SubscriptionSnapshot),
  /** The first message that the limits retained; 0 if unknown. */
  first: uint64(9),
  /** One at most. */
  streams: repeated(STREAMS_FIELD, StreamSnapshot),
  /** One at most. */
  restoreMarks: repeated(11, message({ job: string(1), last: uint64(2), time: int64(3) })),
  /** As `encodeTimeMarks` writes them. */
  timeMarks: string(12),
});
/** A channel in a snapshot. It holds no messages, only their range: from `first` and `expiredBefore` to `last`. */
export type ChannelSnapshot = Message<typeof ChannelSnapshot>;

/**
 * Recent publishes, which clients may retry: the lengths of each one's guid, reply subject and client, and their
 * concatenated bytes.
 */
const RecentSnapshot = message({ lengths: packed(1), bytes: bytes(2) });

export const StateSnapshot = message({
  version: uint64(1),
  maxChannels: uint64(2),
  limits: repeated(3, LimitsSnapshot),
  clients: repeated(4, ClientInfo),
  channels: repeated(CHANNELS_FIELD, ChannelSnapshot),
  /** See `digest.ts`; 0 in snapshots of releases without a digest. */
  digest: uint64(6),
  digestScheme: uint64(7),
  /** Not replicated: each node retains them by its own clock. Snapshots of older releases have none. */
  recent: repeated(8, RecentSnapshot),
  /** An encoded `TimeRecord`, or empty. */
  time: string(9),
  budgets: repeated(10, message({ node: string(1), capacity: uint64(2) })),
  padding: bytes(15),
});
/** A decoded snapshot. */
export type StateSnapshot = Message<typeof StateSnapshot>;

/** A slab holds each message's guid, reply subject and client contiguously. */
export function recentSnapshot({ count, bytes, bounds }: PackedMessages): Message<typeof RecentSnapshot> {
  const lengths: number[] = [];
  for (let at = 0; at < count * MARKS; at += MARKS) {
    for (let mark = 1; mark <= PARTS; mark++) lengths.push(bounds[at + mark + 1]! - bounds[at + mark]!);
  }
  return { lengths, bytes: bytes.subarray(0, lengths.reduce((sum, length) => sum + length, 0)) };
}

/** Decodes {@link StateSnapshot.recent}, and skips entries whose lengths exceed the bytes. */
export function recentPublishes({ recent }: StateSnapshot): PackedMessages[] {
  return recent.map(({ lengths, bytes }) => {
    const bounds = new Int32Array(Math.floor(lengths.length / PARTS) * MARKS);
    let count = 0;
    let used = 0;
    for (let i = 0; i + PARTS <= lengths.length; i += PARTS) {
      const at = count * MARKS;
      bounds[at] = bounds[at + 1] = used;
      for (let part = 0; part < PARTS; part++) bounds[at + 2 + part] = used += lengths[i + part]!;
      if (used > bytes.length) break;
      count++;
    }
    return { count, bytes, bounds };
  });
}

/** Reads a snapshot's bytes without building a state. Throws Malformed, or an Error that names an unknown version. */
export function decodeSnapshot(snapshot: Uint8Array): StateSnapshot {
  return runAtOnce(decodeSnapshotInSteps(snapshot));
}

export function* decodeSnapshotInSteps(snapshot: Uint8Array): Steps<StateSnapshot> {
  const decoded = yield* StateSnapshot.decodeInSteps(snapshot);
  if (decoded.version !== VERSION) {
    throw new Error(`snapshot version ${decoded.version} is not ${VERSION}: it was written by another release`);
  }
  return decoded;
}
