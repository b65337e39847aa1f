/**
 * Moves the messages that ended sessions have for shared subscriptions to other members. The queues take turns, for one
 * time slice each, and the account's requests run in between.
 *
 * Until its queue is empty, an ended session keeps a record. That has expired, and has a client id that no client can use.
 * Any later broker therefore ends the session again and continues, while the client may have a new one.
 */
import { StoreFailed } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import type { Queue, Queued } from "./queue.ts";
import { encodeRecord, Kind, type SessionRecord } from "./records.ts";
import type { Session } from "./session.ts";
import { SessionLog } from "./session_log.ts";

interface Ended {
  readonly queue: Queue;
  readonly record: Sequence;
  /** A shared subscription that begins after the end of the session gets none of its messages. */
  readonly groupsBegun: number;
  /** No earlier entry is left to move. */
  next: Sequence;
}

export class EndedQueues {
  readonly #parts: AccountParts;
  /** In the order of their turns. */
  readonly #queues = new Set<Ended>();
  #isScheduled = false;

  constructor(parts: AccountParts) {
    this.#parts = parts;
  }

  /** Appends the record that replaces the session's own. The caller removes all others but those of the queue. */
  add({ id, queue, record: { node } }: Session): void {
    const { log, subscriptions: { groupsBegun } } = this.#parts;
    // No MQTT string has the character U+0000.
    const identity = { clientId: `\0${id}`, node, token: "", isPresent: false };
    const ended: SessionRecord = { ...identity, expiry: 0, closedAt: 1, writtenAt: 1, sent: queue.sent };
    const record = log.append(`${Kind.session}.${id}`, encodeRecord(ended));
    log.after(() => {
      this.#queues.add({ queue, record, groupsBegun, next: 0 });
      this.resume();
    });
  }

  /** Also called about once a second, because a full disk or a failed read interrupts the work. */
  resume(): void {
    if (this.#isScheduled || this.#queues.size === 0) return;
    this.#isScheduled = true;
    this.#parts.schedule(async () => {
      const mayGoOn = await this.#takeTurn();
      this.#isScheduled = false;
      if (mayGoOn) this.resume();
    });
  }

  async #takeTurn(): Promise<boolean> {
    const [ended] = this.#queues;
    if (ended === undefined) return false;
    const { log } = this.#parts;
    this.#queues.delete(ended);
    try {
      if (await this.#moveSome(ended)) {
        log.remove(ended.record);
        log.after(() => ended.queue.clear());
        return true;
      }
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#queues.add(ended);
      return false;
    }
    this.#queues.add(ended);
    return log.isWritable;
  }

  /** Returns whether nothing is left to move. Rejects with StoreFailed. */
  async #moveSome(ended: Ended): Promise<boolean> {
    const { log, log: { index }, subscriptions, clock } = this.#parts;
    const { queue, next } = ended;
    let sequence = next > 0 && index.has(next) ? next : index.subject(queue.entrySubject)?.firstFrom(next) ?? 0;
    for (const pauses = new Pauses(clock); sequence > 0 && subscriptions.sharedCount > 0;) {
      ended.next = sequence;
      if (pauses.isDue || !log.isWritable) return false;
      const following = index.nextTo(sequence);
      const queued = log.isRemoving(sequence) ? undefined : await queue.read(sequence);
      if (queued !== undefined) this.#move(ended, queued);
      await log.whenReady();
      sequence = following === 0 || index.has(following)
        ? following
        : index.subject(queue.entrySubject)?.firstFrom(following) ?? 0;
    }
    return true;
  }

  /** A QoS 2 message that may have been sent stays, because its client may have processed it. */
  #move({ queue, groupsBegun }: Ended, { sequence, entry, message }: Queued): void {
    const { log, router, subscriptions } = this.#parts;
    const filter = parseFilter(entry.shared);
    if (filter === undefined || message.lifetime === 0 || (entry.qos === 2 && sequence <= queue.sent)) return;
    const successor = subscriptions.numberOf(filter) <= groupsBegun && subscriptions.successorIn(filter, message);
    if (!successor) return;
    log.discard(router.routeAdmitted(message, [successor], SessionLog.tombstone(sequence)));
    log.discard(sequence);
    if (entry.qos === 2) log.discard(sequence + 1);
  }
}
