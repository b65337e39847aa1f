/**
 * The admin commands that restore a plain channel: its numbering, its messages in batches, and its durables. Each command is
 * idempotent, also across a change of leader. `stream_restores.ts` loads streams, and `replayed_streams.ts` has what these
 * commands do with a stream.
 */
import { assert } from "../../protocol/assert.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import { type Channel, copyMark, refusalDuringRebuild } from "../../streaming/mod.ts";
import { durableRestoration } from "../../streaming/inspection.ts";
import { fieldsUnder, packStored, splitStored } from "../replica/mod.ts";
import { messagesIn } from "../../protocol/messages/copied_messages.ts";
import type { AdminHandler, Result } from "./handlers.ts";
import { findChannel } from "./channels.ts";
import { commit, commitBarrier } from "../publish/mod.ts";
import { type AdminDependencies, newInbox } from "./dependencies.ts";
import { type AdminRequest, BadAdminRequest } from "./admin_request.ts";
import { despiteSeal, refusalToReplay, replayedConsumer, streamCreation } from "./replayed_streams.ts";
import type { StampClocks } from "../../protocol/carried_ages.ts";
import { stampClocksOf } from "./restored_stream.ts";
import { allSupport, Feature } from "../../protocol/features.ts";

/** Another 2^52 messages can follow before sequences stop being exact. */
const LAST_MAX = 2 ** 52;
const JOB_LENGTH_MAX = 64;

export function restoreCommands(
  deps: AdminDependencies,
): Record<`restore.${"channel" | "messages" | "durable"}`, AdminHandler> {
  const busy = new Set<string>();
  /** A client may repeat a command that is still in flight, and both would append the same messages. */
  const exclusive =
    (command: (request: AdminRequest) => Promise<Result>) => async (request: AdminRequest): Promise<Result> => {
      const name = request.text("channel");
      if (busy.has(name) || deps.partitions?.owns(name) === false) return { kind: "elsewhere" };
      busy.add(name);
      try {
        return await command(request);
      } finally {
        busy.delete(name);
      }
    };
  return {
    "restore.channel": exclusive((request) => create(deps, request)),
    "restore.messages": exclusive((request) => append(deps, request)),
    "restore.durable": exclusive((request) => subscribe(deps, request)),
  };
}

/** Creates the channel, whose messages will be numbered from `after` + 1 on. */
async function create(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const { machine: { state }, recorder } = deps;
  const name = request.text("channel");
  const last = request.whole("after");
  if (!isChannelName(name)) return { kind: "refused", text: `${JSON.stringify(name)} is no channel's name` };
  if (last > LAST_MAX) return { kind: "refused", text: `no channel's messages are numbered up to ${last}` };
  const creation = request.has("stream") ? streamCreation(deps, name, request.json("stream")) : [];
  if (isAccountChannel(name) && creation.length === 0) {
    return { kind: "refused", text: `${JSON.stringify(name)} is the name of an account's stream` };
  }
  const obstacle = state.channels.has(name) ? undefined : recorder.refusalOfChannel(name);
  if (obstacle !== undefined) return { kind: "refused", text: obstacle };
  if (!state.channels.has(name)) {
    const outcomes = await commit(deps, [
      { kind: "create channel", channel: name, ...last > 0 ? { last } : {} },
      ...creation,
      ...marking(deps, request, "begin", last, 0n),
    ]);
    const refusal = outcomes.find(isRefusal);
    if (refusal !== undefined) return refusal;
  }
  const channel = state.channels.get(name);
  // A repeated command finds the channel that it created.
  const isSameKind = (channel?.stream !== undefined) === (creation.length > 0);
  if (channel?.last === last && isSameKind && channel.subscriptions.size === 0 && isEmpty(deps, channel)) {
    return { kind: "done", what: { incarnation: channel.incarnation } };
  }
  return { kind: "refused", text: `there is a channel ${JSON.stringify(name)} already` };
}

/** Returns the operation with which `unfinished_channels.ts` recognises the restore's channel. Throws BadAdminRequest. */
function marking(
  deps: AdminDependencies,
  request: AdminRequest,
  step: "begin" | "advance",
  last: Sequence,
  time: Nanos,
): Operation[] {
  if (!request.has("job") || !allSupport(deps.journal, Feature.exactLoads)) return [];
  const job = request.text("job");
  if (job.length > JOB_LENGTH_MAX) throw new BadAdminRequest(`"job" has more than ${JOB_LENGTH_MAX} characters`);
  return [{ kind: "mark restore", channel: request.text("channel"), step, job, last, time }];
}

function isEmpty({ recorder }: AdminDependencies, { name }: Channel): boolean {
  return (recorder.channels.get(name)?.messages.count ?? 0) === 0;
}

/** Appends the messages after `last_seq` that the channel does not have yet. */
async function append(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const after = request.whole("last_seq");
  const copied = copiedIn(request.bytes);
  const problem = refusalDuringRebuild(channel) ?? refusalToReplay(channel, copied);
  if (problem !== undefined) return { kind: "refused", text: problem };
  const present = channel.last - after;
  // An earlier attempt left the time of its last message, give or take a nanosecond per message. Lost messages have none.
  const time = timeOf(copied, present);
  const isLatest = channel.lastTimestamp === copied[present - 1]?.timestamp;
  const drift = isLatest ? 0 : Math.abs(Number(channel.lastTimestamp - time));
  const isOurs = present <= copied.length &&
    (time === 0n || drift <= (channel.stream === undefined ? 0 : channel.last));
  if (!isOurs) return { kind: "done", what: { shared_since: after } };
  const operations = publishes(channel, copied.slice(present), stampClocksOf(request, deps.clock));
  const mark = marking(deps, request, "advance", after + copied.length, timeOf(copied, copied.length));
  const outcomes = operations.length === 0
    ? []
    : await commit(deps, [...mark, ...despiteSeal(deps, channel, operations)]);
  const refusal = outcomes.find(isRefusal);
  if (refusal !== undefined) return refusal;
  const first = outcomes.find((outcome) => outcome.kind === "published");
  const isShifted = first !== undefined && first.first !== after + present + 1;
  return { kind: "done", what: isShifted ? { shared_since: after } : {} };
}

