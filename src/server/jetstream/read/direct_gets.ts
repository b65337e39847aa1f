/** `DIRECT.GET`: the reply is the message itself or a status. A batch is a series of messages that ends with a status. */
import { JsonFields, SUBJECTS_MAX } from "../../../protocol/jetstream/mod.ts";
import { tokenCount } from "../../../protocol/subjects/subjects.ts";
import { andThen, type Awaitable, type Sequence } from "../../../protocol/units.ts";
import { type Machine, type StreamChannel, SubjectPatterns } from "../../../streaming/mod.ts";
import { replyingWithMessage } from "./get_reply.ts";
import { type ApiRequest, fieldsOf } from "../api/api.ts";
import { matchingSubjects, prepareCount } from "./message_search.ts";
import { sendStatus } from "../statuses.ts";
import { type StoredUse, useStored } from "./stored_copy.ts";
import { findStream, type StreamDependencies } from "../api/streams.ts";
import {
  findMessage,
  type GetRequest,
  isContradictory,
  readCurrent,
  readGetRequest,
  selectsNothing,
  sequenceAt,
} from "./wanted_message.ts";
import { readPaced, singleReply } from "../../../ports/message_bus.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** The subjects that one `multi_last` request may match. */
const MULTI_LAST_MAX = 1_024;
/** In all patterns of a request. Each token is a node of a trie. */
const MULTI_LAST_TOKENS_MAX = 160_000;
/** A batch ends early at these limits, and its final status says how many messages are pending. */
const BATCH_MAX = 100_000;
/** Half of the default `max_pending`, so that a batch alone does not make its client a slow consumer. */
const BATCH_BYTES_MAX = 32 * 1024 * 1024;
/** Other work runs during a longer batch, but during a `multi_last` reply only while that waits for memory. */
const SLICE = MULTI_LAST_MAX;

/** A KV get has no payload: its subject names the key. */
const EMPTY_REQUEST = readGetRequest(new JsonFields({}));

interface Batch {
  readonly sequences: readonly Sequence[];
  /** How many further messages match. */
  readonly more: number;
  /** Set for `multi_last`: the sequence as of which the messages are the last of their subjects. */
  readonly upTo?: Sequence;
  /** Set for `multi_last` of the current values: the subject of each message, in case a write replaces it. */
  readonly subjects?: ReadonlyMap<Sequence, string>;
}

/** Throws WrongField and SyntaxError. */
export function getDirectly(deps: StreamDependencies, request: ApiRequest): Awaitable<undefined> {
  const { bus, machine } = deps;
  const { reply } = request;
  const channel = responderOf(machine, request);
  if (channel === undefined) return sendStatus(bus, reply, "503");
  const wanted = wantedBy(request);
  if (typeof wanted === "string") return sendStatus(bus, reply, wanted);
  if (wanted.multiLast.length > 0 || wanted.batch > 0) {
    return (wanted.multiLast.length > 0 ? lastMessages : nextMessages)(deps, channel, wanted).then((batch) =>
      typeof batch === "string" ? sendStatus(bus, reply, batch) : sendBatch(deps, channel, reply, wanted, batch)
    );
  }
  return readPaced(bus, singleReply(reply), () => sendOne(deps, request, wanted));
}

/** The stream may have been deleted while the read waited. */
function sendOne(deps: StreamDependencies, request: ApiRequest, wanted: GetRequest): Awaitable<undefined> {
  const { bus, machine } = deps;
  const { reply } = request;
  const channel = responderOf(machine, request);
  if (channel === undefined) return sendStatus(bus, reply, "503");
  const send = replyingWithMessage(bus, reply, channel.stream.config.name, wanted.omitsHeaders ? undefined : "");
  return andThen(findMessage(deps, channel, wanted, send), (size) => {
    if (size === undefined) return sendStatus(bus, reply, "404 Message Not Found");
  });
}

/** A mirror with `mirror_direct` replies for its origin, but only if the origin is not here to give a current reply. */
function responderOf(machine: Machine, request: ApiRequest): StreamChannel | undefined {
  const origin = findStream(machine, request);
  if (origin !== undefined) return origin.stream.config.allow_direct ? origin : undefined;
  return ([...machine.state.streams.values()] as StreamChannel[])
    .find(({ stream: { config } }) => config.mirror_direct && config.mirror?.name === request.names[0]);
}

/** Returns a status if the request is invalid. */
export function wantedBy(request: ApiRequest): GetRequest | string {
  const wanted = request.text === "" ? EMPTY_REQUEST : readGetRequest(fieldsOf(request));
  const subject = request.names.slice(1).join(".");
  // Permissions may confine a user to the subject in the request's own, so the payload cannot select other messages.
  if (subject !== "") {
    return selectsNothing(wanted) && wanted.batch === 0 ? { ...wanted, lastBySubject: subject } : "408 Bad Request";
  }
  if (selectsNothing(wanted)) return "408 Empty Request";
  const tokens = wanted.multiLast.reduce((sum, pattern) => sum + tokenCount(pattern), 0);
  if (wanted.multiLast.length > SUBJECTS_MAX || tokens > MULTI_LAST_TOKENS_MAX) return "413 Too Many Results";
  return isContradictory(wanted) ? "408 Bad Request" : wanted;
}

