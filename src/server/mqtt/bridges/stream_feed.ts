/**
 * Forwards a stream or a STAN channel through a bridge's queue, while the bridge is connected.
 *
 * Each message is copied into the queue in one transaction with its position in the stream, so a crash neither repeats
 * nor skips one. The positions that precede the queue's first entry belong to messages that the remote has accepted.
 * Those messages are removed from a work queue, and then all of those positions but the last.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { NotCommitted } from "../../../ports/journal.ts";
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import { BRIDGE_WINDOW_MAX } from "../../../protocol/bridge_settings.ts";
import { STREAMING_ACCOUNT } from "../../../protocol/jetstream/account_channels.ts";
import {
  fromNats,
  type MqttMessage,
  natsPatternsOf,
  parseFilter,
  requestedMessage,
  subjectOfTopic,
  topicOfSubject,
  withoutUserProperties,
} from "../../../protocol/mqtt/mod.ts";
import { runsOfSet } from "../../../protocol/operations/sequence_runs.ts";
import { firstOverlap } from "../../../protocol/subjects/subjects.ts";
import { type Millis, millisFromNanos, type Sequence } from "../../../protocol/units.ts";
import type { Channel } from "../../../streaming/mod.ts";
import { readStored, type StoredCopy } from "../../jetstream/mod.ts";
import { commit } from "../../publish/mod.ts";
import { aged, encodeRecord, Kind, type PositionRecord, STREAM_NAME } from "../records.ts";
import type { BridgeContext } from "./context.ts";
import { queueQosOf } from "./local_session.ts";

/** How often a connected bridge looks for new messages. */
const POLL_INTERVAL: Millis = 200;
/** The most copies in the queue, and the size of the queue above which few are added. */
const COPIES_MAX = 2 * BRIDGE_WINDOW_MAX, QUEUED_BYTES = 4 * 1024 * 1024;
/** This many copies are admitted beyond every limit, because only forwarding makes space in a full work queue. */
const COPIES_MIN = 4;
/** These headers were about this stream. The remote's would refuse the message. */
const LOCAL_HEADERS = /^\s*Nats-(Expected-|Batch-|Request-Info)/i;

export class StreamFeed {
  /** Why the stream is not forwarded. */
  problem: BridgeProblem | undefined;
  readonly #context: BridgeContext;
  readonly #name: string;
  /** The subject of the positions. It names the bridge, so they outlive its session. */
  readonly #subject: string;
  /** The channel that {@link #position} is known to be in. */
  #channel: Channel | undefined;
  /** The last message that was copied. */
  #position: Sequence = 0;
  /** The last position that was appended, and the last that is known to be accepted. */
  #lastRecord: Sequence = 0;
  #acceptedRecord: Sequence = 0;
  /** The next message, and when it was stored on the monotonic clock. */
  #oldest: { readonly after: Sequence; readonly since: Millis } | undefined;
  /** The most copies now. It begins at one, because a commit that finds the disk full restarts the broker. */
  #window = 1;
  #isBusy = false;
  #isClosed = false;
  #cancelPoll: Cancel | undefined;

  constructor(context: BridgeContext, name: string) {
    this.#context = context;
    this.#name = name;
    this.#subject = `${Kind.position}.${context.settings.name}.${subjectOfTopic(encodeURIComponent(name) || "/")}`;
  }

  /** The messages that are not copied yet. It includes those that were deleted from the middle of the stream. */
  get waiting(): number {
    const channel = this.#channel;
    if (channel === undefined) return 0;
    const stored = channel.stream?.contents.size ?? this.#storeOf(channel)?.count ?? 0;
    return Math.max(0, Math.min(stored, channel.last - this.#position));
  }

  get oldestAge(): Millis {
    return this.#oldest === undefined || this.waiting === 0 ? 0 : this.#context.parts.clock.now() - this.#oldest.since;
  }

  /** Called about once a second, and more often while the bridge is connected. */
  maintain(): void {
    const { parts, session } = this.#context;
    if (this.#isClosed) return;
    if (session.peer !== undefined) {
      this.#cancelPoll ??= parts.clock.wakeAt(parts.clock.now() + POLL_INTERVAL, () => {
        this.#cancelPoll = undefined;
        this.maintain();
      });
    }
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#step().catch((error) => {
      // The next step tries again.
      if (!(error instanceof StoreFailed || error instanceof NotCommitted)) parts.failed(error);
    }).finally(() => this.#isBusy = false);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPoll?.();
  }