interface CopiedMessage {
  readonly timestamp: Nanos;
  readonly fields: Uint8Array;
}

/** The channel's last timestamp after the first `count` messages. It never decreases, unless the request has `ages`. */
function timeOf(copied: readonly CopiedMessage[], count: number): Nanos {
  return copied.slice(0, count).reduce((most, { timestamp }) => timestamp > most ? timestamp : most, 0n);
}

/** Throws BadAdminRequest. */
function copiedIn(bytes: Uint8Array): CopiedMessage[] {
  try {
    return [...messagesIn(bytes)].map((stored) => {
      const { timestamp, fieldsStart, fieldsEnd } = splitStored(stored, 0, stored.length);
      return { timestamp, fields: stored.subarray(fieldsStart, fieldsEnd) };
    });
  } catch (error) {
    if (!(error instanceof RangeError || error instanceof Malformed)) throw error;
    throw new BadAdminRequest(`these are no copied messages: ${error.message}`);
  }
}

/** Messages that were published together share an operation. In a stream their times differ by a nanosecond each. */
function publishes(
  { name: channel, last, lastTimestamp, stream }: Channel,
  messages: readonly CopiedMessage[],
  stampClocks: StampClocks | undefined,
): Operation[] {
  const subject = new TextEncoder().encode(channel);
  const operations: Operation[] = [];
  // In an indexed stream messages keep their subjects, and the mark keeps their publish conditions from being checked again.
  const hasSubjects = stream !== undefined && stream.contents.fixedSubject === undefined;
  const markOf = (i: number) => copyMark({ origin: "backup", after: last + i, sequence: last + i + 1 });
  for (let i = 0; i < messages.length;) {
    const { timestamp: time } = messages[i]!;
    const first = i;
    const isNext = (step: Nanos) => step === 0n || (step === 1n && stream !== undefined);
    for (i++; i < messages.length && isNext(messages[i]!.timestamp - messages[i - 1]!.timestamp);) i++;
    const same = messages.slice(first, i);
    const packed = hasSubjects
      ? packStored(same.map(({ fields }) => fields), same.map((_, place) => markOf(first + place)))
      : packStored(same.map(({ fields }) => fieldsUnder(subject, fields)));
    // A lost message has no time of its own, and gets that of its predecessor.
    const stampClock = stampClocks?.(last + first + 1, time === 0n ? lastTimestamp : time);
    if (stampClock !== undefined && time > 0n && time < lastTimestamp) {
      operations.push({ kind: "correct time", channel, time });
    }
    if (time > 0n) lastTimestamp = time;
    operations.push({ kind: "publish", channel, time, messages: packed, stampClock });
  }
  return operations;
}

/** Restores an offline durable with its unacknowledged messages. A further command adds later ones. */
async function subscribe(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const lastSent = Math.min(request.whole("last_sent"), channel.last);
  const config = request.has("consumer") ? replayedConsumer(deps, request.json("config")) : undefined;
  // With ordering by key, even a pending message that has left the stream stands for the undelivered ones of its key.
  const first = config?.order_by === undefined ? channel.expiredBefore : 0;
  const pending = request.runs("pending").filter((each) => each >= first && each <= lastSent);
  const shape = {
    channel: channel.name,
    durableName: request.text("durable_name"),
    queueGroup: request.has("queue_name") ? request.text("queue_name") : "",
    maxInFlight: request.whole("max_inflight", 1),
    ackWaitInSecs: request.whole("ack_wait", 1),
  };
  const clientId = request.has("client_id") ? request.text("client_id") : "";
  // If this leader fails before it has reported the rest, the durable gets duplicates rather than gaps.
  const start = { kind: "sequence", sequence: pending[0] ?? lastSent + 1 } as const;
  const operations = durableRestoration(deps.machine.state, clientId, shape, start, newInbox(deps));
  const placed = await placeDurable(deps, channel, operations, { lastSent, pending });
  if (placed.kind !== "done" || config === undefined) return placed;
  const consumer: Operation = {
    ...{ kind: "set consumer", channel: channel.name, consumer: request.text("consumer") },
    ...{ group: request.text("group"), config: JSON.stringify(config), start, created: deps.clock.wall() },
  };
  return (await commit(deps, [consumer])).find(isRefusal) ?? placed;
}

/** Commits the operations that create an offline durable, and then sets its position and its pending messages. */
export async function placeDurable(
  deps: AdminDependencies,
  channel: Channel,
  operations: readonly Operation[],
  { lastSent, pending }: { readonly lastSent: Sequence; readonly pending: readonly Sequence[] },
): Promise<Result> {
  const { machine, outbound } = deps;
  const outcomes = await commit(deps, operations);
  const outcome = outcomes[operations.findLastIndex(({ kind }) => kind === "subscribe")]!;
  if (outcome.kind !== "subscribed") {
    assert(isRefusal(outcome), "a subscription is made or refused");
    return outcome;
  }
  const subscription = channel.subscriptions.get(outcome.subscriptionId);
  if (subscription?.offline !== true) return { kind: "refused", text: "its client is using it already" };
  machine.restorePending(subscription, lastSent, pending);
  outbound.perform(machine.takeEffects());
  // This entry follows the delivery report, so the followers have the report once it commits.
  return await commitBarrier(deps, channel) ? { kind: "done" } : { kind: "gone" };
}
