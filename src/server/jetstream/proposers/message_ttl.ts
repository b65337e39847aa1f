/**
 * The leader's periodic work on streams. It expires messages in streams with per-message TTLs, where the last message of a
 * subject can leave a marker for that subject's watchers. It also raises the streams' versions after a rolling upgrade.
 */
import { NotCommitted } from "../../../ports/journal.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { isKeyPurge } from "../../../protocol/jetstream/kv.ts";
import { MessagePacker } from "../../../protocol/operations/message_packer.ts";
import type { Operation, Publish } from "../../../protocol/operations/operations.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import { runsOf } from "../../../protocol/operations/sequence_runs.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { hasDormantTtls, indexOf, NEVER, type StreamChannel } from "../../../streaming/mod.ts";
import { commit } from "../../publish/mod.ts";
import { AgingAgenda, firstYounger, type Timers } from "../../replica/mod.ts";
import { readHead } from "../read/stored_copy.ts";
import type { StreamDependencies } from "../api/streams.ts";
import { endedTtls, endedTtlsAhead, mayEndWithin } from "./ended_ttls.ts";
import { isLoading } from "../../../protocol/operations/load_operations.ts";
import { appliesTo, Feature, isBehind } from "../../../protocol/features.ts";

/** The longest time between two rounds. */
const ROUND_INTERVAL_MAX: Millis = 500;
/** The shortest time between two rounds. */
const ROUND_INTERVAL_MIN: Millis = 20;
/** One round removes this many messages of a stream at most, and leaves this many markers. */
const AT_ONCE = 8_000;
const MARKERS_AT_ONCE = 1_000;
const RAISED_AT_ONCE = 500;
const SECOND = 1_000_000_000;
const MARKER = "Nats-Marker-Reason: MaxAge";
const encoder = new TextEncoder();

export class MessageExpirer {
  readonly #deps: StreamDependencies & { readonly timers: Timers };
  readonly #agenda: AgingAgenda;
  #version: number | undefined;

  constructor(deps: StreamDependencies & { readonly timers: Timers }) {
    this.#deps = deps;
    this.#agenda = new AgingAgenda(deps.machine, deps.clock);
  }

  follow(): void {
    this.#agenda.reset();
  }

