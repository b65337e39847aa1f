/** Checks the messages of one publish against a stream, applies those that pass, and can roll all of them back. */
import {
  type ApiError,
  type Counter,
  deduplicatesSources,
  notStored,
  refusalToStore,
} from "../../protocol/jetstream/core.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import type { AckDetails, Unstored } from "../../protocol/operations/outcomes.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { indexOf, type Rollup, type StagedPublish, type Stream, type StreamChannel } from "../core/mod.ts";
import type { IdCutoff, MessageIds, ScheduleChanges } from "../contents/mod.ts";
import { count, counterOf } from "./counters.ts";
import { isOfInterest, retainArrival, retainsAll } from "./arrivals.ts";
import { type Copied, lastCopyKey, setbackKey, timeKey } from "./mirror_positions.ts";
import { type Arrival, exceededLimit, type Removed } from "./retention.ts";
import { type Firing, refusalToFire, refusalToSchedule } from "./schedules.ts";
import { packKept, type StagedMessage, UNCONDITIONAL } from "./staged_message.ts";
import { endFor } from "./stream_end.ts";
import { Feature, supports } from "../../protocol/features.ts";
import { required } from "../../protocol/assert.ts";

export class Staging {
  readonly channel: StreamChannel;
  readonly stream: Stream;
  readonly time: Millis;
  /** Older message ids are outside the duplicate window. */
  readonly idCutoff: IdCutoff;
  readonly #messages: PackedMessages;
  readonly #newestBefore: MessageIds["newest"];
  readonly #kept: StagedMessage[] = [];
  readonly #unstored: Unstored[] = [];
  /** By the message's index. */
  readonly #details: (AckDetails | undefined)[] = [];
  readonly #ids: string[] = [];
  /** The changes to the index, in order: the sequence of each added message follows the messages that it removed. */
  readonly #changes: (Sequence | Removed)[] = [];
  readonly #previous: Sequence[] = [];
  readonly #rollups: Rollup[] = [];
  /** The keys of the mirror or sources whose position has changed. */
  readonly #origins = new Set<string>();
  /** The entries of the stream's maps before they were changed, in order. */
  readonly #replaced: [map: Map<unknown, unknown>, key: unknown, value: unknown][] = [];
  readonly #removalsBefore: number;
  readonly #scheduleChanges: ScheduleChanges = [];
  /** Whether the configuration can refuse or change a message without conditions. It is constant during a publish. */
  readonly #checksEach: boolean;
  readonly #retainsAll: boolean;
  #last: Sequence;
  #skipped = 0;

  constructor(channel: StreamChannel, messages: PackedMessages, last: Sequence, time: Millis, idCutoff: IdCutoff) {
    const stream = this.stream = channel.stream;
    this.channel = channel;
    this.#messages = messages;
    this.#last = last;
    this.time = time;
    this.idCutoff = idCutoff;
    const { discard, allow_msg_counter: hasCounters } = stream.config;
    this.#checksEach = discard === "new" || hasCounters === true || stream.schedules !== undefined;
    this.#retainsAll = retainsAll(stream);
    this.#newestBefore = stream.ids.newest;
    this.#removalsBefore = stream.contents.removals?.length ?? 0;
    if (stream.schedules !== undefined) stream.schedules.changes = this.#scheduleChanges;
    stream.ids.forgetBefore(idCutoff);
  }

