/**
 * Orders by which the command `backup` copies channels while they are in use: first where everything stands at one moment,
 * then the messages up to there, piece by piece; `channel messages` reads these as well. Nothing is remembered between
 * two orders, so that any leader goes on with it.
 */
import { COPIED_HEAD, type CopiedChannel, type CopiedSubscription } from "../../protocol/administration.ts";
import { runsOf } from "../../protocol/sequence_runs.ts";
import { matches } from "../../protocol/subjects.ts";
import { isLater, type Sequence } from "../../protocol/units.ts";
import { type Channel, durableOf, ownerOf, shapeOf, type Subscription } from "../../streaming/mod.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { browse } from "./browse.ts";
import { findChannel } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";

/** Messages that are handed out at a time, and read in one turn. */
const PIECE_BYTES = 256 * 1024;

export function backupCommands(parts: AdminDependencies): AdminHandlers {
  return {
    "backup.state": (request) => {
      const patterns = request.texts("channels");
      const items = [...parts.machine.state.channels.values()]
        .filter(({ name }) => patterns.length === 0 || patterns.some((pattern) => matches(pattern, name)))
        .flatMap((channel) => [channelCopy(parts, channel), ...subscriptionCopies(channel)]);
      return Promise.resolve({ kind: "list", name: "items", items });
    },
    "backup.read": (request) => read(parts, request),
    // The same for who may look at messages, and may not copy everything.
    "channel.messages": (request) => request.has("view") ? browse(parts, request) : read(parts, request),
  };
}

function channelCopy(parts: AdminDependencies, channel: Channel): CopiedChannel {
  const { name, incarnation, last, stream } = channel;
  const first = Math.min(firstOf(parts, channel), last + 1);
  return {
    ...{ kind: "channel", name, incarnation, first_seq: first, last_seq: last },
    ...(stream === undefined ? {} : { stream: stream.config }),
  };
}

function firstOf({ recorder }: AdminDependencies, { name, expiredBefore }: Channel): Sequence {
  return Math.max(recorder.channels.get(name)?.messages.first ?? 0, expiredBefore, 1);
}

function subscriptionCopies({ subscriptions, groups }: Channel): CopiedSubscription[] {
  const plain = [...subscriptions.values()].filter(({ group }) => group === undefined);
  const members = [...groups.values()].map((group) => group.placeholder ? [group.placeholder] : group.members);
  return [...plain.map((each) => [each]), ...members].filter(({ length }) => length > 0).map(subscriptionCopy);
}

/** Of one subscription, or of all members of a group. */
export function subscriptionCopy(members: readonly Subscription[]): CopiedSubscription {
  const [one] = members as [Subscription];
  const { queueGroup, durableName, maxInFlight, ackWaitInSecs } = shapeOf(one);
  const consumer = one.group?.consumer;
  return {
    kind: "subscription",
    client_id: durableOf(one.group?.name ?? "")?.clientId ?? ownerOf(one),
    durable_name: durableName,
    queue_name: queueGroup,
    is_durable: one.isDurable,
    max_inflight: maxInFlight,
    ack_wait: ackWaitInSecs,
    last_sent: one.group?.lastSent ?? one.lastSent,
    pending: runsOf([...new Set(members.flatMap(({ pending }) => [...pending.keys()]))].sort((a, b) => a - b)),
    ...(consumer === undefined
      ? {}
      : { consumer: { name: consumer.name, group: consumer.group.name, config: consumer.config } }),
  };
}

/**
 * The first messages of a range that are still there without a gap between them, each in stored form behind its length:
 * `first` to `next` - 1; there may be none. Of what is missing before, that below `begins` was removed; the rest is lost.
 * `busy`: for how many milliseconds it kept others waiting.
 */
async function read(parts: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(parts, request);
  if ("kind" in channel) return channel;
  const from = request.whole("from", 1);
  const to = Math.min(request.whole("to", 1), channel.last);
  const row = new Row();
  const begun = parts.clock.now();
  const reading = parts.reader.read(channel.name, from, to, PIECE_BYTES, (sequence, buffer, start, end) => {
    // A stream of many subjects may have lost it since, and its place stays.
    const isLeft = channel.stream?.index === undefined || channel.stream.index.subjectAt(sequence) !== undefined;
    return row.add(sequence, buffer, start, isLeft ? end : start);
  });
  const until = isLater(reading) ? await reading : reading;
  if (isLater(reading)) {
    const present = findChannel(parts, request);
    if ("kind" in present) return present;
  }
  const { first, next } = row.bytes.length === 0 ? { first: until, next: until } : row;
  const busy = parts.clock.now() - begun;
  return { kind: "bytes", what: { first, next, begins: firstOf(parts, channel), busy }, bytes: row.bytes };
}

/** Messages without a gap between them, each behind its length. */
class Row {
  first: Sequence = 0;
  next: Sequence = 0;
  #buffer = new Uint8Array(PIECE_BYTES * 1.25);
  #length = 0;

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** `false`: there is a gap before this one. */
  add(sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    if (this.#length === 0) this.first = sequence;
    else if (sequence !== this.next) return false;
    const at = this.#length;
    const size = end - start;
    this.#length += COPIED_HEAD + size;
    if (this.#length > this.#buffer.length) this.#grow();
    const into = this.#buffer;
    // By hand: a view for each message would take as long as copying it.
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
