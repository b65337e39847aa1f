/** Finds a channel's message by its timestamp, without a query where memory suffices. */
import type { Nanos, Sequence } from "../../protocol/units.ts";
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

  /** As `MessageLog.searchFrom`. */
  async searchFrom(from: Sequence, timestamp: Nanos): Promise<Sequence> {
    const log = this.#log;
    if (log.last === 0) return 0;
    if (log.count === 0) return log.last + 1;
    const { first } = log;
    if (from <= first && timestamp <= (log.recent.timeOf(first) ?? await this.#timeOfFirst())) return log.first;
    // Messages can leave the memory while the database is asked.
    for (let next = Math.max(from, log.first);;) {
      const until = Math.min(log.recent.first - 1, log.written);
      if (until < next) return log.recent.firstSince(next, timestamp) ?? log.last + 1;
      const found = await this.#findSince(timestamp, next, until);
      if (found !== undefined) return found;
      next = until + 1;
    }
  }

  async #timeOfFirst(): Promise<Nanos> {
    const sequence = this.#log.first;
    if (this.#firstTime?.sequence !== sequence) this.#firstTime = { sequence, time: await this.#timeOf(sequence) };
    return this.#firstTime.time;
  }

  async #timeOf(sequence: Sequence): Promise<Nanos> {
    const text = "SELECT timestamp FROM Messages WHERE id = ? AND seq = ?";
    const [row] = await ask(this.#context, text, this.#log.id, sequence);
    return BigInt(String(row?.[0] ?? 0));
  }

  async #findSince(time: Nanos, from: Sequence, until: Sequence): Promise<Sequence | undefined> {
    const text =
      "SELECT seq FROM Messages WHERE id = ? AND seq >= ? AND seq <= ? AND timestamp >= ? ORDER BY seq LIMIT 1";
    const [row] = await ask(this.#context, text, this.#log.id, from, until, time);
    return row === undefined ? undefined : Number(row[0]);
  }
}
