/**
 * The admin commands with which `backup` copies live channels: first a consistent snapshot of their state, then the
 * messages up to that point, in chunks. `channel messages` reads the same way. Any leader can continue a backup, but only
 * the first one still has the messages that an indexed stream has removed since.
 */
import {
  COPIED_HEAD,
  type CopiedChannel,
  type CopiedPiece,
  type CopiedSubscription,
} from "../../protocol/administration.ts";
import { eraseContent } from "../../protocol/messages/erased_message.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import { runsOf } from "../../protocol/operations/sequence_runs.ts";
import { storedFields } from "../../protocol/messages/stored_fields.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { isLater, type Millis, type Sequence } from "../../protocol/units.ts";
import { type Channel, durableOf, isIndexed, ownerOf, type Subscription } from "../../streaming/mod.ts";
import { messageIds, shapeOf, streamState } from "../../streaming/inspection.ts";
import { type PinnedStream, whenUnstaged } from "../replica/mod.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import type { BackupSnapshots } from "./backup_snapshots.ts";
import { browse } from "./browse.ts";
import { findChannel } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";
import { timeFields } from "../../protocol/moved_times.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { REPLY } from "../../protocol/provenance.ts";
import { StoredSubjects } from "./stored_subjects.ts";

/** The size of a chunk, which is read in one turn and returned by one command. */
const PIECE_BYTES = 256 * 1024;
const IDS_BYTES = 2 * 1024 * 1024;
/** A character of a text takes at most six bytes in JSON, and the other fields of a reply take a few. */
const CHARACTERS_PER_BYTE = 1 / 8;

type BackupDependencies = AdminDependencies & { readonly maxPayload: () => number };

export function backupCommands(deps: BackupDependencies, snapshots: BackupSnapshots): AdminHandlers {
  return {
    "backup.state": (request) => describe(deps, snapshots, request),
    "backup.read": (request) => {
      const channel = findChannel(deps, request);
      if ("kind" in channel) return Promise.resolve(channel);
      const pinned = request.has("snapshot")
        ? snapshots.use(request.text("snapshot"), channel, request.texts("copied"))
        : undefined;
      return request.flag("sparse") ? readSparse(deps, request, channel, pinned) : read(deps, request);
    },
    "backup.ids": async (request) => {
      const channel = findChannel(deps, request);
      if ("kind" in channel) return channel;
      const [after, last] = [request.whole("after"), request.whole("last_seq")];
      const ids = channel.stream === undefined ? [] : messageIds(channel.stream, after, last, IDS_BYTES);
      const what = { next: ids.at(-1)?.[1] ?? last };
      return { kind: "bytes", what, bytes: new TextEncoder().encode(JSON.stringify(ids)), provenance: REPLY };
    },
    "backup.release": async (request) => {
      snapshots.release(request.text("snapshot"));
      return { kind: "done" };
    },
    // The same read under another name, so that permissions can allow viewing messages without allowing backups.
    "channel.messages": (request) => request.has("view") ? browse(deps, request) : read(deps, request),
  };
}

/** With `exact`, streams have their whole state, and large items come in pieces. */
async function describe(deps: BackupDependencies, snapshots: BackupSnapshots, request: AdminRequest): Promise<Result> {
  const { machine, clock } = deps;
  const patterns = request.texts("channels");
  // Until every node is upgraded, an older one may have to continue the backup, or to restore it.
  const isExact = request.flag("exact") && allSupport(deps.journal, Feature.exactLoads);
  const chosen = () =>
    machine.state.channels.values()
      .filter(({ name, stream }) => request.mayAccess(name) && !isLoading(stream))
      .filter(({ name }) => patterns.length === 0 || patterns.some((pattern) => matches(pattern, name)));
  const isPartial = patterns.length === 0 && !request.isSystem && machine.state.accounts.size > 1;
  const what = isPartial ? { omits_accounts: true } : {};
  if (!isExact) {
    const items = [...chosen()].flatMap((channel) => [channelCopy(deps, channel), ...subscriptionCopies(channel)]);
    return { kind: "list", name: "items", items, what };
  }
  const taken = await whenUnstaged(deps, chosen, () => {
    if (!machine.leading) return undefined;
    const isUnread = ({ stream }: Channel) => stream?.contents.knowsSequences === false;
    const channels = [...chosen()].filter((channel) => !isUnread(channel));
    const [now, wall] = [clock.now(), clock.wall()];
    const items = channels.flatMap((channel) => [
      { ...channelCopy(deps, channel), ...(channel.stream && { state: streamState(channel, now, wall) }) },
      ...subscriptionCopies(channel),
    ]);
    // An empty stream is never read.
    const indexed = channels.filter((channel) => isIndexed(channel) && channel.stream?.contents.size !== 0);
    const unread = [...chosen()].filter(isUnread).map(({ name }) => ({ kind: "unread", name }));
    return { items: [...items, ...unread], snapshot: indexed.length === 0 ? undefined : snapshots.take(indexed) };
  });
  if (taken === undefined) return { kind: "elsewhere" };
  return {
    kind: "list",
    name: "items",
    items: await inPieces(deps, taken.items),
    what: { ...what, snapshot: taken.snapshot },
  };
}

async function inPieces({ clock, maxPayload }: BackupDependencies, items: readonly object[]): Promise<object[]> {
  const length = Math.max(1, Math.floor(Math.min(maxPayload(), PIECE_BYTES) * CHARACTERS_PER_BYTE));
  const pauses = new Pauses(clock);
  const pieces: object[] = [];
  for (const item of items) {
    const text = JSON.stringify(item);
    if (text.length <= length) pieces.push(item);
    for (let at = 0; text.length > length && at < text.length; at += length) {
      pieces.push(
        { kind: "piece", text: text.slice(at, at + length), more: at + length < text.length } satisfies CopiedPiece,
      );
    }
    if (pauses.isDue) await pauses.pause();
  }
  return pieces;
}

