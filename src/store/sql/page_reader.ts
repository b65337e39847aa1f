/** Reads a channel's messages: the newest from memory, the others from the database, one page per query. */
import { bytesOf } from "../../ports/database.ts";
import type { MessageVisitor } from "../../ports/store.ts";
import { type Awaitable, isLater, type Millis, type Sequence } from "../../protocol/units.ts";
import { ReadCursor } from "../memory/mod.ts";
import { ask, type SqlContext } from "./context.ts";
import type { LogView } from "./log_view.ts";
import { type Page, ReadAhead, visitPage } from "./read_ahead.ts";

/** The maximum number of rows that one query reads. */
const PAGE_ROWS = 4096;

export class PageReader {
  readonly #log: LogView;
  readonly #context: SqlContext;
  readonly #ahead: ReadAhead;
  /** Incremented to invalidate page reads in flight. */
  #epoch = 0;
  #loading: { readonly from: Sequence; readonly to: Sequence; readonly done: Promise<void> } | undefined;

  constructor(log: LogView, context: SqlContext) {
    this.#log = log;
    this.#context = context;
    this.#ahead = new ReadAhead(context.pages);
  }

  /** As `MessageLog.read`. */
  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Awaitable<Sequence> {
    const cursor = new ReadCursor(Math.max(from, this.#log.first), Math.min(to, this.#log.last), maxBytes, visit);
    const next = () => cursor.stopped ? cursor.next : Math.max(from, to + 1);
    const done = this.#advance(cursor);
    return isLater(done) ? done.then(next) : next();
  }

  #advance(cursor: ReadCursor): Awaitable<void> {
    while (!cursor.done) {
      if (cursor.next >= this.#log.recent.first || cursor.next > this.#log.written) {
        return this.#log.recent.visit(cursor);
      }
      const page = this.#ahead.find(cursor.next);
      if (page === undefined) return this.#load(cursor.next).then(() => this.#advance(cursor));
      this.#loadNext(page);
      visitPage(page, cursor);
    }
  }

  /** Prefetches the next page while this one is sent. Errors are ignored, because the next read retries. */
  #loadNext(page: Page): void {
    const next = page.last + 1;
    if (this.#loading !== undefined || next > this.#log.written || next >= this.#log.recent.first) return;
    if (this.#ahead.isWorthNext(page)) this.#load(next).catch(() => {});
  }

  /** Reads a page that begins at `from`, which is in the database. */
  #load(from: Sequence): Promise<void> {
    const other = this.#loading;
    if (other !== undefined && other.from <= from && from <= other.to) return other.done;
    const end = Math.min(this.#log.recent.first - 1, this.#log.written);
    const reached = this.#log.sizes.reach(from, this.#ahead.aheadFrom(from), PAGE_ROWS);
    const last = reached < from ? end : Math.min(end, reached);
    const epoch = this.#epoch;
    const done = this.query(from, last).then((page) => {
      if (epoch === this.#epoch) this.#ahead.keep(page);
    });
    const loading = { from, to: last, done };
    this.#loading = loading;
    return done.finally(() => {
      if (this.#loading === loading) this.#loading = undefined;
    });
  }

  /** Reads rows without the cache. */
  async query(first: Sequence, last: Sequence): Promise<Page> {
    const text = "SELECT seq, data FROM Messages WHERE id = ? AND seq >= ? AND seq <= ? ORDER BY seq";
    const found = await ask(this.#context, text, this.#log.id, first, last);
    let bytes = 0;
    const rows = found.map(([sequence, column]) => {
      const data = bytesOf(column);
      bytes += data.length;
      return [Number(sequence), data] as const;
    });
    return { first, last, rows, bytes };
  }

  /** Drops the cached pages and those in flight, because their rows have changed. */
  invalidate(): void {
    this.#epoch++;
    this.#ahead.clear();
  }

  /** Frees the pages of an idle channel. */
  maintain(now: Millis): void {
    this.#ahead.maintain(now);
  }
}