  async #step(): Promise<void> {
    const channel = this.#find();
    const problem = "cause" in channel ? channel : undefined;
    if (problem !== undefined && problem.cause !== this.problem?.cause) this.#context.warn(problem.cause);
    this.problem = problem;
    if ("cause" in channel) return void (this.#channel = undefined);
    if (channel.stream?.contents.isComplete === false) return;
    if (channel !== this.#channel) await this.#resume(channel);
    if (channel !== this.#channel) return;
    await this.#copy(channel);
    await this.#finishAccepted(channel);
    await this.#readOldest(channel);
  }

  #find(): Channel | BridgeProblem {
    const { parts: { machine: { state } }, settings: { inbound } } = this.#context;
    const plain = state.account === STREAMING_ACCOUNT ? state.channels.get(this.#name) : undefined;
    const isOwn = (plain?.stream?.account ?? STREAMING_ACCOUNT) === STREAMING_ACCOUNT;
    const channel = state.streams.get(this.#name) ?? (isOwn ? plain : undefined);
    const refusal = (why: string, remedy: string) => ({
      cause: `It does not forward ${JSON.stringify(this.#name)}: ${why}.`,
      remedy,
    });
    if (channel === undefined || channel.stream?.config.name === STREAM_NAME) {
      return refusal("there is no such stream or channel", 'Create it, or correct "streams" of the bridge.');
    }
    if (channel.stream?.config.retention === "interest") {
      return refusal("its interest retention does not wait for a bridge", "Use a work queue, or limits retention.");
    }
    const patterns = inbound.flatMap((filter) => natsPatternsOf(parseFilter(filter)?.pattern ?? ">"));
    const captured = firstOverlap(channel.stream?.config.subjects ?? [], patterns);
    return captured === undefined ? channel : refusal(
      `its subject ${JSON.stringify(captured)} overlaps "in", so the remote's messages would loop`,
      'Change the subjects of the stream, or "in" of the bridge.',
    );
  }

  #storeOf({ name }: Channel): { readonly first: Sequence; readonly count: number } | undefined {
    return this.#context.parts.recorder.channels.get(name)?.messages;
  }

  #isCurrent(channel: Channel): boolean {
    return !this.#isClosed && this.#find() === channel;
  }

  /** Continues after the stored position, unless the stream has been replaced or restored to an earlier state. */
  async #resume(channel: Channel): Promise<void> {
    const { parts, parts: { log } } = this.#context;
    await log.settled();
    const last = log.index.subject(this.#subject)?.last ?? 0;
    const stored = last === 0 || log.isRemoving(last) ? undefined : (await log.read<PositionRecord>(last))?.fields;
    const there = stored && await readStored(parts, channel, stored.sequence);
    if (!this.#isCurrent(channel)) return;
    const created = channel.stream && String(channel.stream.created);
    const isSame = stored !== undefined && stored.sequence <= channel.last && (stored.created ?? created) === created &&
      (there === undefined || String(there.time) === stored.time);
    if (stored !== undefined && !isSame) {
      this.#context.warn(`${JSON.stringify(this.#name)} has been replaced, and is forwarded from its beginning`);
      for (const record of log.sequencesOf(this.#subject)) log.remove(record);
      await log.settled();
    }
    [this.#channel, this.#position, this.#lastRecord] = [channel, isSame ? stored.sequence : 0, isSame ? last : 0];
    [this.#acceptedRecord, this.#oldest] = [0, undefined];
  }

  async #copy(channel: Channel): Promise<void> {
    const { parts, parts: { log, router }, session, settings } = this.#context;
    const recipient = { session, qos: queueQosOf(settings), group: "", identifiers: [], shared: "" };
    if (session.peer === undefined || this.#position >= channel.last) return;
    if (this.#lastRecord > log.committed) await log.settled();
    const pauses = new Pauses(parts.clock);
    let copies = log.sequencesOf(this.#subject).filter((each) => each > this.#acceptedRecord).length;
    const mostBytes = Math.min(QUEUED_BYTES, settings.maxBytes / 2);
    for (; copies < this.#window && (copies < COPIES_MIN || session.queue.bytes < mostBytes); copies++) {
      const stored = await readStored(parts, channel, this.#position + 1, channel.last);
      if (stored === undefined || this.#isClosed || parts.machine.state.channels.get(channel.name) !== channel) return;
      const message = this.#messageOf(channel, stored);
      const entry = { ...recipient, retain: message.retain };
      if (copies < COPIES_MIN ? !log.hasHeadroom : router.refusalOf({ ...message, retain: false }, [entry])) return;
      this.#countMissed(channel, stored.sequence);
      const created = channel.stream && String(channel.stream.created);
      const position: PositionRecord = {
        sequence: this.#position = stored.sequence,
        time: String(stored.time),
        created,
      };
      this.#lastRecord = router.copy(message, entry, [this.#subject, encodeRecord(position)]);
      if (pauses.isDue) await pauses.pause();
    }
  }

  /** The messages before a stream's first were removed by its limits or by a purge. */
  #countMissed(channel: Channel, next: Sequence): void {
    const first = channel.stream?.contents.first ?? this.#storeOf(channel)?.first ?? 0;
    const missed = this.#position === 0 ? 0 : Math.min(first, next) - this.#position - 1;
    if (missed <= 0) return;
    const cause = `${JSON.stringify(this.#name)} has removed messages before they were forwarded`;
    this.#context.dropped({ cause, remedy: "Raise the limits of that stream." }, missed);
  }

  #messageOf(channel: Channel, { subject: stored, headers, data: payload, sequence, time }: StoredCopy): MqttMessage {
    const escaped = () => subjectOfTopic(stored.replaceAll(".", "/").replace(/[+#\0]/g, encodeURIComponent)) ?? "_";
    const subject = topicOfSubject(stored) === undefined ? escaped() : stored;
    const requested = requestedMessage(subject, headers, payload);
    // A message with invalid options is forwarded with them as properties.
    const message: MqttMessage = typeof requested !== "string" ? requested : {
      ...{ subject, payload, properties: fromNats({ reply: "", headers }) },
      ...{ qos: 1, retain: false, lifetime: undefined },
    };
    const properties = withoutUserProperties(message.properties, LOCAL_HEADERS);
    return aged({ ...message, properties }, this.#ageOf(channel, { sequence, time }));
  }

  #ageOf(channel: Channel, { sequence, time }: Pick<StoredCopy, "sequence" | "time">): Millis {
    return Math.max(0, millisFromNanos(this.#context.parts.clock.agesIn(channel).of(sequence, time)));
  }

  async #finishAccepted(channel: Channel): Promise<void> {
    const { parts, parts: { log, log: { index } }, session: { queue } } = this.#context;
    const end = Math.min(log.committed, index.subject(queue.entrySubject)?.first ?? Infinity);
    const record = index.subject(this.#subject)?.lastUpTo(end) ?? 0;
    if (record <= this.#acceptedRecord) return;
    const upTo = (await log.read<PositionRecord>(record))?.fields.sequence ?? 0;
    if (!this.#isCurrent(channel)) return;
    const removed = new Set<Sequence>();
    if (channel.stream?.config.retention === "workqueue") {
      channel.stream.contents.visitSequences(0, (each) => each <= upTo && removed.add(each).size < 4 * COPIES_MAX);
    }
    if (removed.size > 0) {
      const { name, incarnation } = channel;
      await commit(parts, [
        { kind: "remove messages", channel: name, incarnation, removed: runsOfSet(removed), exhausted: [] },
      ]);
    }
    if (this.#isClosed) return;
    if (this.#acceptedRecord > 0) this.#window = Math.min(COPIES_MAX, 4 * this.#window);
    for (const each of log.sequencesOf(this.#subject)) if (each < record) log.discard(each);
    if (removed.size < 4 * COPIES_MAX) this.#acceptedRecord = record;
  }

  async #readOldest(channel: Channel): Promise<void> {
    const after = Math.max(this.#position, (channel.stream?.contents.first ?? this.#storeOf(channel)?.first ?? 0) - 1);
    if (after >= channel.last) this.#oldest = undefined;
    if (after >= channel.last || after === this.#oldest?.after) return;
    const { parts } = this.#context;
    const stored = await readStored(parts, channel, after + 1, channel.last);
    this.#oldest = stored && { after, since: parts.clock.now() - this.#ageOf(channel, stored) };
  }
}
