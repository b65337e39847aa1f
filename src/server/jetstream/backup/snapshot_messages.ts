/**
 * Reads the messages for a backup while clients go on: those that the stream held when the backup began.
 *
 * The store may drop one of them before it is read, for example the revision of a key that was overwritten. The backup would
 * then lack that key, so it continues with the messages that have arrived in the meantime.
 *
 * The archive cannot record the elapsed time, so the times of data that can expire move to the current clock.
 */
import { hasLifetimes, isSessionRecord, type Move, movedSession, moveTo } from "../../../protocol/moved_times.ts";
import { isErased } from "../../../protocol/messages/erased_message.ts";
import type { LoadedMessage, SourcesState } from "../../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { VarintReader } from "../../../protocol/bytes/varint.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";
import { natsSourceHeaders, natsSourcesState } from "../mirror/source_positions.ts";
import type { StreamDependencies } from "../api/streams.ts";
import type { MemoryAdmission } from "../../memory/mod.ts";
import { TransferAborted } from "./transfer_wait.ts";

const BYTES_AT_ONCE = 256 * 1024;
/** Publishers that are faster than the backup must not keep it from ending. */
const ROUNDS_MAX = 8;

type Dependencies = StreamDependencies & { readonly memory: MemoryAdmission };

export class SnapshotMessages {
  /** Where the stream ended when the current round began. */
  last: Sequence = 0;
  lastTimestamp: Nanos = 0n;
  /** As of the latest round that began without a staged publish, whose position could be rolled back. */
  sources: SourcesState | undefined;
  /** The first message that the stream has and the store could not read; 0 if there is none. */
  firstUnreadable: Sequence = 0;
  readonly #deps: Dependencies;
  readonly #channel: StreamChannel;
  readonly #headersOf: (headers: Uint8Array, subject: Uint8Array) => Uint8Array;
  readonly #found = new MessageParts();
  readonly #time = new VarintReader();
  /** `undefined` if the timestamps stay. */
  #move: Move | undefined;
  #rounds = 0;
  /** The messages of an indexed stream when the current round began. */
  #live: { has(sequence: Sequence): boolean } | undefined;
  /** How many of the round's messages have not been read. */
  #unread = 0;
  #next: Sequence;
  #previous: Sequence = 0;

  constructor(deps: Dependencies, channel: StreamChannel) {
    this.#deps = deps;
    this.#channel = channel;
    this.#headersOf = natsSourceHeaders(channel.stream.config.sources ?? []);
    this.#next = channel.stream.contents.first || channel.last + 1;
    this.#beginRound();
  }

  /**
   * Passes the next few messages to `take`, which must copy them. Returns `true` after the last one. Rejects with
   * TransferAborted or StoreFailed.
   */
  async read(take: (message: LoadedMessage) => void): Promise<boolean> {
    const { reader, machine, memory } = this.#deps;
    const channel = this.#channel;
    const check = () => {
      if (machine.state.channels.get(channel.name) !== channel) throw new TransferAborted("the stream was deleted");
    };
    check();
    if (this.#next <= this.last) {
      memory.budget.reclaim();
      const bytes = Math.min(BYTES_AT_ONCE, memory.budget.scanBytes);
      this.#next = await reader.read(channel.name, this.#next, this.last, bytes, (sequence, ...stored) => {
        const message = this.#messageOf(sequence, ...stored);
        if (message !== undefined) take(message);
        return true;
      });
      check();
      return false;
    }
    this.#passTo(this.last + 1);
    if (this.#unread <= 0 || channel.last === this.last || this.#rounds === ROUNDS_MAX) return true;
    this.#beginRound();
    return false;
  }

  #beginRound(): void {
    const { last, lastTimestamp, stream: { index, contents } } = this.#channel;
    this.#unread = 0;
    // The index may include publishes that are staged and not yet stored.
    if (this.#rounds++ === 0 && this.#channel.stream.staged === 0) this.#unread = contents.size;
    else contents.visitSequences(this.#next, (sequence) => sequence <= last && ++this.#unread > 0);
    // Such a publish may have replaced a message already.
    if (this.#channel.stream.staged > 0) this.#unread++;
    else this.sources = natsSourcesState(this.#channel.stream, last);
    this.#live = index?.liveRecords();
    this.last = last;
    const { clock } = this.#deps;
    const moves = hasLifetimes(this.#channel.stream.config);
    // By a clock that is known to be behind, the messages would look old where they are restored.
    const { offset, highest = offset, behindSince } = clock.reading;
    this.#move = moves ? moveTo(clock.agesIn(this.#channel), behindSince === undefined ? offset : highest) : undefined;
    this.lastTimestamp = this.#move?.(last, lastTimestamp) ?? lastTimestamp;
  }

  #messageOf(sequence: Sequence, buffer: Uint8Array, start: number, end: number): LoadedMessage | undefined {
    if (!(this.#live?.has(sequence) ?? this.#channel.stream.contents.retains(sequence))) return undefined;
    const found = this.#found;
    found.find(buffer, start, end);
    if (found.subjectStart === found.subjectEnd || isErased(buffer, found.subjectEnd, end)) return undefined;
    this.#passTo(sequence);
    this.#unread--;
    this.#time.reset(buffer, found.timeStart, end);
    const subject = buffer.subarray(found.subjectStart, found.subjectEnd);
    const payload = buffer.subarray(found.dataStart, found.dataEnd);
    const [move, time] = [this.#move, found.timeStart === 0 ? 0n : this.#time.readInt64()];
    const isSession = move !== undefined && isSessionRecord(this.#channel.stream.config.name, subject);
    return {
      sequence,
      timestamp: move?.(sequence, time) ?? time,
      subject,
      headers: this.#headersOf(buffer.subarray(found.headersStart, found.headersEnd), subject),
      payload: isSession ? movedSession(sequence, payload, move) : payload,
    };
  }

  /** Checks that the stream no longer has the messages that the store has skipped before `sequence`. */
  #passTo(sequence: Sequence): void {
    if (sequence > this.#previous + 1 && this.firstUnreadable === 0) {
      this.#channel.stream.contents.visitSequences(this.#previous + 1, (held) => {
        if (held < sequence) this.firstUnreadable = held;
        return false;
      });
    }
    this.#previous = Math.min(sequence, this.last);
  }
}
