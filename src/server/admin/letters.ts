/** The admin command that requeues dead letters to their original channels, oldest first and in batches. */
import { accountOfChannel } from "../../protocol/jetstream/account_channels.ts";
import { isLiteralSubject, STREAM_CHANNEL_PREFIX } from "../../protocol/jetstream/mod.ts";
import { readLetter, requeuedHeaders } from "../../protocol/messages/letter_headers.ts";
import { MessageParts, withHeaders } from "../../protocol/messages/message_headers.ts";
import type { Operation, Publish } from "../../protocol/operations/operations.ts";
import { isRefusal, type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Channel, isIndexed, refusalDuringRebuild } from "../../streaming/mod.ts";
import { fieldsUnder, packStored, splitStored } from "../replica/mod.ts";
import { commit } from "../publish/mod.ts";
import { findChannel } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { requeueInTwoSteps, type Returning } from "./stream_letters.ts";

/** The limits of one batch. */
const AT_ONCE = 64;
const BYTES_AT_ONCE = 256 * 1024;

export function deadLetterCommands(deps: AdminDependencies): AdminHandlers {
  // Commands are serialized: a retry must not find dead letters whose requeue is still in flight.
  let before: Promise<unknown> = Promise.resolve();
  return {
    "channel.requeue": (request) => {
      const done = before.then(() => requeue(deps, request));
      before = done.catch(() => {});
      return done;
    },
  };
}

/**
 * Requeues the letters up to `up_to`, or the one at `sequence`. Returns their number and the next sequence, which
 * exceeds the requested one when none are left.
 */
async function requeue(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const [outdated] = deps.journal.outdatedMembers ?? [];
  if (outdated !== undefined) {
    return refused(
      `node ${JSON.stringify(outdated)} is of an earlier release, which knows no dead letters: replace it`,
    );
  }
  const only = request.has("sequence") ? request.whole("sequence", 1) : undefined;
  const upTo = Math.min(only ?? request.whole("up_to", 1), channel.last);
  const letters = await lettersOf(deps, channel, isIndexed(channel) ? only ?? 1 : 1, upTo);
  if ("kind" in letters) return letters;
  const [first] = letters;
  if (first === undefined) return { kind: "done", what: { requeued: 0, next: upTo + 1 } };
  // Without an index, removing a letter removes all older ones.
  if (only !== undefined && first.sequence !== only) {
    return refused(`the letters of ${JSON.stringify(channel.name)} go back in order: requeue ${first.sequence} first`);
  }
  const problem = refusalDuringRebuild(deps.machine.state.channels.get(first.to));
  if (problem !== undefined) return refused(problem);
  const refusal = hasIndex(deps, channel.name, first.to)
    ? await requeueInTwoSteps(deps, channel, letters)
    : (await commit(deps, [...creation(deps, first.to), ...letters.map((each) => publish(deps, channel, each))]))
      .find(isRefusal);
  return refusal ??
    { kind: "done", what: { requeued: letters.length, next: letters.at(-1)!.sequence + 1, to: first.to } };
}

/**
 * Returns the oldest dead letters, up to the first from a different channel. A store writes one channel's messages in
 * order, so a crash leaves a prefix of the batch.
 */
async function lettersOf(
  deps: AdminDependencies,
  channel: Channel,
  from: Sequence,
  upTo: Sequence,
): Promise<readonly Returning[] | Refusal> {
  let problem = refusalDuringRebuild(channel);
  if (problem !== undefined) return refused(problem);
  const first = Math.max(
    deps.recorder.channels.get(channel.name)?.messages.first ?? 0,
    channel.expiredBefore,
    channel.stream?.contents.first ?? 0,
    from,
  );
  const letters: Returning[] = [];
  if (first > upTo) return letters;
  await deps.reader.read(channel.name, first, upTo, BYTES_AT_ONCE, (sequence, buffer, start, end) => {
    if (channel.stream !== undefined && !channel.stream.contents.retains(sequence)) return true;
    const letter = returning(deps, channel, sequence, buffer.subarray(start, end));
    if (typeof letter === "string") {
      problem = `message ${sequence} of channel ${JSON.stringify(channel.name)} ${letter}`;
    }
    return typeof letter !== "string" && letter.to === (letters[0] ?? letter).to && letters.push(letter) < AT_ONCE;
  });
  if (letters.length > 0 || problem === undefined) return letters;
  return refused(`${problem}, and letters go back in their order: remove it first, if nobody needs it`);
}

/** Returns the message as it is requeued, or what is wrong with it. */
function returning(deps: AdminDependencies, from: Channel, sequence: Sequence, stored: Uint8Array): Returning | string {
  const parts = new MessageParts();
  parts.find(stored, 0, stored.length);
  const headers = stored.subarray(parts.headersStart, parts.headersEnd);
  const letter = readLetter(headers);
  if (letter === undefined) return "is no dead letter";
  const { channel: to } = letter;
  const target = deps.machine.state.channels.get(to);
  const isTwoSteps = hasIndex(deps, from.name, to);
  // Any publisher can write these headers.
  const isReachable = target === undefined
    ? !isTwoSteps && isChannelName(to) && !to.startsWith(STREAM_CHANNEL_PREFIX)
    : target.stream?.config.mirror === undefined;
  if (!isReachable || accountOfChannel(to) !== accountOfChannel(from.name)) {
    return `is from ${JSON.stringify(to)}, which is gone, takes no publishes or belongs to another account`;
  }
  const contents = target?.stream?.contents;
  // Earlier releases did not record the subject.
  const subject = contents === undefined
    ? to
    : contents.fixedSubject ?? letter.subject ?? contents.subjectAt(letter.sequence)?.name ?? "";
  if (contents !== undefined && !isLiteralSubject(subject)) return "does not name its original subject";
  const { fieldsStart, fieldsEnd, timestamp } = splitStored(stored, 0, stored.length);
  const fields = fieldsUnder(new TextEncoder().encode(subject), stored.slice(fieldsStart, fieldsEnd));
  const id = isTwoSteps ? `requeued ${from.name} ${sequence} ${timestamp}` : "";
  return { to, sequence, fields: withHeaders(fields, requeuedHeaders({ channel: from.name, sequence }, headers, id)) };
}

function hasIndex({ machine: { state } }: AdminDependencies, ...channels: readonly string[]): boolean {
  return channels.some((name) => isIndexed(state.channels.get(name)));
}

function creation({ machine: { state } }: AdminDependencies, channel: string): readonly Operation[] {
  return state.channels.has(channel) ? [] : [{ kind: "create channel", channel }];
}

function publish(
  { clock }: AdminDependencies,
  { name, incarnation }: Channel,
  { to, sequence, fields }: Returning,
): Publish {
  const original = { channel: name, incarnation, sequence, subscriptionId: 0 };
  return { kind: "publish", channel: to, time: clock.wall(), messages: packStored([fields]), original };
}
