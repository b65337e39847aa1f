/**
 * The views of `channel.messages` that the status page uses: one page of the newest messages, or of the subjects with their
 * last messages. They are views of that command so that the same NATS permission guards keys and payloads.
 */
import { Buffer } from "node:buffer";
import type { Clock } from "../../ports/clock.ts";
import { COPIED_HEAD } from "../../protocol/administration.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import { MsgWithHeaders } from "../../protocol/messages/client_messages.ts";
import { keyOfSubject } from "../../protocol/jetstream/kv.ts";
import { byteFilter } from "../../protocol/subjects/subject_filter.ts";
import { hasWildcard, matches } from "../../protocol/subjects/subjects.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel } from "../../streaming/mod.ts";
import { findChannel, sequenceAt } from "./channels.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { type AdminRequest, BadAdminRequest } from "./admin_request.ts";
import type { Result } from "./handlers.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { StoredSubjects } from "./stored_subjects.ts";

/** The per-row numbers of a page must fit into the 1 KiB that is reserved for a reply's head. */
const ROWS = 25;
const PAYLOAD_MAX = 32 * 1024;
const HEADERS_MAX = 8 * 1024;
/** A search yields to other work after this long. */
const SLICE: Millis = 5;
/** A search returns what it has found after this long, because the page repeats a command after one second. */
const SEARCH_TIMEOUT: Millis = 700;
/** Sequences or subjects that are examined between two clock readings. */
const BATCH = 4096;

type Index = NonNullable<NonNullable<Channel["stream"]>["index"]>;

interface Row {
  readonly sequence: Sequence;
  /** Messages on the row's subject; only in lists of subjects. */
  readonly count?: number;
}

interface Found {
  readonly rows: readonly Row[];
  /** `older`: where the next page begins. `partial`: the search timed out. `total`: matching subjects. */
  readonly summary: {
    /** The newest sequence that the request covers. */
    readonly to?: Sequence;
    readonly older?: Sequence;
    readonly partial?: true;
    readonly total?: number;
    readonly has_next?: boolean;
  };
}

/** How a view of subjects names them: `$KV.<bucket>.<key>`, `$O.<bucket>.M.<base64url>`. `undefined` hides a subject. */
const NAMINGS = new Map<string, (subject: string) => string | undefined>([
  ["subjects", (subject) => subject],
  ["keys", keyOfSubject],
  ["objects", (subject) => {
    const [, , kind, name = ""] = subject.split(".");
    return kind === "M" ? Buffer.from(name, "base64url").toString() : undefined;
  }],
]);

/** Throws BadAdminRequest. */
export async function browse(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const view = request.text("view");
  const optional = (name: string) => request.has(name) ? request.text(name) : "";
  const pacer = new Pacer(deps.clock);
  const nameOf = NAMINGS.get(view);
  const index = channel.stream?.index;
  const subjects = new StoredSubjects(channel);
  let found: Found;
  if (view === "messages") {
    const { sequence_at: later = Infinity } = await sequenceAt(deps, channel, request);
    const to = Math.min(request.wholeIfAny("to") ?? Infinity, later - 1, channel.last);
    const filter = optional("filter") || ">";
    const newest = async (to: Sequence, most: number) =>
      index === undefined
        ? newestOfChannel(deps, channel, filter, to, most)
        : await newestOfIndex(index, filter, to, most, pacer);
    const text = optional("text");
    const { rows, summary } = text === ""
      ? await newest(to, ROWS)
      : await newestMatches(newest, payloadTest(deps, channel, text, subjects), to, pacer);
    found = { rows, summary: { ...summary, to } };
  } else if (nameOf === undefined || index === undefined) {
    throw new BadAdminRequest(
      `channel ${JSON.stringify(channel.name)} has no view ${JSON.stringify(view)}; use "messages"`,
    );
  } else {
    const after = request.has("after") ? nameOf(request.text("after")) ?? "" : undefined;
    found = await subjectsAfter(index, nameOf, optional("filter"), after, pacer);
    // A whole name is found even if there are too many subjects to search.
    const prefix = view === "keys" ? `$KV.${channel.stream?.config.name.slice("KV_".length)}.` : "";
    const exact = found.summary.partial && after === undefined ? index.subject(prefix + optional("filter")) : undefined;
    if (exact !== undefined && !found.rows.some(({ sequence }) => sequence === exact.last)) {
      found = { rows: [{ sequence: exact.last, count: exact.count }], summary: { total: 1, partial: true } };
    }
  }
  return await readRows(deps, channel, found, subjects, pacer);
}

