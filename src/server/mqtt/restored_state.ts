/**
 * Merges the MQTT state of a backup into an account that clients have connected to since it was lost.
 *
 * - What the account has now stays: its retained messages, its queues, and the subscriptions of its sessions.
 * - A client that has a session was told that it has no earlier one, so it gets only the queued messages of the backup.
 * - Wills and the deliveries in flight are not restored, so a client may get a message again.
 * - Each queued message is committed with the progress of the merge, so an interrupted merge adds none twice.
 */
import { Pauses } from "../../ports/time_slices.ts";
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import { RESTORED_BROKER_STREAM } from "../../protocol/mqtt_names.ts";
import type { Sequence } from "../../protocol/units.ts";
import { hasIndex } from "../../streaming/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import { commit } from "../publish/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { Queue } from "./queue.ts";
import { type BodyRecord, encodeRecord, type Entry, Kind, STREAM_NAME, type SubscriptionRecord } from "./records.ts";
import { newSession, recordAt, type Session } from "./session.ts";
import { type Record, SessionLog, type StoredSession } from "./session_log.ts";
import type { Sessions } from "./sessions.ts";
import type { Recipient } from "./subscriptions.ts";

/** Follows the sequence in the progress record of a finished merge. A newer backup continues after that sequence. */
const COMPLETE = "complete";

export function isMergeDue({ machine, log }: AccountParts): boolean {
  const channel = machine.state.streams.get(RESTORED_BROKER_STREAM);
  return channel !== undefined && hasIndex(channel) && channel.stream.index.isComplete && log.isWritable;
}

/** Deletes the restored stream when it is merged. Rejects with StoreFailed or NotCommitted. */
export async function mergeRestored(parts: AccountParts, sessions: Sessions): Promise<void> {
  const channel = parts.machine.state.streams.get(RESTORED_BROKER_STREAM);
  if (channel === undefined || !hasIndex(channel) || !isMergeDue(parts)) return;
  const { name, incarnation, last, stream } = channel;
  // Nothing is appended to this log or removed from it.
  const backup = new SessionLog(parts, channel, parts.failed);
  const exists = () => parts.machine.state.channels.get(name) === channel;
  await new Merge(parts, sessions, backup, { progress: `${Kind.adoption}.${stream.created}`, exists }).run(last);
  if (!exists()) return;
  await commit(parts, [{ kind: "delete channel", channel: name, incarnation, last, byOperator: true }]);
  parts.notice(`MQTT: account ${JSON.stringify(parts.account)} has taken the sessions and messages of a backup`);
}

interface BackupIdentity {
  /** The subject of the progress record, whose text is the last merged sequence of the backup. */
  readonly progress: string;
  /** A restore that begins again deletes the stream, whose records then read as missing. */
  exists(): boolean;
}

class Merge {
  readonly #parts: AccountParts;
  readonly #sessions: Sessions;
  readonly #backup: SessionLog;
  readonly #progress: string;
  readonly #exists: () => boolean;
  readonly #pauses: Pauses;
  /** The present sessions, by the subject of their entries in the backup. */
  readonly #owners = new Map<string, Session>();

  constructor(parts: AccountParts, sessions: Sessions, backup: SessionLog, { progress, exists }: BackupIdentity) {
    this.#parts = parts;
    this.#sessions = sessions;
    this.#backup = backup;
    this.#progress = progress;
    this.#exists = exists;
    this.#pauses = new Pauses(parts.clock);
  }

