/** Finds a channel's message by its timestamp, without a query where memory suffices. */
import type { Awaitable, Nanos, Sequence } from "../../protocol/units.ts";
import { ask, type SqlContext } from "./context.ts";
import type { LogView } from "./log_view.ts";

export class TimeSearch {
  readonly #log: LogView;
  readonly #context: SqlContext;
  /** The cached timestamp of the log's first message. */
  #firstTime: { readonly sequence: Sequence; readonly time: Nanos } | undefined;

  constructor(log: LogView, context: SqlContext) {
    this.#log = log;
    this.#context = context;
  }

  /** Drops the cached timestamp, because sequences may be used again after a truncation. */
  invalidate(): void {
    this.#firstTime = undefined;
  }

  /** As `MessageLog.sequenceAt`. */
  async sequenceAt(timestamp: Nanos, now?: Nanos): Promise<Sequence> {
    const found = await this.#firstSince(timestamp);
    if (now === undefined || found < this.#log.first || found > this.#log.last) return found;
    const time = this.#log.recent.timeOf(found) ??
      (this.#firstTime?.sequence === found ? this.#firstTime.time : await this.#timeOf(found));
    return time > now ? await this.#afterOlder(timestamp) : found;
  }

  #firstSince(timestamp: Nanos): Awaitable<Sequence> {
    if (this.#log.last === 0) return 0;
    if (this.#log.count === 0) return this.#log.last + 1;
    const firstTime = this.#log.recent.timeOf(this.#log.first) ??
      (this.#firstTime?.sequence === this.#log.first ? this.#firstTime.time : undefined);
    if (firstTime === undefined) return this.#findFirstTime().then(() => this.#firstSince(timestamp));
    if (timestamp <= firstTime) return this.#log.first;
    if (timestamp === this.#log.lastTimestamp && this.#log.sizes.last === this.#log.last) return this.#log.last;
    const later = () => this.#log.recent.firstSince(this.#log.first, timestamp) ?? this.#log.last + 1;
    const until = Math.min(this.#log.recent.first - 1, this.#log.written);
    return until < this.#log.first ? later() : this.#findSince(timestamp, until).then((found) => found ?? later());
  }

  async #findFirstTime(): Promise<void> {
    const { first } = this.#log;
    this.#firstTime = { sequence: first, time: await this.#timeOf(first) };
  }

  async #timeOf(sequence: Sequence): Promise<Nanos> {
    const text = "SELECT timestamp FROM Messages WHERE id = ? AND seq = ?";
    const [row] = await ask(this.#context, text, this.#log.id, sequence);
    return BigInt(String(row?.[0] ?? 0));
  }

  /** Returns the sequence after the last message that is older than `time`. */
  async #afterOlder(time: Nanos): Promise<Sequence> {
    const recent = this.#log.recent.lastBefore(this.#log.first, time);
    if (recent !== undefined) return recent + 1;
    const text = "SELECT seq FROM Messages WHERE id = ? AND seq >= ? AND timestamp < ? ORDER BY seq DESC LIMIT 1";
    const [row] = await ask(this.#context, text, this.#log.id, this.#log.first, time);
    return row === undefined ? this.#log.first : Number(row[0]) + 1;
  }

  async #findSince(time: Nanos, until: Sequence): Promise<Sequence | undefined> {
    const text =
      "SELECT seq FROM Messages WHERE id = ? AND seq >= ? AND seq <= ? AND timestamp >= ? ORDER BY seq LIMIT 1";
    const [row] = await ask(this.#context, text, this.#log.id, this.#log.first, until, time);
    return row === undefined ? undefined : Number(row[0]);
  }
}