/** The newest candidates that pass `isMatch`. At least one is examined, so a search that is continued makes progress. */
async function newestMatches(
  candidates: (to: Sequence, most: number) => Promise<Found>,
  isMatch: (sequence: Sequence) => Promise<boolean>,
  to: Sequence,
  pacer: Pacer,
): Promise<Found> {
  const rows: Row[] = [];
  for (let next: Sequence | undefined = to; next !== undefined;) {
    const batch: Found = await candidates(next, BATCH);
    for (const row of batch.rows) {
      if (rows.length === ROWS) return { rows, summary: { older: row.sequence } };
      if (await isMatch(row.sequence)) rows.push(row);
      if (pacer.hasTimedOut) return { rows, summary: { older: row.sequence - 1, partial: true } };
      await pacer.yieldIfDue();
    }
    if (batch.summary.partial) return { rows, summary: batch.summary };
    next = batch.summary.older;
  }
  return { rows, summary: {} };
}

/** That a message does not match also tells of its payload, so deny lists apply to every message that is examined. */
function payloadTest(
  { reader }: AdminDependencies,
  channel: Channel,
  text: string,
  subjects: StoredSubjects,
): (sequence: Sequence) => Promise<boolean> {
  const wanted = Buffer.from(text);
  const hasText = ({ buffer, byteOffset, length }: Uint8Array) =>
    Buffer.from(buffer, byteOffset, length).includes(wanted);
  return async (sequence) => {
    let isMatch = false;
    await reader.read(channel.name, sequence, sequence, 1, (stored, buffer, start, end) => {
      if (stored !== sequence) return false;
      subjects.add(buffer, start, end);
      const { data, headers } = MsgWithHeaders.decode(buffer, start, end);
      isMatch = hasText(data) || hasText(headers);
      return false;
    });
    return isMatch;
  };
}

function newestOfChannel(
  { recorder }: AdminDependencies,
  channel: Channel,
  filter: string,
  to: Sequence,
  most: number,
): Found {
  const { name, stream } = channel;
  const first = Math.max(recorder.channels.get(name)?.messages.first ?? 0, channel.expiredBefore, 1);
  const sequences: Sequence[] = [];
  for (let at = matches(filter, name) ? to : 0; at >= first && sequences.length <= most; at--) {
    if (stream === undefined || stream.contents.retains(at)) sequences.push(at);
  }
  return pageOfSequences(sequences, most);
}

async function newestOfIndex(index: Index, filter: string, to: Sequence, most: number, pacer: Pacer): Promise<Found> {
  const sequences: Sequence[] = [];
  if (!hasWildcard(filter)) {
    const subject = index.subject(filter);
    for (let at = subject?.lastUpTo(to) ?? 0; at > 0 && sequences.length <= most; at = subject!.lastUpTo(at - 1)) {
      sequences.push(at);
    }
    return pageOfSequences(sequences, most);
  }
  const isWanted = byteFilter(filter);
  // The index iterates forwards only, so the search moves a window backwards.
  for (let high = to; index.first > 0 && high >= index.first && sequences.length <= most; high -= BATCH) {
    if (pacer.hasTimedOut) {
      return { rows: sequences.map((sequence) => ({ sequence })), summary: { older: high, partial: true } };
    }
    const window: Sequence[] = [];
    index.visit(Math.max(1, high - BATCH + 1), (sequence, subject) => {
      if (sequence <= high && isWanted(subject.bytes)) window.push(sequence);
      return sequence < high;
    });
    sequences.push(...window.slice(-most - 1).reverse());
    await pacer.yieldIfDue();
  }
  return pageOfSequences(sequences, most);
}

