/** Compares a channel with its stream, message by message. */
import { createHash, type Hash } from "node:crypto";
import { type Clock, sleep } from "../../ports/clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import { areEqual } from "../../protocol/bytes/bytes.ts";
import { type Millis, nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import type { ChannelMessage } from "./channel_message.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { StreamInfo } from "./library.ts";
import type { Source } from "./source.ts";
import type { Target } from "./target.ts";
import type { StreamPlan } from "./plan.ts";

export interface Comparison {
  readonly channel: string;
  readonly stream: string;
  /** The range that both have, in the channel's sequences. */
  readonly first: Sequence;
  readonly last: Sequence;
  readonly messages: number;
  /** A hash of the sequences and payloads in that range. */
  readonly hash: string;
  /** The number of the channel's messages, including new ones, that the stream lacks. */
  readonly waiting: number;
  /** The mismatch; `undefined` if there is none. */
  readonly difference: string | undefined;
}

export interface ComparisonDependencies {
  readonly source: Source;
  readonly target: Target;
  readonly clock: Clock;
  /** A running copy may catch up until this time. */
  readonly deadline: Millis;
}

/** The interval at which the stream's progress is polled. */
const ROUND: Millis = 100;

/** `channel`: its state when the comparison began; later messages are not compared. Rejects with CopyFailed. */
export async function compare(
  plan: StreamPlan,
  channel: ChannelView,
  deps: ComparisonDependencies,
): Promise<Comparison> {
  const { source, target } = deps;
  const state = await stateAt(plan, channel.last_seq, deps);
  const about = { channel: plan.channel, stream: plan.stream, first: 0, last: 0, messages: 0, hash: "" };
  if (state === undefined) return { ...about, waiting: channel.msgs, difference: "there is no such stream" };
  const { first_seq, last_seq } = state;
  const present = await source.look(channel);
  const waiting = Math.max(0, present.last_seq - last_seq);
  if (last_seq > present.last_seq) {
    return { ...about, waiting, difference: `the stream has message ${last_seq}, the channel ends before it` };
  }
  // The channel may have dropped its oldest messages earlier.
  const first = Math.max(1, first_seq, present.first_seq);
  const hash = createHash("sha256");
  let messages = 0;
  let difference = await lossBefore(first_seq, last_seq, present, plan, deps);
  const copies = target.messages(plan, first, last_seq)[Symbol.asyncIterator]();
  let copy = await copies.next();
  for await (const message of messagesOf(source, present, first, last_seq)) {
    if (copy.done === true || copy.value.sequence !== message.sequence || !areEqual(copy.value.data, message.data)) {
      difference = differenceAt(message.sequence, copy.done === true ? undefined : copy.value.sequence);
      break;
    }
    add(hash, message);
    messages++;
    copy = await copies.next();
  }
  if (difference === undefined && copy.done !== true) {
    difference = `the stream has message ${copy.value.sequence}, the channel does not`;
  }
  await copies.return?.(undefined);
  if (last_seq < channel.last_seq) difference ??= `${rangeOf(last_seq + 1, channel.last_seq)} not copied yet`;
  return { ...about, first, last: last_seq, messages, hash: hash.digest("hex").slice(0, 16), waiting, difference };
}

/** Returns the stream's state once it has reached `last`, or at the deadline. */
async function stateAt(
  { stream }: StreamPlan,
  last: Sequence,
  { target, clock, deadline }: ComparisonDependencies,
): Promise<StreamInfo["state"] | undefined> {
  for (;;) {
    const state = (await target.info(stream))?.state;
    if (state === undefined || state.last_seq >= last || clock.now() >= deadline) return state;
    await sleep(clock, ROUND);
  }
}

/** Finds messages of the channel before the stream's first one. Those that have expired in both are not a loss. */
async function lossBefore(
  first: Sequence,
  last: Sequence,
  channel: ChannelView,
  { maxAge }: StreamPlan,
  { source, clock }: ComparisonDependencies,
): Promise<string | undefined> {
  if (channel.msgs === 0 || channel.first_seq >= first || channel.first_seq > last) return undefined;
  const { messages } = await source.read(channel, channel.first_seq);
  const oldest = maxAge === 0 ? 0n : clock.wall() - nanosFromMillis(maxAge);
  const lost = messages.find(({ timestamp }) => timestamp > oldest);
  return lost === undefined || lost.sequence >= first ? undefined : `${rangeOf(lost.sequence, first - 1)} missing`;
}

function rangeOf(first: Sequence, last: Sequence): string {
  return first === last ? `message ${first} is` : `messages ${first} to ${last} are`;
}

function differenceAt(sequence: Sequence, copy: Sequence | undefined): string {
  if (copy === sequence) return `message ${sequence} has another content`;
  if (copy !== undefined && copy < sequence) return `the stream has message ${copy}, the channel does not`;
  return `message ${sequence} is missing`;
}

async function* messagesOf(
  source: Source,
  channel: ChannelView,
  first: Sequence,
  last: Sequence,
): AsyncGenerator<ChannelMessage> {
  for (let next = first; next <= last;) {
    const row = await source.read(channel, next);
    if (row.next <= next) throw new CopyFailed("impossible", `the channel cannot be read from message ${next} on`);
    for (const message of row.messages) if (message.sequence <= last) yield message;
    next = row.next;
  }
}

function add(hash: Hash, { sequence, data }: ChannelMessage): void {
  hash.update(`${sequence} ${data.length} `);
  hash.update(data);
}
