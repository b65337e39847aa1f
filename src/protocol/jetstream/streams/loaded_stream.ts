/** A stream as a backup or another server's store describes it, and the validation of its configurations. */
import type { Nanos, Sequence } from "../../units.ts";
import { type ApiError, ApiErrors, invalidJson } from "../api_error.ts";
import type { ConsumerConfig } from "../consumers/consumer_config.ts";
import { readConsumerConfig, refusalOfConsumerNames } from "../consumers/consumer_request.ts";
import { JsonFields, WrongField } from "../json_fields.ts";
import type { StreamConfig } from "./stream_config.ts";
import { readStreamConfig } from "./stream_request.ts";
import type { ConsumerRecord } from "./stream_state.ts";

export interface LoadedMessage {
  readonly sequence: Sequence;
  readonly timestamp: Nanos;
  readonly subject: Uint8Array;
  /** As on the wire; empty if there are none. */
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
  /** Only a STAN message stores its reply subject. */
  readonly reply?: Uint8Array | undefined;
}

interface SequencePair {
  readonly consumer: number;
  readonly stream: Sequence;
}

export interface LoadedConsumerState {
  readonly delivered: SequencePair;
  readonly ackFloor: SequencePair;
  /** `timestamp`: of the latest delivery. */
  readonly pending: readonly {
    readonly sequence: Sequence;
    readonly consumerSequence: number;
    readonly timestamp: Nanos;
  }[];
  /** `count`: the deliveries after the first. A message that is not pending has reached `max_deliver`. */
  readonly redelivered: readonly { readonly sequence: Sequence; readonly count: number }[];
}

export interface LoadedConsumer<Config = unknown> {
  readonly name: string;
  readonly config: Config;
  /** 0 if it is unknown. */
  readonly created: Nanos;
  /** Absent: the consumer starts as its deliver policy says. */
  readonly state?: LoadedConsumerState | undefined;
  /** This server's own description, which takes the place of `state`. */
  readonly record?: ConsumerRecord | undefined;
}

/** The last sequence that was copied from each source, by nats-server's name for it, when the stream ended at `upTo`. */
export interface SourcesState {
  readonly upTo: Sequence;
  readonly positions: readonly (readonly [name: string, position: Sequence])[];
}

/** What a stream has besides its configuration and its messages. */
export interface LoadEnd {
  /** The last sequence that was assigned, even if its message is gone. */
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly consumers: readonly LoadedConsumer[];
  /** Whether a message that was added belongs to the stream. Absent: all do. */
  readonly isLive?: ((sequence: Sequence) => boolean) | undefined;
  readonly sources?: SourcesState | undefined;
  /** Whether nats-server has written the stream. */
  readonly isForeign?: boolean | undefined;
}

/** The load cannot go on. */
export class LoadRefused extends Error {
  override readonly name = "LoadRefused";
  constructor(readonly refusal: ApiError) {
    super(refusal.description);
  }
}

export interface LoadedStream {
  /** As in the JetStream API. */
  readonly config: unknown;
  readonly created: Nanos;
  /** Messages below this sequence are left out. */
  readonly first: Sequence;
  /** The last sequence that was assigned, even if its message is gone. */
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  /** Ascending. The views of a message need to be valid only until the next one is requested. */
  readonly messages: Iterable<LoadedMessage> | AsyncIterable<LoadedMessage>;
  readonly consumers: readonly LoadedConsumer[];
  readonly sources?: SourcesState | undefined;
}

/**
 * Validates a stream and its consumers as a request would, except for what describes the servers that they come from: every
 * node here holds every stream, so replicas and placement are kept as they are.
 */
export function checkLoad<C extends Pick<LoadedConsumer, "name" | "config">>(
  given: unknown,
  consumers: readonly C[],
  isLenient: boolean = false,
): { readonly config: StreamConfig; readonly consumers: readonly (C & { config: ConsumerConfig })[] } | ApiError {
  const config = readStreamConfig(given, { replicas: Infinity, isLenient });
  if ("err_code" in config) return config;
  const checked = new Map<string, C & { config: ConsumerConfig }>();
  for (const consumer of consumers) {
    const { name } = consumer;
    const read = checked.has(name) ? ApiErrors.consumerNameExists : readConsumer(consumer, config);
    if ("err_code" in read) return { ...read, description: `consumer ${JSON.stringify(name)}: ${read.description}` };
    checked.set(name, { ...consumer, config: read });
  }
  return { config, consumers: [...checked.values()] };
}

function readConsumer(
  { name, config: given }: Pick<LoadedConsumer, "name" | "config">,
  stream: StreamConfig,
): ConsumerConfig | ApiError {
  let reset: Sequence | undefined;
  try {
    const refusal = refusalOfConsumerNames(name || ".", "", new JsonFields(given), false);
    if (refusal !== undefined) return refusal;
    reset = new JsonFields(given).sequence("reset_seq");
  } catch (error) {
    if (error instanceof WrongField) return invalidJson(error);
    throw error;
  }
  const { ack_policy: policy, sourcing } = given as Partial<ConsumerConfig>;
  // The durable consumer of a mirror or source has an ack policy that only servers may set.
  const isSourcing = policy === "flow_control" && sourcing === true;
  const request = { ...given as object, name, reset_seq: null, ...(isSourcing && { ack_policy: "explicit" }) };
  // A restore may lower the stream's replicas below a consumer's, and the consumer may be older than the stream's limits.
  const config = readConsumerConfig(request, { ...stream, num_replicas: Infinity, consumer_limits: {} });
  if ("err_code" in config) return config;
  return { ...config, ...(isSourcing && { ack_policy: "flow_control" }), ...(reset ? { reset_seq: reset } : {}) };
}

export function restoreFailed(reason: string): ApiError {
  return { code: 500, err_code: 10062, description: `restore failed: ${reason}` };
}

export const NAME_IN_USE: ApiError = {
  code: 400,
  err_code: 10130,
  description: "stream name already in use, cannot restore",
};
