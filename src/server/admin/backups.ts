/**
 * The admin commands with which `backup` copies live channels: first a consistent snapshot of their state, then the
 * messages up to that point, in chunks. `channel messages` reads the same way. The commands are stateless, so any
 * leader can continue a backup.
 */
import { COPIED_HEAD, type CopiedChannel, type CopiedSubscription } from "../../protocol/administration.ts";
import { isLoading } from "../../protocol/load_operations.ts";
import { runsOf } from "../../protocol/sequence_runs.ts";
import { matches } from "../../protocol/subjects.ts";
import { isLater, type Sequence } from "../../protocol/units.ts";
import { type Channel, durableOf, ownerOf, shapeOf, type Subscription } from "../../streaming/mod.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { browse } from "./browse.ts";
import { findChannel } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";

/** The size of a chunk, which is read in one turn and returned by one command. */
const PIECE_BYTES = 256 * 1024;

export function backupCommands(deps: AdminDependencies): AdminHandlers {
  return {
    "backup.state": (request) => {
      const patterns = request.texts("channels");
      const { channels, accounts } = deps.machine.state;
      const items = [...channels.values()]
        .filter(({ name }) => request.mayAccess(name))
        .filter(({ stream }) => !isLoading(stream))
        .filter(({ name }) => patterns.length === 0 || patterns.some((pattern) => matches(pattern, name)))
        .flatMap((channel) => [channelCopy(deps, channel), ...subscriptionCopies(channel)]);
      const isPartial = patterns.length === 0 && !request.isSystem && accounts.size > 1;
      return Promise.resolve({ kind: "list", name: "items", items, what: isPartial ? { omits_accounts: true } : {} });
    },
    "backup.read": (request) => read(deps, request),
    // The same read under another name, so that permissions can allow viewing messages without allowing backups.
    "channel.messages": (request) => request.has("view") ? browse(deps, request) : read(deps, request),
  };
}

function channelCopy(deps: AdminDependencies, channel: Channel): CopiedChannel {
  const { name, incarnation, last, stream } = channel;
  const first = Math.min(firstOf(deps, channel), last + 1);
  return {
    ...{ kind: "channel", name, incarnation, first_seq: first, last_seq: last },
    ...(stream === undefined ? {} : { stream: stream.config }),
  };
}

function firstOf({ recorder }: AdminDependencies, { name, expiredBefore }: Channel): Sequence {
  return Math.max(recorder.channels.get(name)?.messages.first ?? 0, expiredBefore, 1);
}

/** All channels are described in one turn, so that the copy is consistent. This avoids lists for each subscription. */
function subscriptionCopies({ subscriptions, groups }: Channel): CopiedSubscription[] {
  const copies: CopiedSubscription[] = [];
  for (const each of subscriptions.values()) if (each.group === undefined) copies.push(subscriptionCopy([each]));
  for (const { placeholder, members } of groups.values()) {
    if (placeholder !== undefined) copies.push(subscriptionCopy([placeholder]));
    else if (members.length > 0) copies.push(subscriptionCopy(members));
  }
  return copies;
}

function pendingOf(members: readonly Subscription[]): Sequence[] {
  const all = members.length === 1
    ? members[0]!.pending
    : new Set(members.flatMap(({ pending }) => [...pending.keys()]));
  return all.size === 0 ? [] : [...all.keys()].sort((a, b) => a - b);
}

/** Describes one subscription, or all members of a group as one. */
export function subscriptionCopy(members: readonly Subscription[]): CopiedSubscription {
  const one = members[0]!;
  const { queueGroup, durableName, maxInFlight, ackWaitInSecs } = shapeOf(one);
  const consumer = one.group?.consumer;
  const copy: { -readonly [Key in keyof CopiedSubscription]: CopiedSubscription[Key] } = {
    kind: "subscription",
    client_id: durableOf(one.group?.name ?? "")?.clientId ?? ownerOf(one),
    durable_name: durableName,
    queue_name: queueGroup,
    is_durable: one.isDurable,
    max_inflight: maxInFlight,
    ack_wait: ackWaitInSecs,
    last_sent: one.group?.lastSent ?? one.lastSent,
    pending: runsOf(pendingOf(members)),
  };
  if (consumer !== undefined) {
    copy.consumer = { name: consumer.name, group: consumer.group.name, config: consumer.config };
  }
  return copy;
}

/**
 * Returns the first contiguous run of stored messages in a range, `first` to `next` - 1, each in stored form with a
 * length prefix. The run may be empty. Missing messages below `begins` were removed; other missing ones are lost.
 * `busy` is the time that the read took, in milliseconds.
 */
async function read(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const from = request.whole("from", 1);
  const to = Math.min(request.whole("to", 1), channel.last);
  const row = new Row();
  const begun = deps.clock.now();
  const reading = deps.reader.read(channel.name, from, to, PIECE_BYTES, (sequence, buffer, start, end) => {
    // A message that an indexed stream has removed is returned empty, so that it keeps its sequence.
    const isNeeded = channel.stream?.contents.needsRecord(sequence) ?? true;
    return row.add(sequence, buffer, start, isNeeded ? end : start);
  });
  const until = isLater(reading) ? await reading : reading;
  if (isLater(reading)) {
    const present = findChannel(deps, request);
    if ("kind" in present) return present;
  }
  const { first, next } = row.bytes.length === 0 ? { first: until, next: until } : row;
  const busy = deps.clock.now() - begun;
  return { kind: "bytes", what: { first, next, begins: firstOf(deps, channel), busy }, bytes: row.bytes };
}

/** A contiguous run of length-prefixed messages. */
class Row {
  first: Sequence = 0;
  next: Sequence = 0;
  #buffer = new Uint8Array(PIECE_BYTES * 1.25);
  #length = 0;

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Returns `false`, and adds nothing, if a gap precedes the message. */
  add(sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    if (this.#length === 0) this.first = sequence;
    else if (sequence !== this.next) return false;
    const at = this.#length;
    const size = end - start;
    this.#length += COPIED_HEAD + size;
    if (this.#length > this.#buffer.length) this.#grow();
    const into = this.#buffer;
    // Creating a DataView for each message would take as long as copying the message.
    into[at] = size;
    into[at + 1] = size >> 8;
    into[at + 2] = size >> 16;
    into[at + 3] = size >>> 24;
    into.set(buffer.subarray(start, end), at + COPIED_HEAD);
    this.next = sequence + 1;
    return true;
  }

  #grow(): void {
    const larger = new Uint8Array(this.#length * 2);
    larger.set(this.#buffer);
    this.#buffer = larger;
  }
}
