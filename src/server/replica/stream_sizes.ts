/**
 * Reads the sizes of a channel-backed stream's existing messages from the store: at a start, after a snapshot, and when a
 * channel becomes a stream. A store counts bytes in its own way, and a stream as nats-server does.
 */
import type { Clock } from "../../ports/clock.ts";
import { type MessageLog, MessagesUnreadable } from "../../ports/store.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { Awaitable, Sequence } from "../../protocol/units.ts";
import { ChannelContents, type Machine, sizeOf, type StreamChannel } from "../../streaming/mod.ts";
import type { Outbound } from "./outbound.ts";
import type { Recorder } from "./recorder.ts";
import { Pauses } from "../../ports/time_slices.ts";

/** A larger stream is not read, so that a start stays quick: its older messages count at their average size. */
const READ_MAX = 64 * 1024 * 1024;
const BYTES_AT_ONCE = 1024 * 1024;

interface Dependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly outbound: Pick<Outbound, "perform">;
  readonly clock: Clock;
}

/** Measures the channel-backed streams among `names` that need it, and enforces their limits. */
export function measureStreams(deps: Dependencies, names: Iterable<string>): Awaitable<void> {
  const { machine: { state, isClustered } } = deps;
  const channels = [...names].map((name) => state.channels.get(name)).filter((channel): channel is StreamChannel => {
    const stream = channel?.stream;
    if (channel === undefined || !(stream?.contents instanceof ChannelContents)) return false;
    // Without fsync, a checkpoint can outlive the messages that it describes.
    const needsCheckpoint = !isClustered && (stream.checkpoints.latest?.last ?? Infinity) > channel.last;
    return !stream.contents.isComplete || needsCheckpoint;
  });
  if (channels.length > 0) return measureAll(deps, channels);
}

async function measureAll(
  { machine, recorder, outbound, clock }: Dependencies,
  channels: StreamChannel[],
): Promise<void> {
  const pauses = new Pauses(clock);
  for (const channel of channels) {
    const messages = recorder.channels.get(channel.name)?.messages;
    if (messages !== undefined) await measure(channel, messages, pauses);
    machine.measured(channel);
    outbound.perform(machine.takeEffects());
  }
  await recorder.policy.flush();
}

async function measure({ stream }: StreamChannel, messages: MessageLog, pauses: Pauses): Promise<void> {
  const { sizing, config, checkpoints: { latest } } = stream;
  const contents = stream.contents as ChannelContents;
  const last = contents.unmeasuredUpTo;
  contents.removeBefore(messages.first);
  let next = contents.first;
  if (next === 0) return;
  if (messages.bytes > READ_MAX) {
    const upTo = Math.min(latest?.last ?? last, last);
    const count = upTo - next + 1;
    // An estimate from the store's own count is too high, and must not evict anything.
    const fromStore = Math.min(
      messages.bytes * count / messages.count,
      config.max_bytes > 0 ? config.max_bytes : Infinity,
    );
    const bytes = latest === undefined ? fromStore : latest.bytes * count / (latest.last - latest.first + 1);
    contents.estimate(upTo, Math.round(bytes));
    next = Math.max(next, upTo + 1);
  }
  const parts = new MessageParts();
  const take = (sequence: Sequence, buffer: Uint8Array, start: number, end: number) => {
    parts.find(buffer, start, end);
    contents.measure(sequence, sizeOf(parts, sizing));
    return true;
  };
  while (next <= last) {
    try {
      next = await messages.read(next, last, BYTES_AT_ONCE, take);
    } catch (error) {
      if (!(error instanceof MessagesUnreadable)) throw error;
      // The next reader of the message reports the loss. It counts as 0 bytes.
      next = error.to + 1;
    }
    if (next <= last) await pauses.pause();
  }
}
