/** Applies the operations that load a stream: see `protocol/operations/load_operations.ts`. */
import { assert } from "../protocol/assert.ts";
import { Text } from "../protocol/errors.ts";
import { accountOfChannel } from "../protocol/jetstream/account_channels.ts";
import {
  ApiErrors,
  type ConsumerConfig,
  type ConsumerRecord,
  type MessageIdRecord,
  readPublishConditions,
  STREAM_KEY,
  type StreamConfig,
} from "../protocol/jetstream/core.ts";
import {
  type BeginDetails,
  type BeginLoad,
  type FinishDetails,
  type FinishLoad,
  isLoading,
  type LoadMessages,
  type LoadOperation,
  LoadRecordReader,
} from "../protocol/operations/load_operations.ts";
import { MessageParts } from "../protocol/messages/message_headers.ts";
import type { Start } from "../protocol/operations/operations.ts";
import { isRefusal, type Outcome, refused } from "../protocol/operations/outcomes.ts";
import { runAtOnce } from "../protocol/steps.ts";
import { type Millis, millisFromNanos } from "../protocol/units.ts";
import { consumerGroup, numberPending, resumeKeyOrder, resumeUnfinished, setConsumer } from "./consumers/mod.ts";
import {
  applyScheduleRecords,
  armAtMost,
  awaitsFirstDelivery,
  type Channel,
  checkpoint,
  type Consumer,
  type Context,
  countUsage,
  dropSelection,
  indexOf,
  ordersByKey,
  queueRedelivery,
  recordRedeliveries,
  recordSchedules,
  registerStream,
  selectionOf,
  setDeadline,
  setUndeliverable,
  type State,
  storeConsumer,
  storeDelivered,
  type Stream,
  type StreamChannel,
  streamsOf,
  unregisterStream,
} from "./core/mod.ts";
import {
  channelLimits,
  enableSchedules,
  encodeStreamRecord,
  goneAt,
  loadCounter,
  loadSchedule,
  logStream,
  recordOrigins,
  recordsTtls,
  refusalToCapture,
  restoreStream,
  scheduleOf,
  setStream,
  sizeOf,
  trim,
} from "./streams/mod.ts";
import { followRetention, loadAcks, removeMessages } from "./retention/mod.ts";
import { Feature, supports } from "../protocol/features.ts";

const DONE: Outcome = { kind: "done" };

function versionOf({ details }: BeginLoad | FinishLoad): number {
  return details === "" ? Feature.loads : Feature.exactLoads;
}

export function applyLoad(context: Context, operation: LoadOperation, index: number, now: Millis): Outcome {
  if (operation.kind === "begin load") return begin(context, operation, index);
  const channel = loadingChannel(context.state, operation);
  if (channel === undefined) return refused(Text.channelBeingDeleted);
  return operation.kind === "load messages" ? append(channel, operation) : finish(context, channel, operation, now);
}

/** Returns the channel that the operation continues to load, or `undefined` if the operation will be refused. */
export function loadingChannel(state: State, operation: LoadMessages | FinishLoad): StreamChannel | undefined {
  const channel = state.channels.get(operation.channel);
  if (channel?.stream === undefined || channel.incarnation !== operation.incarnation) return undefined;
  if (!isLoading(channel.stream)) return undefined;
  return operation.kind === "finish load" || operation.after === channel.last ? channel : undefined;
}

function begin(context: Context, operation: BeginLoad, index: number): Outcome {
  const { channel: name, config: text, created, indexed, details } = operation;
  const { state } = context;
  const channel = state.channels.get(name);
  // An unfinished load is deleted, so it must never take over a channel that a client has created in the meantime.
  if (channel?.incarnation !== index || channel.stream !== undefined) return refused(`channel "${name}" is in use`);
  const config = JSON.parse(text) as StreamConfig;
  if (isNameTaken(state, channel, config)) return refused(ApiErrors.streamExists.description);
  const { sizing = config.storage, omitsSubjects, purgedUnused, schedulesAfter } = JSON.parse(
    details || "{}",
  ) as Partial<BeginDetails>;
  const record = {
    ...{ config, created: String(created), apart: indexed, version: versionOf(operation), sizing },
    ...(omitsSubjects && { omitsSubjects }),
    ...(purgedUnused && { purgedUnused }),
    ...(indexed && { schedulesAfter }),
  };
  const stream = restoreStream(state, channel, JSON.stringify(record));
  enableSchedules(context, stream, channel.last);
  context.emit({ kind: "metadata", channel: name, key: STREAM_KEY, text: encodeStreamRecord(stream) });
  channel.limits = channelLimits(state, channel);
  logStream(context, stream, "has been created, and is being loaded");
  return DONE;
}

function isNameTaken(state: State, channel: Channel, { name }: StreamConfig): boolean {
  return streamsOf(state, accountOfChannel(channel.name)).streams.has(name);
}

