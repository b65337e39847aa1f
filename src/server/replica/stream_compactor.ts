/**
 * Decides when a stream's store is compacted. One stream is compacted at a time, on every node by itself. While the disk is
 * almost full, few dead bytes suffice, and the evicted messages of STAN channels count too. Few also suffice in a stream
 * that has stayed empty, because the slack of many such streams adds up.
 */
import type { ClusterClock } from "../../ports/clock.ts";
import type { MessageLog } from "../../ports/store.ts";
import { type Millis, nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import { Agenda, type Machine, type StreamChannel } from "../../streaming/mod.ts";
import type { Outbound } from "./outbound.ts";
import type { Recorder } from "./recorder.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";
import { Pauses } from "../../ports/time_slices.ts";

const MIB = 1024 * 1024;
/** The dead bytes that a stream may have besides half of its live bytes: at rest, and under load. */
const SLACK_AT_REST = 4 * MIB;
const SLACK_UNDER_LOAD = 64 * MIB;
/** The dead bytes that a store may have on a disk that is almost full: this many, or this share of it. */
const SLACK_WHEN_LOW = 4 * 1024, SHARE_WHEN_LOW = 1 / 64;
/** A stream that is empty for this long counts as unused. A queue that is in use would be rewritten after each message. */
const UNUSED_AFTER: Millis = 60_000;
/** A store that has grown by this much since the last call is under load. */
const LOAD_MIN = MIB;
/** After a compaction that freed nothing, for example on a full disk, this many seconds pass before the next one. */
const DELAY_AFTER_NO_GAIN = 10;
/** The bytes that a message takes in a file store beyond the size that its stream counts. */
const STORE_OVERHEAD = 26;

interface Dependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly outbound: Pick<Outbound, "perform">;
  readonly clock: ClusterClock;
  /** Whether the channel's store is known to hold the messages that the state describes. */
  isTrusted(channel: string): boolean;
}

interface History {
  /** The store's size at the last call. */
  footprint: number;
  /** The estimate of dead bytes that the last compaction left: the estimate's error, and what was not worth freeing. */
  residue: number;
  /** The number of calls that must pass before the next compaction. */
  delay: number;
  /** When the stream was first found empty with this last sequence. */
  empty?: { readonly last: Sequence; readonly since: Millis };
}

