/** Removes expired messages from all queues, so that they take no space from new ones. */
import type { Clock } from "../../ports/clock.ts";
import { StoreFailed } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { Kind } from "./records.ts";
import type { Session } from "./session.ts";
import type { SessionLog } from "./session_log.ts";

const DEADLINE_BYTES = 64;
/** The deadlines of delivered messages are dropped when their number has doubled, and is at least this. */
const LEAST_STALE = 1_024;

export class QueueExpiry {
  readonly #log: SessionLog;
  readonly #clock: Clock;
  /** By the sequence of a message's body, on the monotonic clock. */
  readonly #deadlines = new Map<Sequence, Millis>();
  #earliest: Millis = Infinity;
  #pruneAt = LEAST_STALE;
  /** A recovery reads no bodies, so the lifetimes in this range are still unknown. */
  readonly #unread: { from: Sequence; readonly end: Sequence };

  constructor(log: SessionLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.#unread = { from: 1, end: log.next };
  }

  get memory(): number {
    return DEADLINE_BYTES * this.#deadlines.size;
  }

  get isDue(): boolean {
    return this.#nextUnread() > 0 || this.#earliest <= this.#clock.now() || this.#deadlines.size >= this.#pruneAt;
  }

  committed(body: Sequence, { lifetime }: MqttMessage): void {
    if (lifetime === undefined) return;
    const deadline = this.#clock.now() + 1_000 * lifetime;
    this.#deadlines.set(body, deadline);
    this.#earliest = Math.min(this.#earliest, deadline);
  }

  /** Runs as a task of the account. */
  async run(sessions: ReadonlyMap<string, Session>): Promise<void> {
    await this.#readSome();
    const [log, now, pauses] = [this.#log, this.#clock.now(), new Pauses(this.#clock)];
    let queues: Map<string, Session["queue"]> | undefined;
    this.#earliest = Infinity;
    for (const [body, deadline] of this.#deadlines) {
      if (!log.index.has(body)) this.#deadlines.delete(body);
      else if (deadline > now) this.#earliest = Math.min(this.#earliest, deadline);
      else {
        this.#deadlines.delete(body);
        queues ??= new Map(Array.from(sessions.values(), ({ queue }) => [queue.entrySubject, queue]));
        for (const [entry, subject] of log.queuedAfter(body)) queues.get(subject)?.expire(entry, log.sizeOfBody(body));
        await log.whenReady();
        if (pauses.isDue) await pauses.pause();
      }
    }
    this.#pruneAt = Math.max(LEAST_STALE, 2 * this.#deadlines.size);
  }

  /** Reads for one time slice, because the account's requests wait meanwhile. */
  async #readSome(): Promise<void> {
    const pauses = new Pauses(this.#clock);
    try {
      for (let body; !pauses.isDue && (body = this.#nextUnread()) > 0; this.#unread.from = body + 1) {
        const message = (await this.#log.read(body))?.message;
        if (message !== undefined) this.committed(body, message);
      }
    } catch (error) {
      // The next run reads that body again.
      if (!(error instanceof StoreFailed)) throw error;
    }
  }

  #nextUnread(): Sequence {
    const body = this.#log.index.subject(Kind.body)?.firstFrom(this.#unread.from) ?? 0;
    return body < this.#unread.end ? body : 0;
  }
}
