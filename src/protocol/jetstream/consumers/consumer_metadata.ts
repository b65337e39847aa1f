/**
 * The consumer options that nats-server lacks. They are set in `metadata`, which every client can send. The leader
 * copies them into fields of their own when it admits the request, so metadata that an earlier release stored has no effect.
 */
import { isReservedDestination } from "../../subjects/reserved_subjects.ts";
import { type ApiError, invalidConsumer } from "../api_error.ts";
import type { ConsumerConfig } from "./consumer_config.ts";
import { isLiteralSubject } from "../names.ts";
import { type StreamConfig, takesIn } from "../streams/stream_config.ts";
import { DEAD_LETTER } from "../destinations.ts";
import { MQTT_FEED } from "../../mqtt_names.ts";

export const ORDER_BY = "nss.order_by";
const FULL_QUEUES = "nss.full_queues";

export interface MetadataOptions {
  /** The positions of the subject tokens that form the ordering key, ascending from 1. Empty: the whole subject. */
  readonly order_by?: readonly number[];
  /** The subject under which messages that reach `max_deliver` are stored. */
  readonly dead_letter?: string;
}

/** Returns the configuration with the options in its metadata, or the reason to refuse them. */
export function withMetadataOptions(config: ConsumerConfig, stream?: StreamConfig): ConsumerConfig | ApiError {
  const { [ORDER_BY]: order = "", [DEAD_LETTER]: subject = "" } = config.metadata ?? {};
  const refusal = (order === "" ? undefined : refusalOfOrder(order, config)) ??
    (subject === "" ? undefined : refusalOfDeadLetter(subject, config, stream)) ?? refusalOfFullQueues(config);
  return refusal ?? {
    ...config,
    ...(order === "" ? {} : { order_by: positionsOf(order) }),
    ...(subject === "" ? {} : { dead_letter: subject }),
  };
}

/** Whether the MQTT broker passes over a recipient with a full queue, instead of refusing the consumer's message. */
export function skipsFullQueues({ metadata }: ConsumerConfig): boolean {
  return metadata?.[FULL_QUEUES] === "skip";
}

function refusalOfFullQueues({ metadata, deliver_subject: subject }: ConsumerConfig): ApiError | undefined {
  const value = metadata?.[FULL_QUEUES];
  if (value === undefined) return undefined;
  if (value !== "wait" && value !== "skip") return refusal(FULL_QUEUES, `is ${quoted(value)}: use "wait" or "skip"`);
  return subject === MQTT_FEED ? undefined : refusal(FULL_QUEUES, `needs the deliver subject ${MQTT_FEED}`);
}

function positionsOf(order: string): number[] {
  return order === "subject" ? [] : [...new Set(order.split(",").map(Number))].sort((a, b) => a - b);
}

function refusalOfOrder(order: string, config: ConsumerConfig): ApiError | undefined {
  if (!/^(subject|[1-9]\d?(, ?[1-9]\d?){0,98})$/.test(order)) {
    return refusal(ORDER_BY, `is ${quoted(order)}: use "subject", or token positions from 1 to 99 such as "2,3"`);
  }
  if (config.ack_policy !== "explicit" || config.direct === true) return refusal(ORDER_BY, "needs ack policy explicit");
  return config.deliver_policy === "last_per_subject"
    ? refusal(ORDER_BY, "can not be combined with deliver policy last per subject")
    : undefined;
}

function refusalOfDeadLetter(subject: string, config: ConsumerConfig, stream?: StreamConfig): ApiError | undefined {
  if (!isLiteralSubject(subject) || isReservedDestination(subject)) {
    return refusal(DEAD_LETTER, `is ${quoted(subject)}: use a subject without wildcards that is not reserved`);
  }
  if (stream !== undefined && takesIn(stream, subject)) {
    return refusal(DEAD_LETTER, `is ${quoted(subject)}, a subject of the consumer's own stream: use another stream's`);
  }
  return config.max_deliver > 0 && config.ack_policy !== "none"
    ? undefined
    : refusal(DEAD_LETTER, "needs max_deliver, and ack policy explicit or all");
}

/** The delivery state of a consumer that orders by key is valid only for its key and its filters. */
export function refusalToChangeOrder(present: ConsumerConfig, wanted: ConsumerConfig): ApiError | undefined {
  if (present.order_by?.join() !== wanted.order_by?.join()) return refusal(ORDER_BY, "can not be updated");
  const filtersOf = (config: ConsumerConfig) => config.filter_subjects?.toSorted().join(" ") ?? config.filter_subject;
  return present.order_by === undefined || filtersOf(present) === filtersOf(wanted)
    ? undefined
    : refusal(ORDER_BY, "is set, so the filter subjects can not be updated");
}

export const ORDER_NEEDS_INDEX: ApiError = refusal(
  ORDER_BY,
  "needs a stream with several subjects: on this one, set max_ack_pending to 1",
);

function refusal(key: string, reason: string): ApiError {
  return invalidConsumer(`consumer metadata "${key}" ${reason}`);
}

function quoted(value: string): string {
  return JSON.stringify(value.length > 100 ? `${value.slice(0, 100)}…` : value);
}
