/**
 * The holders of state. `server/mqtt/account_memory.ts` has those of MQTT: an account's sessions, its retained messages, and
 * each session's queue.
 *
 * A stream's consumers are a holder of their own, because a stream at its threshold needs a consumer to be drained. All
 * definitions are one holder, so a program that creates streams without end leaves room for those that exist.
 */
import type { MessageLog } from "../../ports/store.ts";
import { channelLabel, streamLabel } from "../../protocol/channel_labels.ts";
import { STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";
import {
  type Channel,
  MEMORY_OF,
  memoryOfMessages,
  memoryOfReaders,
  MESSAGES_MIN,
  STAN_CLIENTS_MIN,
  type State,
} from "../../streaming/mod.ts";

/** What the memory store takes for a message beyond its bytes. */
const HELD_MESSAGE_BYTES = 24;

export interface Holder {
  /** Identifies the holder between two counts. Absent if {@link measure} includes all that was admitted. */
  readonly key?: unknown;
  /** In bytes. The count must charge what the holder has not used of it. */
  readonly minimum: number;
  /** Returns the bytes that it has now. */
  measure(): number;
  /** Names it for the account that it belongs to. */
  describe(): string;
}

/** How the memory of stored messages is counted. */
export interface Storage {
  /** What a byte of an index, a message id or a schedule counts for. */
  readonly copies: number;
  /** Returns what the store keeps in memory of a channel's messages. */
  heldBytes(channel: string): number;
}

export function memoryOfHeld({ bytes, count }: Pick<MessageLog, "bytes" | "count">): number {
  return bytes + HELD_MESSAGE_BYTES * count;
}

/** The index, the message ids and the schedules of a stream, and with the memory store the messages themselves. */
export function messagesOf(channel: Pick<Channel, "name" | "stream">, storage: Storage): Holder {
  const { name, stream } = channel;
  return {
    key: name,
    minimum: stream === undefined ? 0 : MESSAGES_MIN,
    measure: () => (stream === undefined ? 0 : storage.copies * memoryOfMessages(stream)) + storage.heldBytes(name),
    describe: () => labelOf(channel),
  };
}

/** The markers that delete keys with a history. They are not counted apart, so they need only free memory. */
export function markersOf(channel: Channel): Holder {
  return { key: channel, minimum: 0, measure: () => 0, describe: () => labelOf(channel) };
}

export function readersOf(channel: Channel): Holder {
  return {
    key: channel.subscriptions,
    minimum: 0,
    measure: () => memoryOfReaders(channel),
    describe: () => `the consumers of ${labelOf(channel)}`,
  };
}

export function definitionsOf(budget: MemoryBudget): Holder {
  return {
    key: budget,
    minimum: 0,
    measure: () => budget.items.streams,
    describe: () => "the number of streams and channels",
  };
}

export function stanClientsOf({ clients }: State): Holder {
  return {
    key: clients,
    minimum: STAN_CLIENTS_MIN,
    measure: () => MEMORY_OF.stanClient * clients.size,
    describe: () => "the number of STAN clients",
  };
}

function labelOf({ name, stream }: Pick<Channel, "name" | "stream">): string {
  return stream === undefined ? channelLabel(name) : streamLabel(STREAMING_ACCOUNT, stream.config.name);
}
