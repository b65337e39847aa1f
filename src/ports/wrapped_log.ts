/** The base class of a message log that changes the stored form of another log's messages. */
import type { Awaitable, Nanos, Sequence } from "../protocol/units.ts";
import { type ChannelLimits, type CompactionRequest, type MessageLog, searchFrom } from "./store.ts";

export abstract class WrappedLog {
  constructor(protected readonly inner: MessageLog) {}

  /** Compacts the inner log, whichever of the two forms it implements. */
  protected compactInner(request: CompactionRequest): Awaitable<boolean> {
    if (this.inner.compact !== undefined) return this.inner.compact(request);
    this.inner.squeeze?.(request.isLive, true);
    return true;
  }

  setLimits(limits: ChannelLimits): void {
    this.inner.setLimits(limits);
  }
  get first(): Sequence {
    return this.inner.first;
  }
  get last(): Sequence {
    return this.inner.last;
  }
  get count(): number {
    return this.inner.count;
  }
  get bytes(): number {
    return this.inner.bytes;
  }
  get mayLackBeginning(): boolean | undefined {
    return this.inner.mayLackBeginning;
  }
  /** `undefined` if the log cannot be compacted. */
  get footprint(): number | undefined {
    return this.inner.footprint ?? (this.inner.squeeze === undefined ? undefined : this.inner.bytes);
  }
  get lastTimestamp(): Nanos {
    return this.inner.lastTimestamp;
  }
  flush(): Awaitable<void> {
    return this.inner.flush();
  }
  erase(sequence: Sequence): Awaitable<void> {
    return this.inner.erase(sequence);
  }
  sequenceAt(timestamp: Nanos): Awaitable<Sequence> {
    return this.inner.sequenceAt(timestamp);
  }
  searchFrom(from: Sequence, timestamp: Nanos): Awaitable<Sequence> {
    return searchFrom(this.inner, from, timestamp);
  }
  get timestampAt(): MessageLog["timestampAt"] {
    return this.inner.timestampAt?.bind(this.inner);
  }
  evictBefore(sequence: Sequence, durably?: boolean): void {
    this.inner.evictBefore(sequence, durably);
  }
  persistEvictions(): Awaitable<void> {
    return this.inner.persistEvictions?.();
  }
  forgetAfter(sequence: Sequence): Awaitable<void> {
    return this.inner.forgetAfter(sequence);
  }
  skipTo(sequence: Sequence): void {
    this.inner.skipTo(sequence);
  }
  empty(restartAt?: Sequence): Awaitable<void> {
    return this.inner.empty(restartAt);
  }
}
