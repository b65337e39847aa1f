/** One dispatch pass of a consumer: reads its next messages from the store and offers them in order, until one is refused. */
import type { Clock } from "../../../ports/clock.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { type Awaitable, isLater, type Millis, type Offset, type Sequence } from "../../../protocol/units.ts";
import { type Consumer, type Machine, priorDeliveries } from "../../../streaming/mod.ts";
import type { MessageReader, Outbound } from "../../replica/mod.ts";

/** A pass yields to other work after this long. */
const TIME_MAX: Millis = 4;
/** The time is checked after this many reads or messages. Scattered messages, such as redeliveries, take one read each. */
const READS_PER_CHECK = 16, MESSAGES_PER_CHECK = 64;

export type PassEnd =
  /** Every message of the pass was sent or had been removed. */
  | { readonly kind: "complete" }
  /** The pass used up its bytes or its time, the consumer changed, or the lease expired: another pass is due. */
  | { readonly kind: "interrupted" }
  /** No receiver takes the next message. */
  | { readonly kind: "refused" }
  | { readonly kind: "failed"; readonly sequence: Sequence; readonly error: StoreFailed };

export interface PassDependencies {
  readonly machine: Machine;
  readonly reader: MessageReader;
  readonly outbound: Outbound;
  readonly clock: Pick<Clock, "now">;
}

/** Sends `stored[start, end)` to a receiver and tells the machine. Returns `false` if no receiver takes it. */
export type Offer = (sequence: Sequence, prior: number, stored: Uint8Array, start: Offset, end: Offset) => boolean;

export class DispatchPass {
  /** The bytes that were read and sent. */
  bytes = 0;
  readonly #deps: PassDependencies;
  readonly #consumer: Consumer;
  /** The consumer as it was when the messages were chosen. */
  readonly #chosenFor: Pick<Consumer, "dispatch" | "config"> & Pick<Outbound, "leaderEpoch">;
  readonly #sequences: readonly Sequence[];
  readonly #offer: Offer;
  /** The bytes after which the pass yields to other work. */
  readonly #maxBytes: number;
  /** The position in `#sequences` of the message that is offered next. */
  #next = 0;
  #end: PassEnd | undefined;
  /** The end of the time slice. */
  #until: Millis = 0;
  #sent = 0;
  /** Whether a read is running that has not returned to the event loop, and has found the pass current. */
  #isChecked = false;
  #isReading = false;
  /** The time as of the last check. Reading the clock costs a tenth of a delivery. */
  now: Millis = 0;

  /** `sequences`: what {@link Machine.nextDeliveries} has just returned. */
  constructor(
    deps: PassDependencies,
    consumer: Consumer,
    sequences: readonly Sequence[],
    offer: Offer,
    maxBytes: number,
  ) {
    this.#deps = deps;
    this.#consumer = consumer;
    this.#chosenFor = { dispatch: consumer.dispatch, config: consumer.config, leaderEpoch: deps.outbound.leaderEpoch };
    this.#sequences = sequences;
    this.#offer = offer;
    this.#maxBytes = maxBytes;
  }

  /** Synchronous unless the store is not. */
  run(): Awaitable<PassEnd> {
    const { clock } = this.#deps;
    this.now = clock.now();
    this.#until = this.now + TIME_MAX;
    for (let reads = 1; this.#end === undefined && this.#next < this.#sequences.length; reads++) {
      if (this.bytes >= this.#maxBytes || (reads % READS_PER_CHECK === 0 && this.#isOutOfTime())) {
        return { kind: "interrupted" };
      }
      const read = this.#readRun();
      if (!isLater(read)) continue;
      // The wait for the store must not count as work.
      this.#until = Infinity;
      return read.then(() => this.run());
    }
    return this.#end ?? { kind: "complete" };
  }

  /** Reads adjacent sequences with one call. */
  #readRun(): Awaitable<void> {
    const { reader } = this.#deps;
    const sequences = this.#sequences;
    let last = this.#next;
    while (sequences[last + 1] === sequences[last]! + 1) last++;
    const runEnd = last + 1;
    const visit = (sequence: Sequence, stored: Uint8Array, start: Offset, end: Offset): boolean =>
      this.#skipTo(sequence, runEnd) && this.#send(sequence, stored, start, end);
    try {
      const { name } = this.#consumer.sub.channel;
      this.#isReading = true;
      const next = reader.read(name, sequences[this.#next]!, sequences[last]!, this.#maxBytes - this.bytes, visit);
      if (isLater(next)) return next.then((at) => void this.#skipTo(at, runEnd), (error) => this.#fail(error));
      this.#skipTo(next, runEnd);
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#isReading = this.#isChecked = false;
    }
  }

  #isOutOfTime(): boolean {
    this.now = this.#deps.clock.now();
    this.#isChecked = false;
    return this.now > this.#until;
  }

  /** Skips the messages of the run below `sequence`, which the store lacks. Returns whether the pass may continue. */
  #skipTo(sequence: Sequence, runEnd: number): boolean {
    if (this.#end !== undefined) return false;
    if (!this.#isChecked) {
      if (!this.#isCurrent()) {
        this.#end = { kind: "interrupted" };
        return false;
      }
      this.now = this.#deps.clock.now();
      this.#isChecked = this.#isReading;
    }
    while (this.#next < runEnd && this.#sequences[this.#next]! < sequence) {
      this.#deps.machine.skipMissing(this.#consumer, this.#sequences[this.#next++]!);
    }
    return true;
  }

  #send(sequence: Sequence, stored: Uint8Array, start: Offset, end: Offset): boolean {
    if (++this.#sent % MESSAGES_PER_CHECK === 0 && this.#isOutOfTime()) {
      this.#end = { kind: "interrupted" };
      return false;
    }
    const prior = priorDeliveries(this.#consumer, sequence);
    if (prior !== undefined && !this.#offer(sequence, prior, stored, start, end)) {
      this.#end = { kind: "refused" };
      return false;
    }
    this.#next++;
    this.bytes += end - start;
    return true;
  }

  /** The lease, the consumer and the stream can all change during an asynchronous read. */
  #isCurrent(): boolean {
    const { machine, outbound } = this.#deps;
    const { name, dispatch, config, sub: { channel } } = this.#consumer;
    const chosen = this.#chosenFor;
    return outbound.holdsLease && outbound.leaderEpoch === chosen.leaderEpoch &&
      dispatch === chosen.dispatch && config === chosen.config &&
      channel.consumers.get(name) === this.#consumer && machine.state.channels.get(channel.name) === channel;
  }

  #fail(error: unknown): void {
    if (!(error instanceof StoreFailed)) throw error;
    this.#end ??= { kind: "failed", sequence: this.#sequences[this.#next] ?? 0, error };
  }
}
