/** Validates the messages and the consumers of a stream that is being loaded. */
import {
  checkLoad,
  type ConsumerConfig,
  type LoadedConsumer,
  type LoadedMessage,
  LoadRefused,
  readStoredConsumerConfig,
  restoreFailed,
  type StreamConfig,
} from "../../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { refusalOfConsumers } from "../limits/account_quota.ts";
import type { CapacityDependencies } from "../limits/stream_capacity.ts";

/** Another 2^52 messages can follow before sequences stop being exact. */
const SEQUENCE_MAX = 2 ** 52;
/** The limits of nats-server's blocks. They also keep a batch below the size of a Raft message. */
const SUBJECT_BYTES_MAX = 0xffff;
const MESSAGE_BYTES_MAX = 32 * 1024 * 1024;

/** Returns why the message cannot be loaded after the sequence `last`. */
export function refusalOfMessage(
  { sequence, subject, headers, payload, reply }: LoadedMessage,
  last: Sequence,
): string | undefined {
  if (!Number.isInteger(sequence) || sequence <= last || sequence > SEQUENCE_MAX) {
    return `sequence ${sequence} cannot follow ${last}`;
  }
  // White space would end the subject in the protocol line that delivers it, and the rest would be read as a command.
  if (subject.length > SUBJECT_BYTES_MAX || subject.some(isWhiteSpace)) {
    return `message ${sequence} has an invalid subject`;
  }
  const size = subject.length + headers.length + payload.length + (reply?.length ?? 0);
  if (size > MESSAGE_BYTES_MAX) return `message ${sequence} has ${size} bytes, and the maximum is ${MESSAGE_BYTES_MAX}`;
  return undefined;
}

function isWhiteSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d;
}

/** Validates consumers that this server has stored. Throws LoadRefused. */
export function storedConsumers(given: readonly LoadedConsumer[]): readonly LoadedConsumer<ConsumerConfig>[] {
  if (new Set(given.map(({ name }) => name)).size < given.length) {
    throw new LoadRefused(restoreFailed("two consumers have the same name"));
  }
  return given.map((consumer) => {
    const config = readStoredConsumerConfig(consumer.config);
    if (!("err_code" in config)) return { ...consumer, config };
    throw new LoadRefused(restoreFailed(`consumer ${JSON.stringify(consumer.name)}: ${config.description}`));
  });
}

/** Validates consumers as requests to create them would be, with the account's limits. Throws LoadRefused. */
export function admittedConsumers(
  deps: CapacityDependencies,
  stream: StreamConfig,
  given: readonly LoadedConsumer[],
): readonly LoadedConsumer<ConsumerConfig>[] {
  const checked = checkLoad(stream, given);
  if ("err_code" in checked) throw new LoadRefused(checked);
  const refusal = refusalOfConsumers(deps, stream, checked.consumers.map(({ config }) => config));
  if (refusal !== undefined) throw new LoadRefused(refusal);
  return checked.consumers;
}
