/**
 * The origin's side of mirrors and sources: what becomes of the consumer that another stream requests.
 *
 * The protocol is nats-server 2.14's. The other stream sends `direct`, `sourcing` and a stable name whenever it
 * connects. A stream with limits retention creates a new ephemeral consumer each time. An interest stream or a work
 * queue keeps one durable consumer under that name, so that it retains messages while the other stream is disconnected.
 */
import { type ConsumerConfig, SECOND, type StreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { ackFloorOf, type Consumer } from "../../../streaming/mod.ts";

const MAX_ACK_PENDING = 1_000;

export type NamedConfig = ConsumerConfig & { readonly name: string };

/** Returns the configuration to store for a requested one. Only requests with `direct` are changed. */
export function sourcingConfig(
  requested: ConsumerConfig,
  requestedName: string,
  stream: StreamConfig,
  uniqueId: () => string,
): NamedConfig {
  const name = requestedName || uniqueId();
  if (requested.direct !== true) return { ...requested, name };
  const { direct: _direct, ...counted } = requested;
  // Older servers never acknowledge. They count as interest while connected, but must not consume a work queue.
  if (requested.sourcing !== true || requestedName === "") {
    return { ...(stream.retention === "interest" ? counted : requested), name };
  }
  if (stream.retention === "limits") return { ...requested, name: `${name}-${uniqueId()}` };
  // The other stream detects a loss itself. Redeliveries after a timeout would only fill a slow link.
  const { inactive_threshold: _threshold, ack_wait: _wait, ...durable } = counted;
  return {
    ...durable,
    name,
    durable_name: name,
    ack_policy: "flow_control",
    max_ack_pending: Math.min(MAX_ACK_PENDING, stream.consumer_limits?.max_ack_pending ?? Infinity),
    max_deliver: -1,
    flow_control: true,
    idle_heartbeat: SECOND,
  };
}

/** The ephemeral consumer of a mirror or source retains nothing, so stream info and consumer lists leave it out. */
export function isListed({ config }: { readonly config: ConsumerConfig }): boolean {
  return config.direct !== true;
}

export function isDurableSourcing({ sourcing, ack_policy }: ConsumerConfig): boolean {
  return sourcing === true && ack_policy === "flow_control";
}

export interface SourcingPlan {
  readonly config: NamedConfig;
  /** The sequence at which the consumer starts, or to which it is reset. */
  readonly start: Sequence;
}

/**
 * Decides how a durable sourcing consumer is created or reset. `requestedStart` is the first sequence that the request
 * selects. A reconnect ignores it and resumes after the last ack, because only acks prove what the other stream stored.
 */
export function planSourcing(
  wanted: NamedConfig,
  requestedStart: Sequence,
  present: Consumer | undefined,
): SourcingPlan {
  const { opt_start_time: _time, opt_start_seq: _sequence, pause_until: _pause, ...rest } = wanted;
  // A work queue must keep the messages before this sequence: the consumer never copies them.
  const first = present === undefined ? requestedStart : present.config.opt_start_seq ?? 1;
  const pause = present?.config.pause_until;
  const config: NamedConfig = {
    ...rest,
    ...(first > 1 ? { deliver_policy: "by_start_sequence", opt_start_seq: first } : { deliver_policy: "all" }),
    ...(pause === undefined ? {} : { pause_until: pause }),
  };
  return { config, start: present === undefined ? first : Math.max(first, ackFloorOf(present).sequence + 1) };
}
