/** The admin commands for channels. */
import type { ChannelView } from "../../protocol/administration.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import { goDuration } from "../../protocol/measures.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import { nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import { type Channel, isIndexed } from "../../streaming/mod.ts";
import { admitChannelRemoval, admitPurge, findSeen, type SeenChannel } from "../../streaming/inspection.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { commit } from "../publish/mod.ts";
import { firstYounger } from "../replica/mod.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { type AdminRequest, BadAdminRequest } from "./admin_request.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import { pageOf } from "../../protocol/admin_pages.ts";

/** The attempts to delete a channel while messages are published to it. */
const REMOVAL_TRIES = 5;
const NANOS = 1_000_000_000;

export function channelCommands(deps: AdminDependencies): AdminHandlers {
  const { machine: { state } } = deps;
  return {
    "channel.ls": (request) => {
      const channels = [...state.channels.values()].filter(({ name }) => request.mayAccess(name));
      const { items, next } = pageOf(channels, ({ name }) => name, request.page);
      return Promise.resolve({
        kind: "list",
        name: "channels",
        items: items.map((channel) => viewOf(deps, channel)),
        next,
      });
    },
    "channel.info": async (request) => {
      const channel = findChannel(deps, request);
      if ("kind" in channel) return channel;
      const asked = await sequenceAt(deps, channel, request);
      return { kind: "done", what: { channel: viewOf(deps, channel), ...asked } };
    },
    "channel.purge": async (request) => {
      const channel = findChannel(deps, request);
      if ("kind" in channel) return channel;
      const expire = admitPurge(channel, request.whole("before", 1));
      if (isRefusal(expire)) return expire;
      const [outcome] = await commit(deps, [expire]);
      if (isRefusal(outcome!)) return { kind: "gone" };
      return { kind: "done", what: { channel: viewOf(deps, channel) } };
    },
    "channel.rm": (request) => remove(deps, request),
  };
}

/** Returns the channel that the request names, or the result to reply with if it is not here. */
export function findChannel(
  { machine, partitions }: AdminDependencies,
  request: AdminRequest,
): Channel | Exclude<Result, "list"> {
  const seen = seenChannel(request);
  if (partitions !== undefined && !partitions.owns(seen.channel)) return { kind: "elsewhere" };
  const channel = findSeen(machine.state, seen);
  return channel === "gone" ? { kind: "gone" } : channel;
}

function seenChannel(request: AdminRequest): SeenChannel {
  return {
    channel: request.text("channel"),
    incarnation: request.wholeIfAny("incarnation"),
    last: request.wholeIfAny("last_seq"),
  };
}

function viewOf({ recorder }: AdminDependencies, channel: Channel): ChannelView {
  const messages = recorder.channels.get(channel.name)?.messages;
  const { name, incarnation, last, lastTimestamp, subscriptions, limits, stream } = channel;
  return {
    name,
    incarnation,
    msgs: messages?.count ?? 0,
    bytes: messages?.bytes ?? 0,
    first_seq: messages?.first ?? 0,
    last_seq: last,
    last_time: lastTimestamp === 0n ? "" : new Date(Number(lastTimestamp / 1_000_000n)).toISOString(),
    subs_count: subscriptions.size,
    max_subs: limits.maxSubscriptions,
    max_msgs: limits.maxMessages,
    max_bytes: limits.maxBytes,
    max_age: goDuration(limits.maxAge),
    max_inactivity: goDuration(limits.maxInactivity),
    ...(stream && { stream: { name: stream.config.name, indexed: isIndexed({ stream }) || isLoading(stream) } }),
    ...(limits.maxDeliver === undefined ? {} : { max_deliver: limits.maxDeliver }),
    ...(limits.backoff === undefined
      ? {}
      : { backoff: limits.backoff.map((wait) => goDuration(nanosFromMillis(wait))).join(", ") }),
    ...(limits.deadLetter === undefined ? {} : { dead_letter: limits.deadLetter }),
  };
}

/** Finds the first message that is not older than the request's `age` in seconds, or than its `time`. */
export async function sequenceAt(
  { recorder, clock }: AdminDependencies,
  channel: Channel,
  request: AdminRequest,
): Promise<{ readonly sequence_at?: Sequence }> {
  const messages = recorder.channels.get(channel.name)?.messages;
  if (messages === undefined || !(request.has("age") || request.has("time"))) return {};
  const found = request.has("age")
    ? await firstYounger(messages, clock.agesIn(channel), BigInt(request.whole("age")) * BigInt(NANOS) + 1n)
    : await messages.sequenceAt(timeOf(request.text("time")));
  return { sequence_at: Math.max(1, found) };
}

function timeOf(text: string): bigint {
  const millis = Date.parse(text);
  if (Number.isNaN(millis)) throw new BadAdminRequest(`${JSON.stringify(text)} is no time, e.g. 2026-12-31T23:59:00Z`);
  return BigInt(millis) * 1_000_000n;
}

/** Until every node is upgraded, a concurrent publish prevents the deletion, which is then retried. */
async function remove(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  for (let i = 0; i < REMOVAL_TRIES; i++) {
    const channel = findChannel(deps, request);
    if ("kind" in channel) return channel;
    const operations = admitChannelRemoval(channel, request.flag("force"));
    if ("kind" in operations) return operations;
    const ignoresLast = allSupport(deps.journal, Feature.deletionOfBusyChannels);
    const deletion = operations.map((each) =>
      ignoresLast && each.kind === "delete channel" ? { ...each, ignoresLast } : each
    );
    const outcomes = await commit(deps, deletion);
    if (outcomes.at(-1)!.kind === "channel deleted") return { kind: "done" };
  }
  const name = JSON.stringify(request.text("channel"));
  return { kind: "refused", text: `messages are being published to channel ${name}: it would come back at once` };
}