  /** An id from a clock that was ahead stops the eviction of all later ones, so being known is not enough. */
  #duplicateOf(id: string | undefined): Sequence | undefined {
    if (id === undefined) return undefined;
    return this.stream.ids.find(id, supports(this.stream, Feature.idCutoffs) ? this.idCutoff : -Infinity);
  }

  /** The stream's last sequence, with the messages that were stored so far. */
  get last(): Sequence {
    return this.#last;
  }

  /** Stores a published message, or returns why not. */
  take(message: StagedMessage): Unstored["why"] | undefined {
    const { conditions, arrival } = message;
    if (conditions === UNCONDITIONAL && !this.#checksEach) return void this.store(message);
    const refusal = refusalToSchedule(this.stream, arrival);
    const duplicateOf = this.#duplicateOf(conditions.id);
    if (duplicateOf !== undefined) return { duplicateOf };
    const unmet = conditions === UNCONDITIONAL ? undefined : refusalToStore(conditions, endFor(this, message));
    return refusal ?? unmet ?? this.#exceededLimit(arrival) ??
      this.#count(message);
  }

  /** Stores a message that a schedule has produced, or returns why not. */
  fire(message: StagedMessage, firing: Firing): ApiError | undefined {
    return refusalToFire(this.stream, firing, message.arrival, this.time) ?? void this.store(message);
  }

  /** Stores a mirrored, sourced or restored message, or returns why not. One without a subject is a placeholder. */
  copy(message: StagedMessage, copied: Copied): Unstored["why"] | undefined {
    const { origin, after, sequence, time } = copied;
    const { origins, config } = this.stream;
    const known = origins.get(origin);
    if (known !== undefined && sequence <= known) return { duplicateOf: this.#last };
    if (known !== undefined && after !== known) {
      return notStored(`message ${known} was the last one of ${origin}, not ${after}`);
    }
    const isMirror = config.mirror !== undefined;
    const why = time === undefined
      ? this.#storeCopy(message, copied)
      : isMirror
      ? this.#mirror(message, copied)
      : this.#source(message, copied);
    if (why !== undefined && "err_code" in why) return why;
    this.#setPosition(origin, sequence);
    if (!isMirror && time !== undefined) this.#noteTime(origin, time);
    return why;
  }

  /** The origin's clock may have been set back. */
  #noteTime(origin: string, time: number): void {
    const { origins } = this.stream;
    const latest = Math.max(time, origins.get(timeKey(origin)) ?? 0);
    this.#setPosition(timeKey(origin), latest);
    if (!supports(this.stream, Feature.originSetbacks)) return;
    this.#setPosition(lastCopyKey(origin), this.#last);
    const key = setbackKey(origin);
    if (origins.get(key) !== latest - time) this.#setPosition(key, latest - time);
  }

  #source(message: StagedMessage, copied: Copied): Unstored["why"] | undefined {
    const id = deduplicatesSources(this.stream.config) ? message.conditions.id : undefined;
    const duplicateOf = this.#duplicateOf(id);
    if (duplicateOf !== undefined) return { duplicateOf };
    const refusal = this.#storeCopy(message, copied);
    if (refusal === undefined && id !== undefined) this.#addId(id);
    return refusal;
  }

  /** Stores a message under its origin sequence. The messages of a publish are consecutive, so only the first may skip. */
  #mirror(message: StagedMessage, copied: Copied): ApiError | undefined {
    const skipped = copied.sequence - 1 - this.#last;
    if (skipped <= 0) return this.#storeCopy(message, copied);
    if (this.#kept.length > 0) return notStored(`message ${copied.sequence} does not follow message ${this.#last}`);
    this.#last += skipped;
    const refusal = this.#storeCopy(message, copied);
    if (refusal === undefined) this.#skipped = skipped;
    else this.#last -= skipped;
    return refusal;
  }

  #storeCopy(message: StagedMessage, copied: Copied): ApiError | undefined {
    const { arrival } = message;
    if (arrival?.subject.start === arrival?.subject.end) return void this.store({ ...message, arrival: undefined });
    return this.#exceededLimit(arrival) ?? this.#count(message, copied);
  }

  #setPosition(key: string, value: number): void {
    this.#origins.add(key);
    this.set(this.stream.origins, key, value);
  }

  /** Stores a message that has passed all other checks, with its new value if it changes a counter. */
  #count(message: StagedMessage, copied?: Copied): ApiError | undefined {
    if (this.stream.config.allow_msg_counter !== true) return void this.store(message);
    const counted = count(this, message, counterOf(this.stream, message), copied?.counterSource);
    return "err_code" in counted ? counted : void this.store(counted.message, counted.counter);
  }

  /** Stores a message without any check. `counter` is the one that it holds. */
  store(message: StagedMessage, counter?: Counter): void {
    const { place, bytes, conditions: { id }, arrival, isCopy } = message;
    const { contents, counters } = this.stream;
    this.#kept.push(message);
    this.#last++;
    if (bytes !== this.#messages.bytes) this.describe(place, { fields: bytes });
    if (counter !== undefined) {
      this.set(counters, contents.subject(required(arrival, "the counter's subject").subject)?.last ?? 0, undefined);
      this.set(counters, this.#last, counter);
      this.describe(place, { value: counter.value });
    }
    if (arrival !== undefined) this.#retain(arrival);
    if (id !== undefined && !isCopy) this.#addId(id);
  }

  #addId(id: string): void {
    this.stream.ids.add({ id, sequence: this.#last, time: this.time });
    this.#ids.push(id);
  }

  /** Records why a message is not stored, if there is a reason. Calls must be in the order of the messages. */
  skip(place: number, why: Unstored["why"] | undefined): void {
    if (why !== undefined) this.#unstored.push({ index: place, why });
  }

  /** Adds to the reply that a message gets. */
  describe(place: number, details: AckDetails): void {
    const known = this.#details[place];
    this.#details[place] = known === undefined ? details : { ...known, ...details };
  }

  /** Changes one of the stream's maps in a way that can be rolled back. `undefined` deletes the entry. */
  set<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
    this.#replaced.push([map, key, map.get(key)]);
    if (value === undefined) map.delete(key);
    else map.set(key, value);
  }

  #exceededLimit(arrival: Arrival | undefined): ApiError | undefined {
    const lack = arrival && exceededLimit(this.stream, arrival);
    if (arrival === undefined || lack === undefined) return undefined;
    return supports(this.stream, Feature.replicatedLimits) && !isOfInterest(this.channel, arrival.subject)
      ? undefined
      : notStored(lack);
  }

  #retain(arrival: Arrival): void {
    const { contents, config } = this.stream;
    if (config.republish !== undefined) this.#previous.push(contents.subject(arrival.subject)?.last ?? 0);
    if (this.#retainsAll && arrival.rollup === undefined && arrival.goneAt === undefined) {
      contents.add(this.#last, arrival.subject, arrival.size);
    } else retainArrival(this.channel, this.#last, arrival, this.#changes);
    this.#changes.push(this.#last);
    if (arrival.rollup === undefined) return;
    const subject = arrival.rollup === "all" ? undefined : arrival.subject;
    this.#rollups.push({ subject, sequence: this.#last, first: contents.first || this.#last + 1 });
  }

  end(): StagedPublish {
    const { index, schedules } = this.stream;
    if (schedules !== undefined) schedules.changes = undefined;
    const stored = packKept(this.#messages, this.#kept);
    return {
      stream: this.stream,
      stored: this.#skipped === 0 ? stored : { ...stored, skipped: this.#skipped },
      unstored: this.#unstored,
      ...(this.#details.length === 0 ? {} : { details: this.#details }),
      ...(this.#origins.size === 0 ? {} : { origins: [...this.#origins] }),
      ...(index === undefined ? {} : { firstLeft: index.first || this.#last + 1 }),
      ...(this.#previous.length === 0 ? {} : { previous: this.#previous }),
      ...(this.#rollups.length === 0 ? {} : { rollups: this.#rollups }),
      undo: () => this.#undo(),
    };
  }

  #undo(): void {
    const { ids, contents } = this.stream;
    for (const [map, key, value] of this.#replaced.toReversed()) {
      if (value === undefined) map.delete(key);
      else map.set(key, value);
    }
    for (const id of this.#ids) ids.remove(id);
    ids.newest = this.#newestBefore;
    let added = 0;
    for (const change of this.#changes.toReversed()) {
      if (typeof change === "number") {
        contents.remove(added = change);
        indexOf(this.stream).ending.delete(added);
      } else if (typeof change === "function") change();
      else if (change.sequence !== added) indexOf(this.stream).putBack(change.sequence, change.name, change.size);
    }
    this.stream.schedules?.undo(this.#scheduleChanges);
    if (contents.removals !== undefined) contents.removals.length = this.#removalsBefore;
  }
}