  /** Removes all that has expired, before this leader serves anything. A stream whose index is not complete is left out. */
  async catchUp(isOver: () => boolean): Promise<void> {
    const { machine, clock } = this.#deps;
    const [start, pauses] = [clock.agesIn({ timeMarks: [] }).now, new Pauses(clock)];
    for (const channel of [...machine.state.streams.values()].filter(hasExpiringMessages)) {
      // What expires meanwhile is left to the rounds, or short TTLs could keep this from ending.
      do if (pauses.isDue) await pauses.pause(); while (!isOver() && await this.#removeFrom(channel, start));
    }
  }

  /** Runs rounds while this server leads. */
  async watch(): Promise<void> {
    const { timers, clock, outbound, journal } = this.#deps;
    let next = clock.now() + ROUND_INTERVAL_MAX;
    if (outbound.leading && journal.mayServe) {
      if (journal.operationsVersion !== this.#version) this.#agenda.reset();
      this.#version = journal.operationsVersion;
      this.#agenda.followClock();
      const streams = this.#agenda.takeStreams();
      await this.#raiseVersions(streams);
      for (const channel of streams.filter(hasExpiringMessages)) {
        const wall = clock.wall();
        const hasRemoved = await this.#removeFrom(channel);
        const left = (channel.stream?.contents.nextExpiry ?? Infinity) - millisFromNanos(wall);
        // A deadline that has passed without a removal is postponed, or waits for a retry.
        if (hasRemoved || left > 0) next = Math.min(next, clock.now() + left);
      }
    }
    if (!outbound.leading) return this.follow();
    timers.set("jetstream/time", Math.max(next, clock.now() + ROUND_INTERVAL_MIN), () => void this.watch());
  }

  /** Once every member has announced a newer operations version, its rules apply to the existing streams too. */
  async #raiseVersions(streams: readonly StreamChannel[]): Promise<void> {
    const { operationsVersion: version } = this.#deps.journal;
    if (version === undefined) return;
    // An update would give a loading stream an index. It is raised when its load has finished.
    const behind = streams.filter(({ stream }) => isBehind(stream, this.#deps.journal) && !isLoading(stream));
    for (const { name } of behind) this.#agenda.again(name);
    const operations = behind
      .slice(0, RAISED_AT_ONCE)
      .map(({ name: channel }): Operation => ({ kind: "set stream", channel, config: "", created: 0n, version }));
    if (operations.length === 0) return;
    try {
      await commit(this.#deps, operations);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
    }
  }

  /** Returns whether it has removed anything. With `until`, an elapsed time, it removes only what had expired by then. */
  async #removeFrom(channel: StreamChannel, until?: Nanos): Promise<boolean> {
    try {
      const due = await this.#dueIn(channel, until);
      if (due.length === 0) {
        if (until !== undefined) return false;
        await this.#agenda.rest(channel, (time) => this.#mayExpireWithin(channel, time));
        return false;
      }
      this.#agenda.again(channel.name);
      const { markers, putOff } = await this.#markersFor(channel, due, this.#deps.clock.wall());
      const { name, incarnation } = channel;
      const removed = runsOf(putOff.size === 0 ? due : due.filter((sequence) => !putOff.has(sequence)));
      const removal: Operation = { kind: "remove messages", channel: name, incarnation, removed, exhausted: [] };
      const propose = (operations: readonly Operation[]) => commit(this.#deps, operations);
      // A marker replaces the messages of its subject, so it is stored even above a storage limit.
      await (markers === undefined
        ? propose([removal])
        : this.#deps.publisher.writes.commit([markers, removal], propose));
      // A removal without an effect must not be repeated at once.
      return until === undefined || !channel.stream.contents.has(due[0] ?? 0);
    } catch (error) {
      // The next round or the next leader retries.
      if (!(error instanceof NotCommitted || error instanceof StoreFailed)) throw error;
      this.#agenda.again(channel.name);
      return false;
    }
  }

  async #mayExpireWithin(channel: StreamChannel, time: Nanos): Promise<boolean> {
    const { index, config } = channel.stream;
    const messages = this.#deps.recorder.channels.get(channel.name)?.messages;
    if (index?.isComplete !== true || messages === undefined) return true;
    const ages = this.#deps.clock.agesIn(channel);
    if (await mayEndWithin(index.ending, messages, ages, time)) return true;
    if (config.allow_msg_ttl !== true || config.max_age === 0 || index.size === 0) return false;
    return time >= config.max_age || await firstYounger(messages, ages, BigInt(config.max_age) - time) > index.first;
  }

  /** Returns the expired sequences in ascending order. */
  async #dueIn(channel: StreamChannel, until: Nanos | undefined): Promise<readonly Sequence[]> {
    const { name, stream } = channel;
    const { index, config } = stream;
    const messages = this.#deps.recorder.channels.get(name)?.messages;
    if (index?.isComplete !== true || messages === undefined) return [];
    const agesNow = () => this.#deps.clock.agesIn(channel).at(until);
    const headersOf = async (sequence: Sequence) => (await readHead(this.#deps, channel, sequence))?.headers;
    const ahead = await endedTtlsAhead(index.ending, messages, agesNow(), AT_ONCE, headersOf);
    const others = await endedTtls(index.ending, messages, agesNow(), AT_ONCE - ahead.length);
    const due = ahead.length === 0 ? others : [...new Set([...ahead, ...others])].sort((a, b) => a - b);
    if (config.allow_msg_ttl !== true || config.max_age === 0) return due;
    const first = await firstYounger(messages, agesNow(), BigInt(config.max_age));
    if (index.first === 0 || index.first >= first) return due;
    // Only the TTL `never` exempts a message from `max_age`. In earlier releases any TTL does.
    const isExact = appliesTo(this.#deps.machine, channel.stream, Feature.maxAgeOverTtl);
    const all = new Set(due);
    index.visit(0, (sequence) => {
      if (sequence >= first || all.size >= AT_ONCE) return false;
      const end = index.ending.get(sequence);
      if (end === undefined || (isExact && end < NEVER)) all.add(sequence);
      return true;
    });
    return [...all].sort((a, b) => a - b);
  }

  /** `putOff`: messages that have to wait for the next round. */
  async #markersFor(
    channel: StreamChannel,
    due: readonly Sequence[],
    time: Nanos,
  ): Promise<{ readonly markers?: Publish; readonly putOff: ReadonlySet<Sequence> }> {
    const { config: { subject_delete_marker_ttl: ttl = 0 } } = channel.stream;
    const putOff = new Set<Sequence>();
    if (ttl === 0) return { putOff };
    const bySubject = new Map<string, Sequence[]>();
    for (const sequence of due) {
      const name = indexOf(channel.stream).subjectAt(sequence)?.name;
      if (name === undefined) continue;
      const known = bySubject.get(name);
      if (known === undefined) bySubject.set(name, [sequence]);
      else known.push(sequence);
    }
    const ended = [...bySubject].filter(([name, sequences]) =>
      sequences.length === indexOf(channel.stream).subject(name)!.count
    );
    const packer = new MessagePacker();
    for (const [name, sequences] of ended) {
      if (packer.count === MARKERS_AT_ONCE) {
        for (const sequence of sequences) putOff.add(sequence);
        continue;
      }
      const last = sequences.at(-1)!;
      const stored = await readHead(this.#deps, channel, last);
      if (stored === undefined || isEnd(new TextDecoder().decode(stored.headers))) continue;
      const headers = encoder.encode(
        `NATS/1.0\r\n${MARKER}\r\nNats-TTL: ${Math.round(ttl / SECOND)}s\r\nNats-Rollup: sub\r\n` +
          // A client may publish to the subject in the meantime.
          `Nats-Expected-Last-Subject-Sequence: ${last}\r\n\r\n`,
      );
      packer.addPlain(encoder.encode(name), headers, 0, 0, 0, headers.length, headers.length);
    }
    if (packer.count === 0) return { putOff };
    const { count, bytes, bounds } = packer.packed();
    const messages = { count, bytes: bytes.slice(), bounds: bounds.slice() };
    const { name } = channel;
    return {
      markers: { kind: "publish", channel: name, time, messages, conditional: true, writeClass: "removal" },
      putOff,
    };
  }
}

function hasExpiringMessages({ stream }: StreamChannel): boolean {
  const { index, config } = stream;
  if (index === undefined || config.sealed || hasDormantTtls(stream)) return false;
  return config.allow_msg_ttl === true || index.nextExpiry < Infinity;
}

/** Whether the message is itself a marker or a KV purge. It then expires without leaving a marker. */
function isEnd(headers: string): boolean {
  return headers.includes(MARKER) || isKeyPurge(headers);
}
