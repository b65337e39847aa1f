/** Passes the queued messages of shared subscriptions from a member that may not read them to one that may. */
import { StoreFailed } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import type { Queued } from "./queue.ts";
import type { Session } from "./session.ts";
import { SessionLog } from "./session_log.ts";
import type { Sessions } from "./sessions.ts";

export class Reassignment {
  readonly #parts: AccountParts;
  readonly #sessions: Sessions;
  /** The version of the rights that all absent sessions have been checked against. */
  #version: number | undefined;
  /** The read rules that each session's queue has been checked against. */
  readonly #checked = new WeakMap<Session, string>();

  constructor(parts: AccountParts, sessions: Sessions) {
    this.#parts = parts;
    this.#sessions = sessions;
  }

  /** Called about once a second. After a change of the rights, each absent session that they concern gets a task. */
  maintain(): void {
    const { host: { rightsVersion }, log, schedule } = this.#parts;
    if (this.#version === rightsVersion || !log.isWritable) return;
    this.#version = rightsVersion;
    for (const session of this.#sessions.all.values()) {
      if (session.will !== undefined || session.queue.mayHaveShared) schedule(() => this.#check(session));
    }
  }

  /** The client's node has not sent a delivery, because the user may not read it. Rejects with StoreFailed. */
  async declined(session: Session, sequence: Sequence): Promise<void> {
    const { log, rights } = this.#parts;
    const queued = session.queue.isInFlight(sequence) ? await session.queue.read(sequence) : undefined;
    if (queued !== undefined && this.#isPermitted(session, queued)) rights.dispute(session);
    // On a full disk the message stays in flight, and is offered again to the session's next connection.
    if (queued !== undefined && !log.isWritable) return;
    if (queued !== undefined) this.#passOn(queued);
    session.queue.completed(sequence);
  }

  async #check(session: Session): Promise<void> {
    if (session.hasEnded || session.peer !== undefined) return;
    if (session.record.closedAt !== 0) this.#sessions.checkWill(session);
    const rules = this.#parts.rights.readRulesOf(session);
    if (rules === "" || !session.queue.mayHaveShared || this.#checked.get(session) === rules) return;
    try {
      if (await this.#passOnAll(session)) return void this.#checked.set(session, rules);
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
    }
    this.#version = undefined;
  }

  /** Returns `false` if the disk is full. A QoS 2 message that may have been sent stays. */
  async #passOnAll(session: Session): Promise<boolean> {
    const { log, clock } = this.#parts;
    const { queue } = session;
    await log.settled();
    const pauses = new Pauses(clock);
    for (const sequence of log.sequencesOf(queue.entrySubject)) {
      const queued = log.isRemoving(sequence) ? undefined : await queue.read(sequence);
      if (!log.isWritable) return false;
      const mayMove = queued !== undefined && (queued.entry.qos === 1 || sequence > queue.sent);
      if (mayMove && !this.#isPermitted(session, queued) && this.#passOn(queued)) {
        queue.withdraw(queued);
        await log.whenReady();
      }
      if (pauses.isDue) await pauses.pause();
    }
    return true;
  }

  #isPermitted(session: Session, { entry, message }: Queued): boolean {
    const filter = parseFilter(entry.shared);
    const member = session.subscriptions.get(entry.shared) ?? (filter && { session, group: filter.group });
    return member === undefined || this.#parts.rights.accessOf(member, message.subject) === "permitted";
  }

  /** Queues the message for another member, atomically with the end of its entry. Returns whether there is one. */
  #passOn({ sequence, entry, message }: Queued): boolean {
    const { log, router, subscriptions } = this.#parts;
    const filter = parseFilter(entry.shared);
    const successor = filter && message.lifetime !== 0 ? subscriptions.successorIn(filter, message, true) : undefined;
    if (successor === undefined) return false;
    log.discard(router.route(message, [successor], SessionLog.tombstone(sequence)));
    return true;
  }
}