function channelCopy(deps: AdminDependencies, channel: Channel): CopiedChannel {
  const { name, incarnation, last, stream } = channel;
  const first = Math.min(firstOf(deps, channel), last + 1);
  return {
    ...{ kind: "channel", name, incarnation, first_seq: first, last_seq: last },
    ...(stream === undefined ? {} : { stream: stream.config }),
    ...(stream === undefined && channel.limits.maxAge === 0n ? {} : timeFields(deps.clock.reading, channel.timeMarks)),
  };
}

function firstOf({ recorder }: AdminDependencies, { name, expiredBefore, stream }: Channel): Sequence {
  return Math.max(recorder.channels.get(name)?.messages.first ?? 0, expiredBefore, stream?.contents.first ?? 0, 1);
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
 */
async function read(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const from = request.whole("from", 1);
  const to = Math.min(request.whole("to", 1), channel.last);
  const isExact = request.flag("exact");
  const row = new Row(channel);
  const begun = deps.clock.now();
  const reading = deps.reader.read(channel.name, from, to, PIECE_BYTES, (sequence, buffer, start, end) => {
    const contents = channel.stream?.contents;
    if (contents?.retains(sequence) ?? true) return row.add(sequence, buffer, start, end);
    // A message that its stream has removed is returned empty, so that it keeps its sequence.
    if (isExact || contents?.needsRecord(sequence) === false) return row.add(sequence, buffer, start, start);
    // The store may not have erased it yet.
    const erased = buffer.slice(start, end);
    eraseContent(erased, 0, erased.length);
    return row.add(sequence, erased, 0, erased.length);
  });
  const until = isLater(reading) ? await reading : reading;
  if (isLater(reading)) {
    const present = findChannel(deps, request);
    if ("kind" in present) return present;
  }
  const { first, next } = row.bytes.length === 0 ? { first: until, next: until } : row;
  const what = { first, next, begins: firstOf(deps, channel), last: channel.last, max_age: maxAgeOf(channel) };
  return {
    kind: "bytes",
    what: { ...what, ...loadSince(deps, begun) },
    bytes: row.bytes,
    provenance: row.subjects.reply,
  };
}

/** In milliseconds; 0 if messages do not expire. */
function maxAgeOf({ stream, limits }: Channel): Millis {
  return stream === undefined ? Number(limits.maxAge) / 1e6 : stream.config.max_age / 1e6;
}

/** What the command throttles itself by: the time that a read took, and a count that grows while clients publish. */
function loadSince({ clock, recorder }: AdminDependencies, begun: Millis): { busy: Millis; batches: number } {
  return { busy: clock.now() - begun, batches: recorder.pins.batches };
}

/**
 * Returns the messages of an indexed stream from `from` up to `next` - 1, without the removed ones. `lost` is the number of
 * those that the store could not read, and `is_pinned` tells the command of release 1.5.0 whether the snapshot holds.
 */
async function readSparse(
  deps: AdminDependencies,
  request: AdminRequest,
  channel: Channel,
  pinned: PinnedStream | undefined,
): Promise<Result> {
  const from = request.whole("from", 1);
  const to = Math.min(request.whole("to", 1), channel.last);
  const contents = channel.stream?.contents;
  if (contents === undefined) return { kind: "gone" };
  if (pinned !== undefined) pinned.pin.from = Math.max(pinned.pin.from, from);
  const row = new Row(channel);
  const sequences = new Set<Sequence>();
  const begun = deps.clock.now();
  const next = await deps.reader.read(channel.name, from, to, PIECE_BYTES, (sequence, buffer, start, end) => {
    if (!(pinned?.had(sequence) ?? contents.has(sequence))) return true;
    const isErased = !contents.has(sequence) && storedFields(buffer.subarray(start, end)).subject.length === 0;
    if (!isErased) row.append(buffer, start, end);
    sequences.add(sequence);
    return true;
  });
  if (deps.machine.state.channels.get(channel.name) !== channel) return findAgain(deps, request);
  let lost = 0;
  contents.visitSequences(from, (sequence) => sequence < next && (sequences.has(sequence) || ++lost > 0));
  const what = { next, lost, is_pinned: pinned?.pin.isHeld === true, ...loadSince(deps, begun) };
  return { kind: "bytes", what, bytes: row.bytes, provenance: row.subjects.reply };
}

/** A snapshot of the cluster's state replaces a channel's object, and the command can then be repeated. */
function findAgain(deps: AdminDependencies, request: AdminRequest): Result {
  const channel = findChannel(deps, request);
  return "kind" in channel ? channel : { kind: "elsewhere" };
}

/** Length-prefixed messages. */
class Row {
  first: Sequence = 0;
  next: Sequence = 0;
  #buffer = new Uint8Array(PIECE_BYTES * 1.25);
  #length = 0;
  readonly subjects: StoredSubjects;

  constructor(channel: Channel) {
    this.subjects = new StoredSubjects(channel);
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Returns `false`, and adds nothing, if a gap precedes the message. */
  add(sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    if (this.#length === 0) this.first = sequence;
    else if (sequence !== this.next) return false;
    this.append(buffer, start, end);
    this.next = sequence + 1;
    return true;
  }

  append(buffer: Uint8Array, start: number, end: number): void {
    this.subjects.add(buffer, start, end);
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
  }

  #grow(): void {
    const larger = new Uint8Array(this.#length * 2);
    larger.set(this.#buffer);
    this.#buffer = larger;
  }
}
