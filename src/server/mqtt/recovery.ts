/** Rebuilds an account's state from its stream, and removes what a crash has left behind. Payloads stay on disk. */
import { Pauses } from "../../ports/time_slices.ts";
import { BRIDGE_WINDOW_MAX } from "../../protocol/bridge_settings.ts";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import { substituteSubjectOf } from "./packet_ids.ts";
import { Queue } from "./queue.ts";
import {
  type BodyRecord,
  type Decoded,
  Kind,
  type ReceiptRecord,
  type SubscriptionRecord,
  type SubstituteRecord,
  type Tombstone,
} from "./records.ts";
import { newSession, type Session, type Will } from "./session.ts";
import type { StoredWill } from "./wills.ts";
import { recoveryCheck } from "./recovery_memory.ts";
import { PLAIN_ENTRIES } from "./router.ts";

/** The index is scanned in steps of this many records. */
const STEP = 8_192;

/** What the stream counts for an entry without options, besides its subject. Only a larger one can be shared. */
const PLAIN_SIZE = 30 + Math.max(...PLAIN_ENTRIES.map(({ length }) => length));

export interface Recovered {
  readonly sessions: readonly Session[];
  /** The wills that were being offered to a stream. */
  readonly dueWills: readonly Will[];
}

/** Rejects with StoreFailed or StreamUnusable. */
export async function recover(parts: AccountParts): Promise<Recovered> {
  const recovery = new Recovery(parts);
  await recovery.removeTornAndVoid();
  await recovery.readSessions();
  const dueWills = await recovery.readWills();
  await recovery.scan();
  return { sessions: [...recovery.sessions.values()], dueWills };
}

class Recovery {
  /** By id, as it appears in subjects. */
  readonly sessions = new Map<string, Session>();
  readonly #parts: AccountParts;
  readonly #pauses: Pauses;
  readonly #checkMemory: (sessions: number) => void;

  constructor(parts: AccountParts) {
    this.#parts = parts;
    this.#pauses = new Pauses(parts.clock);
    this.#checkMemory = recoveryCheck(parts);
  }

  /** A later append would make a torn transaction look whole, so this is committed first. */
  async removeTornAndVoid(): Promise<void> {
    const { log } = this.#parts;
    const body = log.index.subject(Kind.body)?.last ?? 0;
    const count = body === 0 ? 0 : (await log.read<BodyRecord>(body))?.fields.count ?? 0;
    if (body + count >= log.next) { for (let each = body; each < log.next; each++) log.remove(each); }
    for await (const [sequence, { fields }] of this.#read<Tombstone>(Kind.tombstone)) {
      log.remove(sequence);
      log.remove(fields.voids);
      if (log.index.subjectAt(fields.voids + 1)?.name.startsWith(Kind.completion)) log.remove(fields.voids + 1);
      // An earlier record of a voided will must not take its place.
      if (log.index.subjectAt(fields.voids)?.name === Kind.will) await this.#voidEarlierWills(fields.voids);
    }
    await log.settled();
  }

  async #voidEarlierWills(sequence: Sequence): Promise<void> {
    const fields = (await this.#parts.log.read<StoredWill>(sequence))?.fields;
    if (fields?.replaces !== undefined) this.#parts.log.remove(fields.replaces);
  }