const parts = new MessageParts();

/** The messages are already in the store. Their rollups took effect where they come from, and are not repeated. */
function append(channel: StreamChannel, operation: LoadMessages): Outcome {
  const { contents, index, ids, sizing, schedules } = channel.stream;
  const { records: bytes, idsSince } = operation;
  const hasTtl = recordsTtls(channel.stream) && index !== undefined;
  const hasExactIds = supports(channel.stream, Feature.exactIds);
  const subject = { bytes, start: 0, end: 0 };
  for (const [id, sequence, time] of JSON.parse(operation.ids || "[]") as MessageIdRecord[]) {
    ids.add({ id, sequence, time });
  }
  const record = new LoadRecordReader(operation);
  while (record.next()) {
    const { sequence, timestamp } = record;
    channel.last = sequence;
    channel.lastTimestamp = timestamp;
    parts.find(bytes, record.start, record.end);
    subject.start = parts.subjectStart;
    subject.end = parts.subjectEnd;
    if (subject.start === subject.end) continue;
    loadCounter(channel.stream, sequence, bytes, parts);
    if (schedules === undefined) contents.add(sequence, subject, sizeOf(parts, sizing));
    else {
      const schedule = scheduleOf(channel.stream, bytes, parts, Math.floor(millisFromNanos(timestamp)));
      loadSchedule(channel.stream, sequence, { subject, size: sizeOf(parts, sizing), schedule });
    }
    if (parts.headersStart === parts.headersEnd || (!hasTtl && timestamp < idsSince)) continue;
    const { id, ttl, source } = readPublishConditions(bytes, parts.headersStart, parts.headersEnd, hasExactIds) ?? {};
    const time = Math.floor(millisFromNanos(timestamp));
    if (id !== undefined && source === undefined && timestamp >= idsSince) ids.add({ id, sequence, time });
    const end = hasTtl ? goneAt(ttl, time) : undefined;
    if (end !== undefined) indexOf(channel.stream).ending.add(sequence, end, indexOf(channel.stream));
  }
  return DONE;
}

/** The stream's metadata record is written after all others, so a crash leaves the stream either loading or whole. */
function finish(context: Context, channel: StreamChannel, operation: FinishLoad, now: Millis): Outcome {
  const { state } = context;
  const stream = channel.stream;
  const config = JSON.parse(operation.config) as StreamConfig;
  if (isNameTaken(state, channel, config)) return refused(ApiErrors.streamExists.description);
  const refusal = runAtOnce(refusalToCapture(state, config, channel.name));
  if (refusal !== undefined) return refusal;
  if (operation.details !== "") {
    restoreDetails(context, channel, stream, JSON.parse(operation.details) as FinishDetails);
  }
  const records = JSON.parse(operation.consumers) as ConsumerRecord[];
  for (const record of records) {
    const outcome = addConsumer(context, channel, record, now);
    if (isRefusal(outcome)) return refused(`consumer ${JSON.stringify(record.name)}: ${outcome.text}`);
  }
  for (const [key, sequence] of JSON.parse(operation.origins) as [string, number][]) stream.origins.set(key, sequence);
  recordOrigins(context, channel, stream.origins.keys());
  trim(context, channel, true);
  checkpoint(context, channel);
  countUsage(state, stream, 0);
  unregisterStream(state, channel);
  stream.config = config;
  // An update takes the present subjects for registered. Release 1.4.0 omits this, and its entries must apply as there.
  if (operation.details !== "") registerStream(state, channel);
  const outcome = setStream(
    context,
    {
      kind: "set stream",
      channel: channel.name,
      config: operation.config,
      created: stream.created,
      version: versionOf(operation),
    },
    now,
  );
  if (!isRefusal(outcome)) logStream(context, stream, "has been loaded");
  if (operation.details !== "") followRetention(context, channel);
  else if (!isRefusal(outcome)) streamsOf(state, stream.account).lacksSubjects = true;
  for (const record of context.leading ? records : []) {
    const consumer = channel.consumers.get(record.name);
    if (consumer !== undefined && record.cursor !== "last") restoreDispatch(context, consumer, record, now);
  }
  checkpoint(context, channel);
  return outcome;
}

function restoreDetails(context: Context, channel: StreamChannel, stream: Stream, details: FinishDetails): void {
  const { schedules, exhausted, inherited, lastId } = details;
  if (inherited.length > 0) stream.inherited = inherited;
  if (lastId !== "") stream.ids.newest = { id: lastId, sequence: channel.last };
  applyScheduleRecords(stream, schedules);
  for (let i = 0; i < schedules.length; i += 2) stream.schedules?.unrecorded?.add(schedules[i] ?? 0);
  recordSchedules(context, channel);
  retainExhausted(context, channel, exhausted.filter((sequence) => stream.contents.retains(sequence)));
}

