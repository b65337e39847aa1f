/**
 * The first phase of a publish to a stream: see `Machine.stage`. Every node checks the preconditions of each message in
 * log order, before it is stored, and has the same result.
 */
import {
  type ApiError,
  MILLISECOND,
  notStored,
  type PublishConditions,
  readPublishConditions,
  refusalToStore,
  type StreamEnd,
} from "../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../protocol/message_headers.ts";
import { MARKS, type PackedMessages, type Publish } from "../../protocol/operations.ts";
import type { Unstored } from "../../protocol/outcomes.ts";
import { matches } from "../../protocol/subjects.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Context, StagedPublish, Stream } from "../core/mod.ts";
import { type Copied, copiedAt } from "./mirror_positions.ts";
import { type Arrival, goneAt, isStrict, lackOfRoom, type Removed, sizeOf } from "./retention.ts";
import { isOfInterest, retainArrival } from "./interest_retention.ts";
import type { MessageIds } from "../contents/mod.ts";

const parts = new MessageParts();

/** Stages a publish whose first message would get the sequence after `last`, and returns the messages to store. */
export function stage(context: Context, publish: Publish, last: Sequence): PackedMessages {
  const channel = context.state.channels.get(publish.channel);
  const stream = channel?.stream;
  if (stream === undefined) return publish.messages;
  const { messages, time } = publish;
  const staging = new Staging(channel!, stream, last, Number(time / BigInt(MILLISECOND)));
  for (let i = 0; i < messages.count; i++) {
    parts.find(messages.bytes, messages.bounds[i * MARKS]!, messages.bounds[i * MARKS + 1]!);
    const copied = stream.index === undefined ? undefined : copiedAt(messages, i);
    const conditions = readPublishConditions(messages.bytes, parts.headersStart, parts.headersEnd) ?? {};
    const isCopy = copied !== undefined;
    const arrival = stream.index === undefined
      ? undefined
      : arrivalOf(stream, messages.bytes, isCopy ? conditionsOfCopy(stream, conditions) : conditions, staging.time);
    if (isCopy) staging.copy(i, copied, arrival!);
    else staging.take(i, conditions, arrival);
  }
  stream.staged++;
  const stagedPublish = staging.end(messages);
  context.stagedPublishes.set(publish, stagedPublish);
  return stagedPublish.stored;
}

/** Returns the headers that take effect on a mirrored or sourced message. It is stored whatever they say. */
export function conditionsOfCopy(stream: Stream, { rollup, ttl }: PublishConditions): PublishConditions {
  const { allow_msg_ttl: allowsTtl, allow_rollup_hdrs: allowsRollup } = stream.config;
  return {
    ...(ttl !== undefined && allowsTtl === true ? { ttl } : {}),
    ...(rollup !== undefined && allowsRollup && isStrict(stream) ? { rollup } : {}),
  };
}

/** Describes the message that {@link parts} found last. */
function arrivalOf({ sizing }: Stream, bytes: Uint8Array, { rollup, ttl }: PublishConditions, time: Millis): Arrival {
  return {
    subject: { bytes, start: parts.subjectStart, end: parts.subjectEnd },
    size: sizeOf(parts, sizing),
    rollup,
    goneAt: goneAt(ttl, time),
  };
}

/** Removes and returns the result of a staged publish. */
export function takeStaged(context: Context, publish: Publish): StagedPublish | undefined {
  const stagedPublish = context.stagedPublishes.get(publish);
  if (context.stagedPublishes.delete(publish)) stagedPublish!.stream.staged--;
  return stagedPublish;
}

/** Rolls back a publish that was not stored. */
export function unstage(context: Context, publish: Publish): void {
  takeStaged(context, publish)?.undo();
}

class Staging {
  readonly #channel: Channel;
  readonly #stream: Stream;
  readonly time: Millis;
  readonly #newestBefore: MessageIds["newest"];
  readonly #kept: number[] = [];
  readonly #unstored: Unstored[] = [];
  readonly #ids: string[] = [];
  /** The messages added to the index, each with those that it removed, in order. */
  readonly #changes: { readonly added: Sequence; readonly removed: readonly Removed[] }[] = [];
  readonly #previous: Sequence[] = [];
  /** The positions in the mirror or sources before this publish, by key. */
  readonly #origins = new Map<string, Sequence | undefined>();
  readonly #removalsBefore: number;
  #last: Sequence;

  constructor(channel: Channel, stream: Stream, last: Sequence, time: Millis) {
    this.#channel = channel;
    this.#stream = stream;
    this.#last = last;
    this.time = time;
    this.#newestBefore = stream.ids.newest;
    this.#removalsBefore = stream.index?.removals?.length ?? 0;
    stream.ids.forgetBefore(time - stream.config.duplicate_window / MILLISECOND);
  }

