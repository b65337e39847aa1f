/** A consumer's configuration, in the terms of the JetStream API. Durations are nanoseconds, and -1 means "no limit". */
import type { Nanos } from "../../units.ts";
import { type ApiError, invalidConsumer } from "../api_error.ts";
import { parseApiTime } from "../api_time.ts";
import { type MetadataOptions, ORDER_BY, refusalToChangeOrder } from "./consumer_metadata.ts";
import type { Priorities } from "./priority_groups.ts";
import { DEAD_LETTER } from "../destinations.ts";

export type DeliverPolicy = "all" | "last" | "new" | "by_start_sequence" | "by_start_time" | "last_per_subject";
export type AckPolicy = "none" | "all" | "explicit" | "flow_control";

export interface ConsumerConfig extends Priorities, InternalFields {
  readonly durable_name?: string;
  readonly name?: string;
  readonly description?: string;
  readonly deliver_policy: DeliverPolicy;
  readonly opt_start_seq?: number;
  /** RFC 3339. */
  readonly opt_start_time?: string;
  readonly ack_policy: AckPolicy;
  readonly ack_wait?: number;
  readonly max_deliver: number;
  /** The ack wait of the first delivery, of the second, and so on. */
  readonly backoff?: readonly number[];
  readonly filter_subject?: string;
  /** No filter covers another, but a subject may match several. */
  readonly filter_subjects?: readonly string[];
  readonly replay_policy: "instant" | "original";
  /** Bits per second. */
  readonly rate_limit_bps?: number;
  /** The percentage of acks that are sampled. */
  readonly sample_freq?: string;
  readonly max_waiting?: number;
  readonly max_ack_pending?: number;
  readonly idle_heartbeat?: number;
  readonly flow_control?: boolean;
  readonly headers_only?: boolean;
  readonly max_batch?: number;
  readonly max_expires?: number;
  readonly max_bytes?: number;
  readonly deliver_subject?: string;
  readonly deliver_group?: string;
  readonly inactive_threshold?: number;
  readonly num_replicas: number;
  readonly mem_storage?: boolean;
  /** The consumer feeds a mirror or a source. */
  readonly direct?: boolean;
  /** Newer nats-servers set this together with `direct`. */
  readonly sourcing?: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Nothing is delivered before this time. RFC 3339. */
  readonly pause_until?: string;
}

/** What the server stores with a configuration. Clients neither set nor see these fields. */
interface InternalFields extends MetadataOptions {
  /** The start sequence of the last reset request. */
  readonly reset_seq?: number;
}

export function withoutInternalFields(config: ConsumerConfig): ConsumerConfig {
  const { reset_seq: _reset, order_by: _order, dead_letter: _deadLetter, ...shown } = config;
  return shown;
}

/** The API level that a server needs for this configuration. */
export function requiredApiLevel(config: ConsumerConfig): number {
  if (config.ack_policy === "flow_control") return 4;
  // Go clients send the zero time for no pause.
  const hasPause = config.pause_until !== undefined && !config.pause_until.startsWith("0001-01-01T00:00:00");
  return hasPause || config.priority_policy !== undefined ? 1 : 0;
}

/** Names a setting that nodes without `Feature.consumerOptions` would not honour. */
export function extendedSettingOf(config: ConsumerConfig): string | undefined {
  if (config.order_by !== undefined) return `consumer metadata "${ORDER_BY}"`;
  if (config.dead_letter !== undefined) return `consumer metadata "${DEAD_LETTER}"`;
  return config.ack_policy === "flow_control" ? "the ack policy flow_control" : undefined;
}

/** About 285 years. Go clients decode a duration as a 64-bit integer. */
const DURATION_MAX: Nanos = 9_000_000_000_000_000_000n;

/** The time that is left of the consumer's pause at `wall`, or 0. */
export function pauseLeft({ pause_until: until }: Pick<ConsumerConfig, "pause_until">, wall: Nanos): Nanos {
  if (until === undefined) return 0n;
  const left = timeOf(until) - wall;
  return left < 0n ? 0n : left < DURATION_MAX ? left : DURATION_MAX;
}

/** The percentage of acks that are sampled, from 0 to 100. */
export function samplePercent({ sample_freq: frequency = "0" }: ConsumerConfig): number {
  return Math.min(100, Number.parseInt(frequency));
}

/** Earlier releases stored any time that `Date.parse` accepts. */
function timeOf(text: string): Nanos {
  return parseApiTime(text) ?? BigInt(Date.parse(text)) * 1_000_000n;
}

const IMMUTABLE = [
  ["deliver_policy", "deliver policy"],
  ["opt_start_seq", "start sequence"],
  ["opt_start_time", "start time"],
  ["ack_policy", "ack policy"],
  ["replay_policy", "replay policy"],
  ["idle_heartbeat", "heart beats"],
  ["flow_control", "flow control"],
] as const satisfies readonly (readonly [keyof ConsumerConfig, string])[];

/** Returns the reason to refuse an update from `present` to `wanted`, if there is one. */
export function refusalToChangeConsumer(present: ConsumerConfig, wanted: ConsumerConfig): ApiError | undefined {
  const optionOf = (config: ConsumerConfig, option: keyof ConsumerConfig) =>
    option === "opt_start_time" && config.opt_start_time !== undefined ? timeOf(config.opt_start_time) : config[option];
  const changed = IMMUTABLE.find(([option]) => optionOf(present, option) !== optionOf(wanted, option));
  if (changed !== undefined) return invalidConsumer(`${changed[1]} can not be updated`);
  const isPush = present.deliver_subject !== undefined;
  if (isPush !== (wanted.deliver_subject !== undefined)) {
    return invalidConsumer(`can not update ${isPush ? "push consumer to pull" : "pull consumer to push"} based`);
  }
  if (present.max_waiting !== wanted.max_waiting) return invalidConsumer("max waiting can not be updated");
  return refusalToChangeOrder(present, wanted);
}