function retainExhausted(context: Context, { name, incarnation, stream }: Channel, sequences: readonly number[]): void {
  if (sequences.length === 0 || stream?.index === undefined) return;
  const exhausted = sequences.flatMap((sequence) => [sequence, sequence]);
  removeMessages(context, { kind: "remove messages", channel: name, incarnation, removed: [], exhausted });
}

function addConsumer(context: Context, channel: Channel, record: ConsumerRecord, now: Millis): Outcome {
  const { name, cursor } = record;
  const config = record.config as ConsumerConfig;
  const start: Start = cursor === "last" ? { kind: "last" } : { kind: "sequence", sequence: cursor + 1 };
  const set = (config: ConsumerConfig) =>
    setConsumer(context, {
      ...{ kind: "set consumer", channel: channel.name, consumer: name, start, config: JSON.stringify(config) },
      ...{
        group: record.group ?? consumerGroup(name, config.durable_name !== undefined),
        created: BigInt(record.created),
      },
    }, now);
  if (cursor === "last") return set(config);
  // A `last_per_subject` consumer that has a position gets every later message, not only the last of each subject.
  const outcome = set({ ...config, deliver_policy: "all" });
  if (isRefusal(outcome)) return outcome;
  set(config);
  const consumer = channel.consumers.get(name);
  assert(consumer !== undefined, "the consumer was created");
  if (record.lastOnlyUpTo) {
    dropSelection(consumer);
    consumer.lastOnlyUpTo = Math.min(record.lastOnlyUpTo, channel.last);
    storeConsumer(context, consumer);
  }
  consumer.wasReset = record.wasReset === true;
  if (
    record.acks !== undefined && channel.stream?.index !== undefined && channel.stream.config.retention !== "limits"
  ) {
    loadAcks(context, consumer, record.acks);
  }
  restoreDeliveries(context, consumer, record, now);
  return DONE;
}

function restoreDeliveries(context: Context, consumer: Consumer, record: ConsumerRecord, now: Millis): void {
  const { sub, sub: { channel }, group } = consumer;
  const isHeld = (sequence: number) => sequence <= group.lastSent && channel.stream.contents.retains(sequence);
  // With ordering by key, even a pending message that has left the stream stands for the undelivered ones of its key.
  const isByKey = record.queued !== undefined && ordersByKey(consumer);
  const pending = record.pending.filter(([sequence]) => isByKey ? sequence <= group.lastSent : isHeld(sequence));
  const counts: number[] = [];
  const queued = new Set(context.leading ? record.queued : []);
  for (const [sequence, number, redeliveries, wait] of pending) {
    if (queued.has(sequence)) sub.pending.set(sequence, now);
    else setDeadline(sub, sequence, now + wait);
    if (number > 0 || record.queued === undefined) consumer.numbers.set(sequence, number);
    recordRedeliveries(sub, sequence, redeliveries);
    if (redeliveries > 0) counts.push(sequence, redeliveries);
  }
  consumer.delivered = record.delivered;
  storeDelivered(context, consumer);
  if (channel.stream.config.retention !== "limits") retainExhausted(context, channel, record.exhausted.filter(isHeld));
  if (pending.length === 0) return;
  const [number, sequence] = record.floor;
  const [lowestPending] = pending[0]!;
  // The floor has moved on if the lowest pending message has expired since the backup.
  const isCurrent = sequence < lowestPending && lowestPending === record.pending[0]?.[0];
  if (isCurrent) consumer.ackFloor = { number, sequence, lowestPending };
  context.emit({ kind: "sent", subscription: sub, sequences: pending.map(([sequence]) => sequence) });
  if (counts.length > 0) context.emit({ kind: "repeated", subscription: sub, counts });
  armAtMost(context, sub, consumer.dispatch.deadlines.next);
}

/** Restores what only the leader knows of a consumer. */
function restoreDispatch(context: Context, consumer: Consumer, record: ConsumerRecord, now: Millis): void {
  const { dispatch, sub: { pending, channel } } = consumer;
  if (pending.size > 0) dispatch.ackState = "changed";
  dispatch.purgedUpTo = Math.min(record.purgedUpTo ?? 0, channel.last);
  for (const sequence of record.undeliverable ?? []) {
    if (channel.stream?.contents.has(sequence) && !pending.has(sequence)) {
      setUndeliverable(context, consumer, sequence, true);
    }
  }
  // The selection was created without the pending messages, some of which an earlier filter may have matched.
  dropSelection(consumer);
  selectionOf(consumer);
  // An ack that was not committed when the backup was taken is lost, as it is in a leader change.
  if (resumeUnfinished(context, consumer)) runAtOnce(numberPending(consumer));
  resumeKeyOrder(context, consumer);
  for (const sequence of record.queued ?? []) {
    if (!pending.has(sequence)) continue;
    if (awaitsFirstDelivery(consumer, sequence)) dispatch.keys?.unsent.add(sequence);
    queueRedelivery(consumer, sequence, now);
  }
}