  /** `arrival` is set in an indexed stream. */
  take(place: number, conditions: PublishConditions, arrival: Arrival | undefined): void {
    const { ids } = this.#stream;
    const { id = "" } = conditions;
    const duplicateOf = id === "" ? undefined : ids.find(id);
    const why = duplicateOf === undefined ? this.#refusalOf(conditions, arrival) : { duplicateOf };
    if (why !== undefined) {
      this.#unstored.push({ index: place, why });
      return;
    }
    this.#kept.push(place);
    this.#last++;
    if (arrival !== undefined) this.#retain(arrival);
    if (id === "") return;
    ids.add({ id, sequence: this.#last, time: this.time });
    this.#ids.push(id);
  }

  /** Takes a mirrored or sourced message. One without a subject is a placeholder. */
  copy(place: number, { origin, after, sequence }: Copied, arrival: Arrival): void {
    const { origins } = this.#stream;
    const known = origins.get(origin);
    const isPlaceholder = arrival.subject.start === arrival.subject.end;
    const lack = isPlaceholder ? undefined : this.#lackOfRoom(arrival);
    const why = known !== undefined && sequence <= known
      ? { duplicateOf: this.#last }
      : known !== undefined && after !== known
      ? notStored(`message ${known} was the last one of ${origin}, not ${after}`)
      : lack === undefined
      ? undefined
      : notStored(lack);
    if (why !== undefined) {
      this.#unstored.push({ index: place, why });
      return;
    }
    if (!this.#origins.has(origin)) this.#origins.set(origin, known);
    origins.set(origin, sequence);
    this.#kept.push(place);
    this.#last++;
    if (!isPlaceholder) this.#retain(arrival);
  }

  #refusalOf(conditions: PublishConditions, arrival: Arrival | undefined): ApiError | undefined {
    const refusal = refusalToStore(conditions, this.#endFor(arrival, conditions));
    if (refusal !== undefined || arrival === undefined) return refusal;
    const lack = this.#lackOfRoom(arrival);
    return lack === undefined ? undefined : notStored(lack);
  }

  #lackOfRoom(arrival: Arrival): string | undefined {
    const lack = lackOfRoom(this.#stream, arrival);
    return lack !== undefined && isStrict(this.#stream) && !isOfInterest(this.#channel, arrival.subject)
      ? undefined
      : lack;
  }

  #retain(arrival: Arrival): void {
    const { index, config } = this.#stream;
    if (config.republish !== undefined) this.#previous.push(index!.subject(arrival.subject)?.last ?? 0);
    const removed: Removed[] = [];
    retainArrival(this.#channel, this.#last, arrival, removed);
    this.#changes.push({ added: this.#last, removed });
  }

  #endFor(arrival: Arrival | undefined, { expectedSubject }: PublishConditions): StreamEnd {
    const last = this.#last;
    const { index, config, ids } = this.#stream;
    return {
      stream: config.name,
      last,
      lastOfSubject: () => {
        if (arrival === undefined) {
          const isOther = expectedSubject !== undefined && !matches(expectedSubject, this.#channel.name);
          return isOther && isStrict(this.#stream) ? 0 : this.#lastOfChannel();
        }
        if (expectedSubject !== undefined) return index!.lastOf(expectedSubject);
        return index!.subject(arrival.subject)?.last ?? 0;
      },
      lastId: ids.lastId(last),
      allowsRollup: config.allow_rollup_hdrs,
      allowsTtl: config.allow_msg_ttl === true,
    };
  }

  /** Uses only what is replicated of a channel-backed stream. */
  #lastOfChannel(): Sequence {
    let last = this.#last;
    if (isStrict(this.#stream)) { while (this.#stream.deletions.has(last)) last--; }
    return this.#channel.expiredBefore > last ? 0 : last;
  }

  end(messages: PackedMessages): StagedPublish {
    const { ids, index, origins } = this.#stream;
    return {
      stream: this.#stream,
      stored: this.#unstored.length === 0 ? messages : only(messages, this.#kept),
      unstored: this.#unstored,
      ...(this.#origins.size === 0 ? {} : { origins: [...this.#origins.keys()] }),
      ...(index === undefined ? {} : { firstLeft: index.first || this.#last + 1 }),
      ...(this.#previous.length === 0 ? {} : { previous: this.#previous }),
      undo: () => {
        for (const [origin, before] of this.#origins) {
          if (before === undefined) origins.delete(origin);
          else origins.set(origin, before);
        }
        for (const id of this.#ids) ids.remove(id);
        ids.newest = this.#newestBefore;
        for (const { added, removed } of this.#changes.toReversed()) {
          index!.remove(added);
          index!.ending.delete(added);
          for (const { sequence, name, size } of removed.toReversed()) {
            if (sequence !== added) index!.putBack(sequence, name, size);
          }
        }
        if (index?.removals !== undefined) index.removals.length = this.#removalsBefore;
      },
    };
  }
}

/** Returns a view of the messages at `indexes`. */
function only({ bytes, bounds }: PackedMessages, indexes: readonly number[]): PackedMessages {
  const own = new Int32Array(indexes.length * MARKS);
  indexes.forEach((index, i) => own.set(bounds.subarray(index * MARKS, (index + 1) * MARKS), i * MARKS));
  return { count: indexes.length, bytes, bounds: own };
}
