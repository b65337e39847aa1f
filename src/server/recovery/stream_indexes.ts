/**
 * Rebuilds from a standalone server's store what a cluster has in its snapshots: the index of each indexed stream, and the
 * message ids within each stream's duplicate window. A stream whose index does not fit into the memory is left offline.
 */
import type { ClusterClock } from "../../ports/clock.ts";
import { type MessageVisitor, StoreFailed } from "../../ports/store.ts";
import { deduplicatesSources, readPublishConditions, sourceKey } from "../../protocol/jetstream/core.ts";
import type { Ages } from "../../protocol/elapsed_time.ts";
import { readOriginTime } from "../../protocol/messages/origin_time.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import { isErased } from "../../protocol/messages/erased_message.ts";
import { millisFromNanos, type Nanos } from "../../protocol/units.ts";
import { VarintReader } from "../../protocol/bytes/varint.ts";
import {
  asStream,
  conditionsOfCopy,
  goneAt,
  type Machine,
  memoryOfMessages,
  recordsTtls,
  type Replay,
  scheduleOf,
  sizeOf,
  type StreamChannel,
} from "../../streaming/mod.ts";
import { loadCounters } from "./counters.ts";
import { findSummary, isWorthKeeping, keepSummary } from "./stream_summaries.ts";
import { firstYounger, type MessageReader, type Outbound, type Recorder } from "../replica/mod.ts";
import { Pauses } from "../../ports/time_slices.ts";
import type { Log } from "../../ports/log.ts";
import type { MemoryAdmission } from "../memory/mod.ts";

/** Other work runs after this many bytes were read. */
const BYTES_AT_ONCE = 1024 * 1024;
/** A stream whose messages take less memory than this is never offline. */
const CHECKED_GROWTH = 16 * 1024;

interface StreamDependencies {
  /** The view of one account. */
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly reader: MessageReader;
  readonly outbound: Outbound;
  readonly clock: ClusterClock;
  readonly log: Log;
  readonly memory: MemoryAdmission;
}

/** `failed` is called for each stream that cannot be read. The other streams are not affected. */
export async function rebuildStreams(
  deps: StreamDependencies,
  failed: (stream: string, error: StoreFailed) => void,
): Promise<void> {
  // The largest come last, so that one stream which does not fit leaves all others online.
  const countOf = ({ name }: StreamChannel) => deps.recorder.channels.get(name)?.messages.count ?? 0;
  const pauses = new Pauses(deps.clock);
  for (const { name, stream } of [...deps.machine.state.streams.values()].sort((a, b) => countOf(a) - countOf(b))) {
    if (pauses.isDue) await pauses.pause();
    // The server is stopping, and its store may be closed.
    if (!deps.outbound.leading) return;
    try {
      await rebuildStream(deps, name);
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      failed(stream.config.name, error);
    }
  }
  try {
    // A publish must not follow checkpoints that are not durable. A stalled channel refuses it.
    await deps.recorder.policy.flush();
    // After a kill, recovered messages may be only in the page cache, and a duplicate ack would vouch for them.
    await deps.recorder.syncAll();
  } catch (error) {
    if (deps.outbound.leading) deps.recorder.policy.failedInBackground(error, "sync the recovered streams");
  }
}

/**
 * Purges an offline stream. Its messages are read once more, for the positions of its sources. Returns the store's count of
 * them, which may include removed ones. A channel-backed stream only comes online, and the caller removes its messages.
 * Rejects with StoreFailed.
 */
export async function rebuildEmpty(deps: StreamDependencies, name: string): Promise<number> {
  const channel = asStream(deps.machine.state.channels.get(name));
  if (channel.stream.index === undefined) {
    deps.machine.setOffline(channel, false);
    return 0;
  }
  const count = deps.recorder.channels.get(name)?.messages.count ?? 0;
  await rebuildStream(deps, name, true);
  await deps.recorder.policy.flush();
  return count;
}

