/** The fields of a subscription, divided by who maintains them. They share one object, so a delivery follows no pointer. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Consumer, QueueGroup } from "./state.ts";

/** A subscription of any kind, including an offline durable and the placeholder of an empty durable group. */
export interface Subscription extends ReplicatedState, DeliveryState, LeaderState, LocalState {}

/** Only operations change these fields, so they are equal on all replicas at every log index. */
interface ReplicatedState {
  /** Unique within the channel's life, from 1. */
  readonly id: number;
  readonly channel: Channel;
  /** Empty for a consumer's subscription, and for the placeholder of an empty durable group. */
  clientId: string;
  /** Invariant: empty if `group` is set. */
  durableName: string;
  /** Whether the subscription outlives its client. In a group, each member has its own value. */
  isDurable: boolean;
  inbox: string;
  /** Invariant: the bytes of `inbox`. */
  inboxBytes: Uint8Array;
  ackInbox: string;
  maxInFlight: number;
  /** Local: a further limit on the pending messages, while memory is short. */
  pendingMax: number;
  ackWaitInSecs: number;
  /** If set, the group's `lastSent` is the delivery position, and the group has the redelivery counts. */
  group: QueueGroup | undefined;
  /** Set on the one member that represents all JetStream clients of a consumer. That member has no STAN client. */
  consumer: Consumer | undefined;
  /** The subscription is a durable or a placeholder without a client. Invariant: it is then not in `byAckInbox`. */
  offline: boolean;
}

/** The leader changes these fields without a commit and reports them later, so a follower's values lag. */
interface DeliveryState {
  /** The highest sequence sent to this subscription itself; initially its start sequence minus one. */
  lastSent: Sequence;
  /**
   * The messages that are delivered and not acknowledged, with their ack deadlines (monotonic; 0 if unknown). Only the
   * keys are replicated, and a follower ignores the deadlines of a STAN subscription. Invariant: a message is pending for at most one member of a group.
   */
  readonly pending: Map<Sequence, Millis>;
  /** The redelivery count of each pending message. It is replicated only in a channel with a delivery limit. */
  readonly redeliveries: Map<Sequence, number>;
}

/** Only the leader reads these fields. Every gain or loss of leadership resets them to {@link initialLeaderState}. */
export interface LeaderState {
  /** The client has its subscribe reply. Invariant: nothing is sent while this is false. */
  initialised: boolean;
  /** New messages are held until the pending ones have been redelivered. Invariant: the group is then on hold too. */
  onHold: boolean;
  /** While a resumed durable gets its pending messages in steps: the ones that are left, in ascending order. */
  toResend: Sequence[] | undefined;
  /** The client misses heartbeats. */
  suspect: boolean;
  /** A group member's acks since the last {@link Machine.ageAcks}. */
  freshAcks: number;
  /** The messages that the limits of an indexed stream have removed while this consumer needed them. */
  evicted: number;
  /** Messages that could not be sent. Their next delivery counts as the first. Invariant: a subset of `pending`. */
  readonly unsent: Set<Sequence>;
  /** When unsent messages may be tried again (monotonic). */
  retryAt: Millis;
  /** The backoff after the next failure to send. */
  retryAfter: Millis;
  /** A previous leader may have delivered messages up to this one, so they are flagged as redelivered. */
  uncertainUpTo: Sequence;
  /** When the redelivery timer fires (monotonic). Invariant: `Infinity` exactly if the timer is not set. */
  wakeAt: Millis;
  /** Invariant for a STAN subscription: no deadline in `pending` is later. */
  latestDeadline: Millis;
  /** Invariant for a STAN subscription: no deadline in `pending` precedes that of an earlier entry by more than this. */
  disorder: Millis;
}

/** These fields describe what this server has seen since it started. They survive a leader change. */
interface LocalState {
  /** In a placeholder: the client that left last, for the monitoring pages. */
  formerClientId: string;
  /** The subscription existed before its current client attached. */
  resumed: boolean;
  /** The number of redeliveries. */
  redelivered: number;
  /** The number of messages that were removed before delivery. The leader counts them when the position passes them. */
  missed: number;
}

/** The first backoff for messages that could not be sent. It doubles, at most up to the ack wait. */
export const FIRST_RETRY: Millis = 250;

/**
 * Times start as floats. The first float in a field that has held only integers makes V8 convert every subscription at its
 * next use, which takes 50 ms for 10,000 of them.
 */
export function initialLeaderState(): LeaderState {
  return {
    initialised: false,
    onHold: false,
    toResend: undefined,
    suspect: false,
    freshAcks: 0,
    evicted: 0,
    unsent: new Set(),
    retryAt: -Infinity,
    retryAfter: FIRST_RETRY,
    uncertainUpTo: 0,
    wakeAt: Infinity,
    latestDeadline: -Infinity,
    disorder: 0,
  };
}

/** Returns to {@link initialLeaderState} without allocating. */
export function resetLeaderState(state: LeaderState): void {
  state.initialised = state.onHold = state.suspect = false;
  state.toResend = undefined;
  state.freshAcks =
    state.evicted =
    state.uncertainUpTo =
    state.disorder =
      0;
  state.retryAt = state.latestDeadline = -Infinity;
  state.retryAfter = FIRST_RETRY;
  state.wakeAt = Infinity;
  if (state.unsent.size > 0) state.unsent.clear();
}
