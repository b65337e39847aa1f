/** The admin command that requeues dead letters to their original channels, oldest first and in batches. */
import { readLetter, requeuedHeaders } from "../../protocol/letter_headers.ts";
import { MessageParts, withHeaders } from "../../protocol/message_headers.ts";
import type { Operation, Publish } from "../../protocol/operations.ts";
import { isRefusal, type Refusal, refused } from "../../protocol/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel } from "../../streaming/mod.ts";
import { fieldsUnder, packStored, splitStored } from "../replica/mod.ts";
import { commit } from "../requests/mod.ts";
import { findChannel } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { AdminHandlers, Result } from "./handlers.ts";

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

/** A dead letter in the form in which it is published to its original channel. */
interface Returning {
  readonly to: string;
  readonly sequence: Sequence;
  readonly fields: Uint8Array;
}

/** Returns the number of requeued messages and the next sequence, which exceeds `up_to` when none are left. */
async function requeue(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const [outdated] = deps.journal.outdatedMembers ?? [];
  if (outdated !== undefined) {
    return refused(
      `node ${JSON.stringify(outdated)} is of an earlier release, which knows no dead letters: replace it`,
    );
  }
  const upTo = Math.min(request.whole("up_to", 1), channel.last);
  const letters = await lettersOf(deps, channel, upTo);
  if ("kind" in letters) return letters;
  const [first] = letters;
  if (first === undefined) return { kind: "done", what: { requeued: 0, next: upTo + 1 } };
  const outcomes = await commit(deps, [
    ...creation(deps, first.to),
    ...letters.map((each) => publish(deps, channel, each)),
  ]);
  const refusal = outcomes.find(isRefusal);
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
  upTo: Sequence,
): Promise<readonly Returning[] | Refusal> {
  const first = Math.max(deps.recorder.channels.get(channel.name)?.messages.first ?? 0, channel.expiredBefore, 1);
  const letters: Returning[] = [];
  let odd: Sequence | undefined;
  if (first > upTo) return letters;
  await deps.reader.read(channel.name, first, upTo, BYTES_AT_ONCE, (sequence, buffer, start, end) => {
    if (channel.stream?.deletions.has(sequence) === true) return true;
    const letter = returning(channel.name, sequence, buffer.subarray(start, end));
    if (letter === undefined) odd = sequence;
    else if (letter.to === (letters[0]?.to ?? letter.to)) letters.push(letter);
    else return false;
    return letter !== undefined && letters.length < AT_ONCE;
  });
  if (letters.length > 0 || odd === undefined) return letters;
  const name = JSON.stringify(channel.name);
  return refused(
    `message ${odd} of channel ${name} is no dead letter, and letters go back in their order: remove it first, if nobody needs it`,
  );
}

function returning(channel: string, sequence: Sequence, stored: Uint8Array): Returning | undefined {
  const parts = new MessageParts();
  parts.find(stored, 0, stored.length);
  const headers = stored.subarray(parts.headersStart, parts.headersEnd);
  const letter = readLetter(headers);
  if (letter === undefined) return undefined;
  const { fieldsStart, fieldsEnd } = splitStored(stored, 0, stored.length);
  const fields = fieldsUnder(new TextEncoder().encode(letter.channel), stored.slice(fieldsStart, fieldsEnd));
  return { to: letter.channel, sequence, fields: withHeaders(fields, requeuedHeaders({ channel, sequence }, headers)) };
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
