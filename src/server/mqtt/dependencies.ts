/** What the broker of one account depends on. */
import type { ClusterClock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Counters, MqttHost } from "../../ports/mqtt.ts";
import type { ReportHost } from "../../ports/mqtt_fleet.ts";
import type { BridgeCounters } from "../../ports/mqtt_bridges.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import type { Machine, StreamChannel } from "../../streaming/mod.ts";
import type { Publisher } from "../publish/mod.ts";
import type { MessageReader, Recorder } from "../replica/mod.ts";
import type { DeliveryMemory } from "./delivery_memory.ts";
import type { StreamOutcomes } from "./stream_outcomes.ts";
import type { MemoryAdmission } from "../memory/mod.ts";

export interface AccountDependencies {
  /** The name in NATS. */
  readonly account: string;
  /** The view of this account. */
  readonly machine: Machine;
  /** Returns a stream of any account, by the account's name in NATS. */
  readonly streamIn: (account: string, stream: string) => StreamChannel | undefined;
  readonly outcomes: StreamOutcomes;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly recorder: Recorder;
  readonly reader: MessageReader;
  readonly clock: ClusterClock;
  readonly host: MqttHost;
  readonly memory: MemoryAdmission;
  readonly deliveries: DeliveryMemory;
  readonly problems: Pick<LimitedLog, "error" | "refusal">;
  readonly reportHost?: ReportHost | undefined;
  readonly notice: (text: string) => void;
  readonly warn: (text: string) => void;
  readonly counters: Counters;
  /** The estimated memory of the sessions with their wills, and the number of their QoS 2 receipts. */
  readonly held: { sessionBytes: number; receipts: number };
  readonly traffic: Traffic;
  /** `startedAt` is on the monotonic clock. */
  readonly server: { readonly release: string; readonly startedAt: Millis };
}

/** An account's messages, their payload bytes and its sessions, while this server has led. */
export interface Traffic {
  received: number;
  receivedBytes: number;
  sent: number;
  sentBytes: number;
  /** Those that a full queue has missed. */
  missed: number;
  /** The sessions that have outlived their connection and then expired. */
  expired: number;
  /** The most sessions that `$SYS/broker` has counted. */
  mostSessions: number;
  /** By the bridge's name. */
  bridges?: Map<string, BridgeCounters>;
}

/** Runs a task after all earlier ones of the account. No other starts until it has finished. */
export type Schedule = (task: () => Awaitable<void>) => void;