export class StreamCompactor {
  readonly #deps: Dependencies;
  readonly #histories = new WeakMap<MessageLog, History>();
  readonly #agenda: Agenda;
  #due: StreamChannel[] = [];
  #isRunning = false;
  #isLow = false;
  #isStopped = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#agenda = new Agenda(deps.machine);
  }

  /** Called about once a second. */
  maintain(): void {
    if (this.#isRunning || this.#isStopped) return;
    const wasLow = this.#isLow;
    this.#isLow = this.#deps.recorder.isLowOnSpace;
    if (this.#isLow || wasLow) this.#agenda.reset();
    this.#due = this.#agenda.takeStreams().filter((channel) => this.#isDue(channel));
    if (this.#isLow) void this.#compactChannels();
    else this.resume();
  }

  /** Frees the evicted messages in the oldest slices of the channels that are not streams, and goes on with the streams. */
  async #compactChannels(): Promise<void> {
    const { machine, recorder, clock, isTrusted } = this.#deps;
    const pauses = new Pauses(clock);
    this.#isRunning = true;
    for (const { name, messages } of [...recorder.channels.values()]) {
      const channel = machine.state.channels.get(name);
      const isCurrent = channel !== undefined && recorder.channels.get(name)?.messages === messages && isTrusted(name);
      if (this.#isStopped || !isCurrent || channel.stream !== undefined) continue;
      const evicted = () => (messages.footprint ?? 0) - messages.bytes;
      const residue = Math.min(this.#histories.get(messages)?.residue ?? 0, evicted());
      if (evicted() - residue <= slackWhenLow(messages) || recorder.policy.stallOf(name) !== undefined) continue;
      try {
        const isDone = await messages.compact?.({ isLive: () => true, pause: () => pauses.pause() });
        this.#histories.set(messages, { footprint: 0, residue: isDone ? evicted() : 0, delay: 0 });
      } catch (error) {
        if (!this.#isStopped) recorder.policy.failedInBackground(error, `compact ${channelLabel(name)}`);
      }
    }
    this.#isRunning = false;
    this.resume();
  }

  stop(): void {
    this.#isStopped = true;
    this.#due = [];
  }

  /** Begins a compaction that is due. It waits for a moment without staged publishes, such as after a batch was applied. */
  resume(): void {
    const { machine, recorder, outbound, isTrusted } = this.#deps;
    while (!this.#isRunning && this.#due.length > 0) {
      const channel = this.#due[0]!;
      const messages = recorder.channels.get(channel.name)?.messages;
      const isCurrent = machine.state.channels.get(channel.name) === channel && isTrusted(channel.name);
      if (isCurrent && (machine.hasDeferredWork || !machine.checkpoint(channel))) return;
      this.#due.shift();
      if (!isCurrent || messages === undefined) continue;
      outbound.perform(machine.takeEffects());
      if (this.#isLow) recorder.pins.releaseAll(messages);
      void this.#compact(channel, messages);
    }
  }

  #isDue(channel: StreamChannel): boolean {
    const { machine, recorder, clock } = this.#deps;
    const { contents, ids, config } = channel.stream;
    const messages = recorder.channels.get(channel.name)?.messages;
    const footprint = messages?.footprint ?? 0;
    const least = this.#isLow || contents.size === 0 ? SLACK_WHEN_LOW : SLACK_AT_REST;
    if (messages === undefined || footprint < least || !contents.isComplete) return false;
    const history = this.#histories.get(messages) ?? { footprint, residue: 0, delay: 0 };
    this.#histories.set(messages, history);
    const isUnderLoad = footprint - history.footprint >= LOAD_MIN;
    const dead = deadBytes(channel, messages);
    history.footprint = footprint;
    history.residue = Math.min(history.residue, dead);
    const hasLeftovers = contents.size === 0 && dead - history.residue > SLACK_WHEN_LOW;
    if (hasLeftovers && history.empty?.last !== channel.last) {
      history.empty = { last: channel.last, since: clock.now() };
    }
    // Time alone can make it due.
    if (hasLeftovers || history.delay > 0 || dead - history.residue > contents.bytes / 2 + SLACK_AT_REST) {
      this.#agenda.again(channel.name);
    }
    if (history.delay-- > 0) return false;
    if (this.#isLow) return dead - history.residue > slackWhenLow(messages);
    // A standalone server recovers message ids from the stored messages, including the dead ones.
    const hasIds = !machine.isClustered &&
      clock.agesIn(channel).of(ids.newest.sequence, nanosFromMillis(ids.newestTime)) < config.duplicate_window;
    if (hasLeftovers && !hasIds && clock.now() - (history.empty?.since ?? Infinity) >= UNUSED_AFTER) return true;
    return dead - history.residue > contents.bytes / 2 + (isUnderLoad || hasIds ? SLACK_UNDER_LOAD : SLACK_AT_REST);
  }

  /** Requires a current checkpoint, and drops only the messages that the checkpoint records as removed. */
  async #compact(channel: StreamChannel, messages: MessageLog): Promise<void> {
    const { machine, recorder, clock } = this.#deps;
    const { name, last, stream } = channel;
    const live = stream.contents.liveRecords();
    const isLive = (sequence: Sequence) =>
      sequence > last || live.has(sequence) || recorder.pins.needs(messages, sequence);
    const { size } = stream.contents;
    const { footprint: footprintBefore = 0 } = messages;
    this.#isRunning = true;
    try {
      if (!machine.isClustered) {
        await recorder.policy.flush();
        if (recorder.policy.stallOf(name) !== undefined) return;
        await recorder.syncAll();
      }
      if (this.#isStopped || recorder.channels.get(name)?.messages !== messages) return;
      const pauses = new Pauses(clock);
      const isDone = await messages.compact?.({ isLive, pause: () => pauses.pause() });
      // If the stream has changed in the meantime, its dead bytes include new ones: one more compaction must tell.
      const isUnchanged = channel.last === last && stream.contents.size === size;
      const residue = isUnchanged && isDone ? deadBytes(channel, messages) : 0;
      const { footprint = 0 } = messages;
      const delay = footprint < footprintBefore ? 0 : DELAY_AFTER_NO_GAIN;
      this.#histories.set(messages, { footprint, residue, delay });
    } catch (error) {
      if (!this.#isStopped) recorder.policy.failedInBackground(error, `compact ${channelLabel(name)}`);
    } finally {
      this.#isRunning = false;
      this.resume();
    }
  }
}

function slackWhenLow({ footprint = 0 }: MessageLog): number {
  return Math.max(SLACK_WHEN_LOW, SHARE_WHEN_LOW * footprint);
}

function deadBytes({ stream }: StreamChannel, { footprint = 0 }: MessageLog): number {
  return Math.max(0, footprint - stream.contents.bytes - stream.contents.size * STORE_OVERHEAD);
}
