/** What the broker's bridges need from the embedded NATS server, and what monitoring shows of them. */
import type { BridgeSettings, BridgeUrl } from "../protocol/bridge_settings.ts";
import type { Content, MqttMessage } from "../protocol/mqtt/mod.ts";
import type { Millis } from "../protocol/units.ts";
import type { Cancel } from "./clock.ts";
import type { Connection } from "./network.ts";
import type { Random } from "./random.ts";

export interface Dialing {
  /** Resolves when the proxy's tunnel, TLS and WebSocket are set up. Rejects with NetworkFailed. */
  readonly connection: Promise<Connection>;
  readonly abort: Cancel;
}

export interface BridgeHost {
  /** A reload replaces the list. An entry's JSON changes with any of its settings, including those of TLS. */
  readonly bridges: readonly BridgeSettings[];
  readonly random: Random;
  /** The largest packet that this server takes. */
  readonly maxPacketSize: number;
  /** Returns an id that no other connection of the cluster has, across restarts. */
  uniqueId(): string;
  dial(bridge: string, url: BridgeUrl): Dialing;
  /** Applies the account's mappings and the server's limits, as to a device's message. Returns a copy, or the refusal. */
  admit(account: string, content: Content): MqttMessage | string;
}

export interface BridgeProblem {
  readonly cause: string;
  readonly remedy: string;
}

export interface BridgeStatus {
  readonly name: string;
  readonly account: string;
  /** `removed`: the configuration no longer has the bridge, but its queue has messages. */
  readonly state: "connected" | "disconnected" | "removed";
  /** The URL of the last attempt. */
  readonly remote: string;
  /** Why it is disconnected. */
  readonly error?: BridgeProblem | undefined;
  /** What keeps messages from crossing although the remote is reached. */
  readonly obstacles: readonly BridgeProblem[];
  /** The messages that wait in its queue and in its streams. */
  readonly backlog: number;
  readonly queuedBytes: number;
  readonly maxBytes: number;
  readonly discardsOld: boolean;
  readonly isFull: boolean;
  /** Whether the memory, and not `max_bytes`, is why it is full. */
  readonly lacksMemory?: boolean;
  /** The age of the oldest message that waits; 0 without one. */
  readonly oldestAge: Millis;
  /** These count since this server started, while it led. */
  readonly sent: number;
  readonly received: number;
  readonly dropped: number;
  /** Why it last dropped a message, if that was recent. */
  readonly recentDrop?: BridgeProblem | undefined;
}

/** What a bridge's status keeps across the recoveries of its account's broker. */
export interface BridgeCounters {
  sent: number;
  received: number;
  dropped: number;
  lastDrop?: BridgeProblem & { readonly at: Millis };
}

/** Returns the status of a bridge that has not begun. */
export function idleStatus(bridge: Pick<BridgeSettings, "name" | "account">, error?: BridgeProblem): BridgeStatus {
  return {
    ...{ name: bridge.name, account: bridge.account, state: "disconnected", remote: "", error, obstacles: [] },
    ...{ backlog: 0, queuedBytes: 0, maxBytes: 0, discardsOld: false, isFull: false, oldestAge: 0 },
    ...{ sent: 0, received: 0, dropped: 0 },
  };
}