/** Reads all messages of an indexed stream, and those within the duplicate window of a channel-backed one. */
async function rebuildStream(deps: StreamDependencies, name: string, isPurged = false): Promise<void> {
  const { machine, recorder, clock, outbound, memory } = deps;
  const messages = recorder.channels.get(name)?.messages;
  if (messages === undefined) return;
  const channel = asStream(machine.state.channels.get(name));
  const stream = channel.stream;
  const { mirror, duplicate_window: window } = stream.config;
  const { first, last } = messages;
  const summary = stream.recorded === undefined || isPurged ? undefined : await findSummary(channel, messages, memory);
  const replay = machine.replay(name, isPurged ? channel.last + 1 : first, summary);
  const ages = clock.agesIn(channel);
  // A mirror has the sequences of the stream that it mirrors.
  if (replay !== undefined && mirror !== undefined && last > 0) {
    machine.restoreSourcePosition(name, `${sourceKey(mirror)} ${last}`);
  }
  const take = messageVisitor(machine, channel, replay, isPurged ? undefined : ages);
  const from = replay === undefined
    ? await firstYounger(messages, ages, BigInt(window))
    : Math.max(first, (summary?.last ?? 0) + 1);
  const { maxAge } = channel.limits;
  const firstYoung = replay === undefined || maxAge === 0n ? 0 : await firstYounger(messages, ages, maxAge);
  let next = messages.count === 0 ? last + 1 : from;
  const pauses = new Pauses(clock);
  const bytesAtOnce = Math.min(BYTES_AT_ONCE, memory.budget.scanBytes);
  for (let checked = 0; next <= last;) {
    next = await deps.reader.read(name, next, last, bytesAtOnce, take);
    if (next <= last) memory.budget.reclaim();
    if (next <= last) await pauses.pause();
    // The server is stopping, or the stream was deleted.
    if (!outbound.leading || recorder.channels.get(name)?.messages !== messages) return;
    const growth = memoryOfMessages(stream) - checked;
    if (growth < CHECKED_GROWTH) continue;
    checked += growth;
    if (memory.admitsLoaded(growth)) continue;
    replay?.abandon(messages.bytes);
    machine.setOffline(channel, true);
    memory.count(0);
    return deps.log.error(
      `Stream "${stream.config.name}" is offline, because its index does not fit into the memory. Its messages are ` +
        "intact: restart the server with more memory or after deleting other streams, or purge or delete the stream",
    );
  }
  if (replay === undefined) return;
  replay.end(firstYoung);
  machine.changes.note(name);
  outbound.perform(machine.takeEffects());
  if (isWorthKeeping(messages, from)) keepSummary(channel, messages, memory);
  await loadCounters(deps, channel);
}

/** Returns the visitor that takes a stream's stored messages. Only the ids within the duplicate window count; without `ages`, none. */
function messageVisitor(
  machine: Machine,
  channel: StreamChannel,
  replay: Replay | undefined,
  ages: Ages | undefined,
): MessageVisitor {
  const { name } = channel;
  const stream = channel.stream;
  const { mirror, sources } = stream.config;
  const hasTtl = recordsTtls(stream);
  // In a stream without sources, a source header is the client's own.
  const countsEveryId = sources === undefined || deduplicatesSources(stream.config);
  const found = new MessageParts();
  const time = new VarintReader();
  return (sequence, buffer, start, end) => {
    found.find(buffer, start, end);
    const { subjectStart, subjectEnd, headersStart, headersEnd } = found;
    // A message without a subject is a placeholder.
    if (subjectEnd === subjectStart || isErased(buffer, subjectEnd, end)) return true;
    const conditions = readPublishConditions(buffer, headersStart, headersEnd) ?? {};
    const { id, source } = conditions;
    let published: Nanos = 0n;
    if (id !== undefined || hasTtl || stream.schedules !== undefined) {
      time.reset(buffer, found.timeStart, end);
      published = time.readInt64();
    }
    const at = Math.floor(millisFromNanos(published));
    const counts = id !== undefined && (source === undefined || countsEveryId);
    if (counts && ages !== undefined && ages.of(sequence, published) < stream.config.duplicate_window) {
      machine.restoreMessageId(name, { id, sequence, time: at });
    }
    if (replay === undefined) return true;
    // Up to the checkpoint, the metadata records have the source positions.
    const place = mirror !== undefined && sequence === channel.last
      ? `${sourceKey(mirror)} ${sequence}`
      : sources && source;
    if (place !== undefined && sequence > replay.replayAfter) {
      const time = readOriginTime(buffer, subjectEnd, end);
      machine.restoreSourcePosition(name, place, time === undefined ? undefined : { sequence, time });
    }
    const { rollup, ttl } = source !== undefined || mirror !== undefined
      ? conditionsOfCopy(stream, conditions)
      : conditions;
    const subject = { bytes: buffer, start: subjectStart, end: subjectEnd };
    replay.take(sequence, {
      subject,
      size: sizeOf(found, stream.sizing),
      rollup,
      goneAt: hasTtl ? goneAt(ttl, at) : undefined,
      schedule: scheduleOf(stream, buffer, found, at),
    }, at);
    return true;
  };
}