  async readSessions(): Promise<void> {
    const { log } = this.#parts;
    const byClient = new Map<string, Session>();
    const subjects = [...log.index.subjects(`${Kind.session}.*`)].map(({ name, last }) => ({ name, last }));
    for (const { name, last } of subjects.sort((a, b) => a.last - b.last)) {
      const { record, timeOffset } = await log.readSession(last) ?? {};
      if (record === undefined) continue;
      const id = Number(ownerOf(name));
      const session = { ...newSession(id, record, new Queue(this.#parts, id), timeOffset), sequence: last };
      session.queue.sent = record.bridge
        ? lastSentByBridge(log, session.queue)
        : record.closedAt === 0
        ? log.next - 1
        : record.sent;
      // A clean start is committed before the earlier session is removed.
      byClient.set(record.clientId, session);
      this.#checkMemory(byClient.size);
      if (this.#pauses.isDue) await this.#pauses.pause();
    }
    for (const session of byClient.values()) {
      this.sessions.set(String(session.id), session);
      await this.#readOwnRecords(session);
      this.#checkMemory(byClient.size);
    }
  }

  async #readOwnRecords(session: Session): Promise<void> {
    const { log, subscriptions } = this.#parts;
    for await (const [sequence, { fields }] of this.#read<SubscriptionRecord>(`${Kind.subscription}.${session.id}`)) {
      const filter = parseFilter(fields.filter);
      const replaced = filter && subscriptions.add({ ...fields, ...filter, session, sequence });
      if (replaced !== undefined) log.discard(replaced.sequence);
    }
    for await (const [sequence, { fields }] of this.#read<ReceiptRecord>(`${Kind.receipt}.${session.id}`)) {
      const replaced = session.receipts.get(fields.id);
      if (replaced !== undefined) log.discard(replaced.sequence);
      session.receipts.set(fields.id, { sequence, attempt: fields.attempt });
    }
    this.#parts.held.receipts += session.receipts.size;
    const { queue } = session;
    for await (const [record, { fields: { entry, id } }] of this.#read<SubstituteRecord>(substituteSubjectOf(queue))) {
      const isOpen = log.index.has(entry) || log.index.subjectAt(entry + 1)?.name === queue.completionSubject;
      if (isOpen) (queue.substitutes ??= new Map()).set(entry, { id, record });
      else log.discard(record);
    }
  }

  async readWills(): Promise<Will[]> {
    const { log } = this.#parts;
    const wills = new Map<string, Will>();
    for await (const [sequence, { fields, message }] of this.#read<StoredWill>(Kind.will)) {
      if (fields.replaces !== undefined) log.discard(fields.replaces);
      if (message === undefined) continue;
      wills.set(fields.token, { ...fields, sequence, message: { ...message, lifetime: fields.lifetime } });
    }
    for (const session of this.sessions.values()) {
      const will = wills.get(session.record.token);
      if (will !== undefined && will.attempt === undefined && wills.delete(will.token)) session.will = will;
    }
    for (const { sequence, attempt } of wills.values()) if (attempt === undefined) log.discard(sequence);
    return [...wills.values()].filter(({ attempt }) => attempt !== undefined);
  }

  /** Counts the queues and the retained messages, and discards the records that have no owner or were replaced. */
  async scan(): Promise<void> {
    const { log, retained } = this.#parts;
    let bodySize = 0;
    for (let from = 0, left = 0; left <= 0;) {
      left = STEP;
      log.index.visit(from, (sequence, subject, size) => {
        const { name } = subject;
        const kind = name[0];
        const session = this.sessions.get(ownerOf(name));
        if (name === Kind.body) bodySize = log.sizeOfBody(sequence);
        else if (kind === Kind.retained) {
          if (sequence === subject.last) retained.recovered(name);
          else log.discard(sequence);
        } else if (session === undefined) {
          const isQueued = kind === Kind.entry || kind === Kind.completion;
          if (!isQueued && OWNED.test(name)) log.discard(sequence);
          else if (sequence === subject.first && OWNED.test(name)) log.discardAll(name);
        } else if (kind === Kind.entry) session.queue.recovered(sequence, bodySize, size > name.length + PLAIN_SIZE);
        else if (kind === Kind.session && sequence !== session.sequence) log.discard(sequence);
        from = sequence + 1;
        return --left > 0;
      });
      if (this.#pauses.isDue) await this.#pauses.pause();
    }
  }

  /** Yields a subject's records in order. One that is lost on every node is removed. */
  async *#read<Fields>(subject: string): AsyncIterable<readonly [Sequence, Decoded<Fields>]> {
    const { log } = this.#parts;
    for (const sequence of log.sequencesOf(subject)) {
      if (log.isRemoving(sequence)) continue;
      const record = await log.read<Fields>(sequence);
      if (record === undefined) log.discard(sequence);
      else yield [sequence, record];
      if (this.#pauses.isDue) await this.#pauses.pause();
    }
  }
}

/** A bridge records no connections. It sends in order, and only a committed removal moves its window on. */
function lastSentByBridge({ index }: AccountParts["log"], queue: Queue): Sequence {
  const lastOf = (subject: string) => {
    let last = index.subject(subject)?.first ?? 0;
    for (let left = 2 * BRIDGE_WINDOW_MAX; left > 0 && last > 0 && index.nextTo(last) > 0; left--) {
      last = index.nextTo(last);
    }
    return last;
  };
  return lastOf(queue.completionSubject) || lastOf(queue.entrySubject);
}

/** The subjects of the records that belong to a session. */
const OWNED = new RegExp(
  `^[${Kind.session}${Kind.subscription}${Kind.receipt}${Kind.entry}${Kind.completion}${Kind.substitute}]\\.\\d+$`,
);

function ownerOf(subject: string): string {
  return subject.slice(2);
}