async function lastMessages(
  deps: StreamDependencies,
  channel: StreamChannel,
  wanted: GetRequest,
): Promise<Batch | string> {
  const { multiLast, upToSequence, upToTime, sequence: from, batch } = wanted;
  const until = upToTime === undefined ? upToSequence || Infinity : await sequenceAt(deps, channel, upToTime) - 1;
  const subjects = await matchingSubjects(deps, channel, multiLast, { until, most: MULTI_LAST_MAX });
  if (subjects === undefined) return "413 Too Many Results";
  const upTo = until === Infinity ? channel.last : until;
  const found = new Map<Sequence, string>();
  for (const subject of subjects) {
    // A write in flight has already removed the message that it replaces from the index.
    const sequence = subject.lastUpTo(upTo) || (until === Infinity ? subject.last : 0);
    if (sequence > 0 && found.set(sequence, subject.name).size > MULTI_LAST_MAX) return "413 Too Many Results";
  }
  const all = [...found.keys()].filter((sequence) => sequence >= from).sort((a, b) => a - b);
  const sequences = all.slice(0, batch || all.length);
  const more = all.length - sequences.length;
  return until === Infinity
    ? { sequences, more, upTo: Math.max(upTo, ...all), subjects: found }
    : { sequences, more, upTo };
}

async function nextMessages(deps: StreamDependencies, channel: StreamChannel, wanted: GetRequest): Promise<Batch> {
  const { sequence, startTime, nextBySubject, batch } = wanted;
  const from = startTime === undefined ? Math.max(1, sequence) : await sequenceAt(deps, channel, startTime);
  const { contents } = channel.stream;
  const most = Math.min(batch, BATCH_MAX);
  const patterns = new SubjectPatterns([nextBySubject || ">"]);
  const sequences: Sequence[] = [];
  contents.visitMatching(patterns, from, Infinity, (sequence) => sequences.push(sequence) < most);
  if (sequences.length < most) return { sequences, more: 0 };
  const next = sequences.at(-1)! + 1;
  await prepareCount(deps, channel, patterns, next);
  return { sequences, more: contents.countMatching(patterns, next) };
}

async function sendBatch(
  deps: StreamDependencies,
  channel: StreamChannel,
  reply: Uint8Array,
  { maxBytes, omitsHeaders }: GetRequest,
  { sequences, more, upTo, subjects }: Batch,
): Promise<undefined> {
  const { bus } = deps;
  const pauses = new Pauses(deps.clock);
  let bytesLeft = Math.min(maxBytes || Infinity, BATCH_BYTES_MAX);
  let previous: Sequence = 0;
  let pending = sequences.length + more;
  let next = 0;
  const isLong = sequences.length > SLICE;
  const wasHeard = bus.isHeard?.(reply);
  // The stream may be deleted meanwhile, and another one may have its name.
  const hasMore = () =>
    next < sequences.length && bytesLeft > 0 && deps.machine.state.channels.get(channel.name) === channel;
  const sendPortion = async (portion: number): Promise<void> => {
    for (const sequence of sequences.slice(next, next + SLICE)) {
      if (!hasMore()) return;
      next++;
      const position = `Nats-Num-Pending: ${--pending}\r\nNats-Last-Sequence: ${previous}\r\n`;
      const lines = omitsHeaders && upTo === undefined ? undefined : position;
      const send = replyingWithMessage(bus, reply, channel.stream.config.name, lines);
      const size = await useStored(deps, channel, sequence, sequence, send) ??
        await sendReplacement(deps, channel, subjects?.get(sequence), send);
      if (size !== undefined) [previous, bytesLeft, portion] = [sequence, bytesLeft - size, portion - size];
      if (portion <= 0 || (isLong && pauses.isDue)) return;
    }
  };
  while (hasMore()) {
    if (isLong) {
      await bus.caughtUp?.(reply);
      await pauses.pause();
    }
    await readPaced(bus, { nextSubject: reply }, sendPortion);
    // The rest would be read at once, because no socket paces it.
    if (wasHeard === true && bus.isHeard?.(reply) === false) return;
  }
  if (previous === 0) return sendStatus(bus, reply, upTo === undefined ? "404 Message Not Found" : "404 No Results");
  const end = { "Nats-Num-Pending": pending, "Nats-Last-Sequence": previous };
  return sendStatus(bus, reply, "204 EOB", upTo === undefined ? end : { ...end, "Nats-UpTo-Sequence": upTo });
}

/** Sends the current value of a subject whose message was replaced since the lookup, so that no key is left out. */
async function sendReplacement(
  deps: StreamDependencies,
  channel: StreamChannel,
  subject: string | undefined,
  send: StoredUse<number>,
): Promise<number | undefined> {
  const { index } = channel.stream;
  if (subject === undefined || index === undefined) return undefined;
  return await readCurrent(deps, channel, () => index.subject(subject)?.last ?? 0, send);
}
