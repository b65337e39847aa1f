/** Estimates the memory that the state takes. `deno task bench limits` compares these figures with a process's growth. */
import type { StateMemory } from "../protocol/memory_budget.ts";
import { tokenCount } from "../protocol/subjects/subjects.ts";
import { STREAM_KEY } from "../protocol/jetstream/core.ts";
import {
  type Channel,
  consumerKey,
  type Context,
  isFull,
  PENDING_UNLIMITED,
  type State,
  type Stream,
} from "./core/mod.ts";
import type { SetBudget } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";

/** In bytes. Each includes what the server and the store keep for it. */
export const MEMORY_OF = {
  /** While it is written. Its open files also take memory in the kernel. */
  channel: 19_000,
  /** What a start needs for a channel without a stream. */
  idleChannel: 12_000,
  /** Beyond its channel. */
  stream: 6_000,
  stanClient: 1_500,
  subscription: 2_000,
  /** Beyond its subscription. */
  consumer: 5_500,
  /** Twice what it takes in a running server, because a start also holds the store's record of it. */
  pendingMessage: 300,
  schedule: 70,
  counter: 200,
  /** A token of a subject or a filter is a node in several tries. */
  token: 256,
} as const;

/** The minimums of a stream's messages and of all STAN clients. */
export const MESSAGES_MIN = 3_000, STAN_CLIENTS_MIN = 64 * MEMORY_OF.stanClient;

/** The figures of a stream and a consumer include this many tokens. */
const USUAL_TOKENS = 64;
/** A subscription may always have this many messages pending. */
const PENDING_MIN = 4;

const definitions = new WeakMap<object, number>();

/** Returns what the configuration of a stream or a consumer takes, given its JSON. */
export function memoryOfDefinition(text: string): number {
  return text.length + MEMORY_OF.token * Math.max(0, tokenCount(text) - USUAL_TOKENS);
}

/** Returns what the stream or the consumer takes that a metadata record defines, or 0. */
export function memoryOfRecord(key: string, text: string): number {
  if (key === STREAM_KEY) return MEMORY_OF.stream + memoryOfDefinition(text);
  return key.startsWith(consumerKey({ name: "" })) ? MEMORY_OF.consumer + memoryOfDefinition(text) : 0;
}

function memoryOfConfig(config: object): number {
  let bytes = definitions.get(config);
  if (bytes === undefined) definitions.set(config, bytes = memoryOfDefinition(JSON.stringify(config)));
  return bytes;
}

/** Returns what a stream's messages take: its index, its message ids and its schedules. */
export function memoryOfMessages(stream: Stream): number {
  return memoryOfIndex(stream) + stream.ids.memory + MEMORY_OF.schedule * (stream.schedules?.size ?? 0);
}

function memoryOfIndex({ index, counters }: Stream): number {
  return (index?.memory ?? 0) + MEMORY_OF.counter * counters.size;
}

/** Returns what a channel's consumers and subscriptions take, without their pending messages. */
export function memoryOfReaders({ subscriptions, consumers }: Channel): number {
  let bytes = MEMORY_OF.subscription * subscriptions.size;
  for (const { config } of consumers.values()) bytes += MEMORY_OF.consumer + memoryOfConfig(config);
  return bytes;
}

/**
 * Adds the state's memory to `sums`, and returns what its holders have not used of their minimums. A byte of an index counts
 * `copies` times. It visits each channel and each subscription once.
 */
export function countMemory({ channels, clients }: State, sums: StateMemory, copies = 1): number {
  sums.sessions += MEMORY_OF.stanClient * clients.size;
  let unused = Math.max(0, STAN_CLIENTS_MIN - MEMORY_OF.stanClient * clients.size);
  for (const channel of channels.values()) {
    const { stream, subscriptions } = channel;
    sums.streams += MEMORY_OF.channel;
    sums.consumers += memoryOfReaders(channel);
    for (const { pending } of subscriptions.values()) sums.pending_messages += MEMORY_OF.pendingMessage * pending.size;
    if (stream === undefined) continue;
    const index = copies * memoryOfIndex(stream), ids = copies * stream.ids.memory;
    const schedules = copies * MEMORY_OF.schedule * (stream.schedules?.size ?? 0);
    sums.streams += MEMORY_OF.stream + memoryOfConfig(stream.config);
    sums.indexes += index;
    sums.message_ids += ids;
    sums.schedules += schedules;
    unused += Math.max(0, MESSAGES_MIN - index - ids - schedules);
  }
  return unused;
}

/**
 * Lets the subscriptions together have `more` messages pending than they have now, or fewer if it is negative. Those that have
 * reached the minimum get equal parts of that.
 */
export function limitPending(context: Context, more: number): void {
  let busy = 0;
  for (const { subscriptions } of context.state.channels.values()) {
    for (const { pending } of subscriptions.values()) if (pending.size >= PENDING_MIN) busy++;
  }
  const part = Math.trunc(more / Math.max(1, busy));
  const limitAt = (size: number) => Math.min(Math.max(PENDING_MIN, size + part), PENDING_UNLIMITED);
  for (const channel of context.state.channels.values()) {
    channel.firstPendingMax = limitAt(0);
    for (const subscription of channel.subscriptions.values()) {
      const { pending, pendingMax, maxInFlight, consumer } = subscription;
      const wasHeld = pendingMax < maxInFlight && isFull(subscription);
      subscription.pendingMax = limitAt(pending.size);
      if (!wasHeld || subscription.pendingMax <= pendingMax) continue;
      context.askMore(channel);
      if (consumer !== undefined) context.askDispatch(consumer);
    }
  }
}

export function setBudget({ state }: Context, { node, capacity }: SetBudget): Outcome {
  if (capacity === 0) state.budgets.delete(node);
  else state.budgets.set(node, capacity);
  return { kind: "done" };
}
