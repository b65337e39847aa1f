/** What the parts of one bridge share. */
import type { BridgeCounters, BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import type { Random } from "../../../ports/random.ts";
import type { BridgeSettings } from "../../../protocol/bridge_settings.ts";
import type { ConnectionRequest } from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { AccountParts } from "../account_parts.ts";
import type { Peer, Session } from "../session.ts";
import type { Sessions } from "../sessions.ts";

const FIRST_DELAY: Millis = 1_000;
const SHOWN_TOPIC_MAX = 256;

export interface BridgeBroker {
  readonly parts: AccountParts;
  readonly sessions: Sessions;
  /** Handles a request as it would a device's. */
  receive(peer: Peer, request: ConnectionRequest): void;
}

export interface BridgeContext extends BridgeBroker {
  readonly settings: BridgeSettings;
  readonly session: Session;
  readonly counters: BridgeCounters;
  /** Counts and logs lost messages. */
  dropped(why: BridgeProblem, count?: number): void;
  warn(text: string): void;
  /** The messages that wait in its queue and its streams. */
  backlog(): { readonly count: number; readonly oldestAge: Millis };
}

/** The terms of one connection. */
export interface Terms {
  readonly version: 4 | 5;
  readonly qos: 1 | 2;
  readonly window: number;
  /** Whether the remote's receive maximum has room for the status beside the window. */
  readonly hasSpareSlot: boolean;
  readonly maxPacketSize: number;
  readonly hasRetain: boolean;
  /** Whether the remote has kept the session. */
  readonly isPresent: boolean;
  /** Whether the remote may hold packet identifiers of an earlier connection, which only PUBREL frees. */
  readonly mayHoldIds: boolean;
}

/** Something that keeps failing, and when it is tried next. It outlives connections. */
export class Obstacle {
  problem: BridgeProblem | undefined;
  retryAt: Millis = -Infinity;
  /** The failures since the last success. */
  failures = 0;

  constructor(readonly random: Random, readonly longestDelay: Millis) {}

  /** Returns whether the problem is new. The jitter keeps the hosts of a fleet from trying together. */
  failed(now: Millis, problem: BridgeProblem | undefined): boolean {
    const delay = Math.min(this.longestDelay, FIRST_DELAY * 2 ** this.failures++);
    const isNew = problem !== undefined && problem.cause !== this.problem?.cause;
    this.retryAt = now + delay / 2 + this.random.below(delay / 2);
    this.problem = problem ?? this.problem;
    return isNew;
  }

  clear(): void {
    this.problem = undefined;
    this.retryAt = -Infinity;
    this.failures = 0;
  }
}

export function shownTopic(topic: string): string {
  return JSON.stringify(topic.length > SHOWN_TOPIC_MAX ? `${topic.slice(0, SHOWN_TOPIC_MAX)}…` : topic);
}