/** `sequences`: descending, with at least one more than a page if there is a next page. */
function pageOfSequences(sequences: readonly Sequence[], most: number): Found {
  const older = sequences[most];
  return {
    rows: sequences.slice(0, most).map((sequence) => ({ sequence })),
    summary: older === undefined ? {} : { older },
  };
}

/** The first subjects by name after `after`. A filter with wildcards is a subject pattern, any other a substring. */
async function subjectsAfter(
  index: Index,
  nameOf: (subject: string) => string | undefined,
  filter: string,
  after: string | undefined,
  pacer: Pacer,
): Promise<Found> {
  const isPattern = hasWildcard(filter);
  const page: (Row & { readonly name: string })[] = [];
  let [examined, total, remaining] = [0, 0, 0];
  let isPartial = false;
  for (const subject of index.subjects(">")) {
    const name = nameOf(subject.name);
    if (name !== undefined && (isPattern ? matches(filter, name) : name.includes(filter))) {
      total++;
      if (after === undefined || name > after) {
        remaining++;
        if (page.length < ROWS || name < page[ROWS - 1]!.name) {
          // A subject that is removed and added again during the search can come twice.
          const at = page.findLastIndex((row) => row.name < name) + 1;
          page.splice(at, page[at]?.name === name ? 1 : 0, { name, sequence: subject.last, count: subject.count });
          if (page.length > ROWS) page.pop();
        }
      }
    }
    if (++examined % BATCH !== 0) continue;
    await pacer.yieldIfDue();
    isPartial = pacer.hasTimedOut;
    if (isPartial) break;
  }
  return { rows: page, summary: { total, has_next: remaining > ROWS, ...(isPartial ? { partial: true } : {}) } };
}

/** Encodes the rows' messages with truncated payloads. `sizes` has the full sizes. Messages removed meanwhile are left out. */
async function readRows(
  { reader }: AdminDependencies,
  channel: Channel,
  found: Found,
  subjects: StoredSubjects,
  pacer: Pacer,
): Promise<Result> {
  const pieces: Uint8Array[] = [];
  const sizes: number[] = [];
  const counts: number[] = [];
  for (const { sequence, count } of found.rows) {
    await reader.read(channel.name, sequence, sequence, 1, (stored, buffer, start, end) => {
      if (stored !== sequence || (channel.stream !== undefined && !channel.stream.contents.retains(sequence))) {
        return false;
      }
      subjects.add(buffer, start, end);
      const message = MsgWithHeaders.decode(buffer, start, end);
      const { data, headers } = message;
      const encoded = MsgWithHeaders.encode({
        ...message,
        data: data.subarray(0, PAYLOAD_MAX),
        headers: headers.subarray(0, HEADERS_MAX),
      });
      const head = new Uint8Array(COPIED_HEAD);
      new DataView(head.buffer).setUint32(0, encoded.length, true);
      pieces.push(head, encoded);
      sizes.push(data.length);
      if (count !== undefined) counts.push(count);
      return false;
    });
    await pacer.yieldIfDue();
  }
  return {
    kind: "bytes",
    what: { ...found.summary, sizes, counts },
    bytes: joined(pieces),
    provenance: subjects.reply,
  };
}

class Pacer {
  readonly #clock: Clock;
  readonly #pauses: Pauses;
  readonly #deadline: Millis;
  #sliceEnd: Millis;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#pauses = new Pauses(clock);
    this.#deadline = clock.now() + SEARCH_TIMEOUT;
    this.#sliceEnd = clock.now() + SLICE;
  }

  get hasTimedOut(): boolean {
    return this.#clock.now() >= this.#deadline;
  }

  async yieldIfDue(): Promise<void> {
    if (this.#clock.now() < this.#sliceEnd) return;
    await this.#pauses.pause();
    this.#sliceEnd = this.#clock.now() + SLICE;
  }
}
