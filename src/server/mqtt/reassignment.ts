/** Passes the queued messages of shared subscriptions from a member that may not read them to one that may. */
import { StoreFailed } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { type MqttMessage, parseFilter } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import type { Queued } from "./queue.ts";
import type { Session } from "./session.ts";
import { SessionLog } from "./session_log.ts";
import type { Sessions } from "./sessions.ts";
import type { Recipient } from "./subscriptions.ts";

const EMPTY = new Uint8Array(0);

/** By filter, a message without its content that no member may read. */
type Stranded = Map<string, MqttMessage>;

export class Reassignment {
  readonly #parts: AccountParts;
  readonly #sessions: Sessions;
  /** The version of the rights that all absent sessions have been checked against. */
  #version: number | undefined;
  /** The read rules that each session's queue has been checked against. */
  readonly #checked = new WeakMap<Session, string>();
  /** The absent sessions whose messages wait for a member. One message stands for each filter, to avoid reading queues. */
  readonly #stranded = new Map<Session, Stranded>();

  constructor(parts: AccountParts, sessions: Sessions) {
    this.#parts = parts;
    this.#sessions = sessions;
  }

  /** Called about once a second. After a change of the rights, each absent session that they concern gets a task. */
  maintain(): void {
    const { host: { rightsVersion }, log, schedule } = this.#parts;
    if (!log.isWritable) return;
    for (const [session, stranded] of this.#stranded) {
      const isAway = !session.hasEnded && session.peer === undefined;
      if (isAway && ![...stranded].some(([filter, message]) => this.#successorOf(filter, message))) continue;
      this.#stranded.delete(session);
      this.#checked.delete(session);
      if (isAway) schedule(() => this.#check(session));
    }
    if (this.#version === rightsVersion) return;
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
    const stranded: Stranded = new Map();
    for (const sequence of log.sequencesOf(queue.entrySubject)) {
      const queued = log.isRemoving(sequence) ? undefined : await queue.read(sequence);
      if (!log.isWritable) return false;
      const mayMove = queued !== undefined && (queued.entry.qos === 1 || sequence > queue.sent);
      if (mayMove && queued.message.lifetime !== 0 && !this.#isPermitted(session, queued)) {
        if (this.#passOn(queued)) {
          queue.withdraw(queued);
          await log.whenReady();
        } else stranded.set(queued.entry.shared, { ...queued.message, payload: EMPTY, properties: EMPTY });
      }
      if (pauses.isDue) await pauses.pause();
    }
    if (stranded.size > 0) this.#stranded.set(session, stranded);
    return true;
  }

  #isPermitted(session: Session, { entry, message }: Queued): boolean {
    const filter = parseFilter(entry.shared);
    const member = session.subscriptions.get(entry.shared) ?? (filter && { session, group: filter.group });
    return member === undefined || this.#parts.rights.accessOf(member, message.subject) === "permitted";
  }

  /** Queues the message for another member, atomically with the end of its entry. Returns whether there is one. */
  #passOn({ sequence, entry, message }: Queued): boolean {
    const { log, router } = this.#parts;
    const successor = message.lifetime === 0 ? undefined : this.#successorOf(entry.shared, message);
    if (successor === undefined) return false;
    log.discard(router.routeAdmitted(message, [successor], SessionLog.tombstone(sequence)));
    return true;
  }

  #successorOf(shared: string, message: MqttMessage): Recipient | undefined {
    const filter = parseFilter(shared);
    return filter && this.#parts.subscriptions.successorIn(filter, message, true);
  }
}
