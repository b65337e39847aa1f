/** Finds the stream that a node's memory cannot hold, and keeps it out of the state while a membership is forced. */
import type { Omissions } from "../../../ports/replica.ts";
import { type MemoryBudget, NODE_COPIES } from "../../../protocol/memory_budget.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { type ChannelSnapshot, decodeSnapshot, MEMORY_OF } from "../../../streaming/mod.ts";
import type { Recorder } from "../recorder.ts";

/** What a loaded subject takes beyond its name, and a loaded message or message id for each byte of its numbers. */
const SUBJECT_BYTES = 60, NUMBER_FACTOR = 3;
/** The estimate is rough, and must not report a state that was admitted. */
const OVERSIZE = 1.25;
/** The most memory for one byte of a snapshot, which an empty channel takes. */
const BYTES_PER_BYTE = MEMORY_OF.channel / 16;
const LINE_FEED = 10;

export class OmittedChannels implements Omissions {
  readonly #recorder: Recorder;
  readonly #memory: MemoryBudget;
  readonly #names = new Set<string>();

  constructor(recorder: Recorder, memory: MemoryBudget) {
    this.#recorder = recorder;
    this.#memory = memory;
  }

  oversizedIn(snapshot: Uint8Array): string | undefined {
    const allowed = OVERSIZE * this.#memory.capacity;
    if (snapshot.length * BYTES_PER_BYTE < allowed) return undefined;
    const sizes = decodeSnapshot(snapshot).channels.map((each) => ({ name: each.name, bytes: memoryOf(each) }));
    if (sizes.reduce((sum, { bytes }) => sum + bytes, 0) <= allowed) return undefined;
    return sizes.reduce((largest, each) => each.bytes > largest.bytes ? each : largest).name;
  }

  isStored(channel: string): boolean {
    return this.#recorder.channels.has(channel);
  }

  delete(channel: string): Awaitable<void> {
    this.#names.add(channel);
    if (this.isStored(channel)) return this.#recorder.deleteChannel(channel);
  }

  /** Nobody awaits the outcomes while a channel is omitted, so their positions may change. */
  keptOperations(all: readonly Operation[]): readonly Operation[] {
    return this.#names.size === 0 ? all : all.filter((each) => !("channel" in each && this.#names.has(each.channel)));
  }

  keptChannels(all: readonly ChannelSnapshot[]): ChannelSnapshot[] {
    return all.filter(({ name }) => !this.#names.has(name));
  }
}

function memoryOf(channel: ChannelSnapshot): number {
  const { streams, subscriptions, groups } = channel;
  let bytes = MEMORY_OF.channel + MEMORY_OF.stream * streams.length + MEMORY_OF.subscription * subscriptions.length;
  for (const { consumers } of groups) for (const { config } of consumers) bytes += MEMORY_OF.consumer + config.length;
  return bytes + NODE_COPIES * memoryOfMessages(channel);
}

function memoryOfMessages({ streams: [stream] }: ChannelSnapshot): number {
  let bytes = 0;
  for (const { ids, times } of stream?.ids ?? []) bytes += ids.length + NUMBER_FACTOR * times.length;
  for (const { subjects, messages } of stream?.indexes ?? []) {
    bytes += subjects.length + NUMBER_FACTOR * messages.length;
    for (let at = 0; (at = subjects.indexOf(LINE_FEED, at) + 1) > 0;) bytes += SUBJECT_BYTES;
  }
  return bytes;
}