  async run(last: Sequence): Promise<void> {
    const { log, router, machine } = this.#parts;
    const live = machine.state.streams.get(STREAM_NAME);
    let mark = log.index.subject(this.#progress)?.last ?? 0;
    const stored = mark === 0 || live === undefined ? undefined : await readStored(this.#parts, live, mark);
    const [sequence, state] = new TextDecoder().decode(stored?.data).split(" ");
    const done = Number(sequence);
    if (state === COMPLETE && done >= last) return;
    await this.#mergeRetained();
    await this.#mergeSessions();
    const advance = (next: Sequence) => {
      if (mark > 0) log.discard(mark);
      mark = next;
    };
    for (const body of this.#backup.sequencesOf(Kind.body).filter((each) => each > done)) {
      const { fields, message } = await this.#backup.read<BodyRecord>(body) ?? {};
      if (fields === undefined || message === undefined || message.lifetime === 0) continue;
      const recipients = await this.#recipientsOf(body, fields.count);
      if (!this.#exists()) return;
      advance(router.routeAdmitted(message, recipients, this.#progressAt(String(body))));
      await this.#yield();
    }
    if (this.#exists()) advance(log.append(...this.#progressAt(`${last} ${COMPLETE}`)));
    await log.settled();
  }

  #progressAt(text: string): Record {
    return [this.#progress, new TextEncoder().encode(text)];
  }

  async #mergeRetained(): Promise<void> {
    const { retained } = this.#parts;
    for (const { last } of [...this.#backup.index.subjects(`${Kind.retained}.>`)]) {
      const message = (await this.#backup.read(last))?.message;
      if (message !== undefined && message.lifetime !== 0 && !retained.has(message.subject)) retained.set(message);
      await this.#yield();
    }
  }

  async #mergeSessions(): Promise<void> {
    const newest = new Map<string, { readonly id: string } & StoredSession>();
    for (
      const { name, last } of [...this.#backup.index.subjects(`${Kind.session}.*`)].sort((a, b) => a.last - b.last)
    ) {
      const stored = await this.#backup.readSession(last);
      if (stored !== undefined) {
        newest.set(stored.record.clientId, { id: name.slice(Kind.session.length + 1), ...stored });
      }
      await this.#yield();
    }
    for (const { id, record, timeOffset } of newest.values()) {
      // Such a session has ended with its connection.
      if (record.expiry === 0) continue;
      const session = this.#sessions.all.get(record.clientId) ?? await this.#addSession(id, { record, timeOffset });
      if (session === undefined) return;
      if (session.record.expiry > 0) this.#owners.set(`${Kind.entry}.${id}`, session);
      await this.#yield();
    }
  }

  /** The session's record comes last, because recovery discards the subscriptions of a session that has none. */
  async #addSession(oldId: string, { record, timeOffset }: StoredSession): Promise<Session | undefined> {
    const { log, subscriptions } = this.#parts;
    const stored = new Map<string, SubscriptionRecord>();
    for (const sequence of this.#backup.sequencesOf(`${Kind.subscription}.${oldId}`)) {
      const fields = (await this.#backup.read<SubscriptionRecord>(sequence))?.fields;
      if (fields !== undefined) stored.set(fields.filter, fields);
    }
    if (!this.#exists()) return undefined;
    const bridge = record.bridge && { ...record.bridge, inStepAt: undefined };
    const session = newSession(log.next, { ...record, sent: 0, bridge }, new Queue(this.#parts, log.next), timeOffset);
    for (const fields of stored.values()) {
      const filter = parseFilter(fields.filter);
      if (filter === undefined) continue;
      const sequence = log.append(`${Kind.subscription}.${session.id}`, encodeRecord(fields));
      subscriptions.add({ ...fields, ...filter, session, sequence });
    }
    session.sequence = log.append(
      `${Kind.session}.${session.id}`,
      encodeRecord(recordAt(session, this.#parts.clock.now())),
    );
    this.#sessions.recovered(session);
    return session;
  }

  async #recipientsOf(body: Sequence, count: number): Promise<Recipient[]> {
    const recipients: Recipient[] = [];
    for (let sequence = body + 1; sequence <= Math.min(body + count, this.#backup.next - 1); sequence++) {
      const session = this.#owners.get(this.#backup.index.subjectAt(sequence)?.name ?? "");
      const entry = session && (await this.#backup.read<Entry>(sequence))?.fields;
      if (session === undefined || entry === undefined) continue;
      const group = parseFilter(entry.shared)?.group ?? "";
      recipients.push({ ...entry, identifiers: [...entry.identifiers], session, group });
    }
    return recipients;
  }

  async #yield(): Promise<void> {
    await this.#parts.log.whenReady();
    if (this.#pauses.isDue) await this.#pauses.pause();
  }
}
