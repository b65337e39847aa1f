/** The life of an account's sessions: connect, takeover, close, the timers for wills and expiry, and the end. */
import { NODE_TIMEOUT } from "../../ports/mqtt.ts";
import { type Claim, type ConnectRequest, NEVER_EXPIRES, Reason } from "../../protocol/mqtt/mod.ts";
import { type Millis, millisFromNanos } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import { EndedQueues } from "./ended_queues.ts";
import { Queue } from "./queue.ts";
import { type BridgeRecord, encodeRecord, Kind, type SessionRecord } from "./records.ts";
import { RetainedFeed } from "./retained_feed.ts";
import { newSession, type Peer, recordAt, type Session } from "./session.ts";
import { type Admitted, SessionAdmission } from "./session_admission.ts";
import { publishWill, storeWill } from "./wills.ts";

/** How long a takeover waits for the node of the earlier connection to say how that has ended. */
const TAKEOVER_TIMEOUT: Millis = 1_000;
const RETRY_DELAY: Millis = 1_000;
/** A timer follows a change of the wall clock within this time. */
const TIMER_MAX: Millis = 3_600_000;

export class Sessions {
  /** By client id. */
  readonly all = new Map<string, Session>();
  readonly ended: EndedQueues;
  readonly #parts: AccountParts;
  readonly #admission: SessionAdmission;
  /** The previous broker's {@link unwritten} records, by token. */
  readonly #inherited: Map<string, SessionRecord>;

  constructor(parts: AccountParts, inherited: readonly SessionRecord[]) {
    this.#inherited = new Map(inherited.map((record) => [record.token, record]));
    this.#parts = parts;
    this.ended = new EndedQueues(parts);
    this.#admission = new SessionAdmission(parts);
  }

  /** The deferred records of open connections. Those outlive a broker that fails, so its successor needs them. */
  get unwritten(): SessionRecord[] {
    const { committed } = this.#parts.log;
    return [...this.all.values()]
      .filter(({ peer, sequence, record }) => peer !== undefined && sequence > committed && record.expiry === 0)
      .map(({ record }) => record).concat([...this.#inherited.values()]);
  }

  /** Adds a session from the stream. If it had a connection, its node has some time to attach that. */
  recovered(session: Session): void {
    this.all.set(session.record.clientId, session);
    this.#admission.count(session);
    if (session.record.closedAt === 0) this.#awaitAttach(session);
    else this.#setTimer(session, 0, () => this.#doWhatIsDue(session));
  }

  connect(peer: Peer, request: ConnectRequest & { readonly number: number }): void {
    if (peer.isGone) return;
    this.#inherited.delete(peer.token);
    const present = this.all.get(request.clientId);
    if (present?.record.bridge !== undefined) {
      return peer.reply(request.number, [Reason.invalidClientId], "the client id is that of a bridge: use another");
    }
    if (present?.record.closedAt === 0 && present.record.token === peer.token) {
      return this.#accept(peer, present, request.number);
    }
    // The first request may have been accepted and its will published since, of which no record remains.
    if (request.isRepeated === true && request.message !== undefined) {
      return peer.reply(request.number, [Reason.busy], "the broker has changed during CONNECT: connect again");
    }
    if (present?.record.closedAt === 0) {
      return this.#takeOver(present, () => this.#parts.schedule(() => this.connect(peer, request)));
    }
    const now = present === undefined ? 0 : this.#nowOf(present);
    const ends = present === undefined || request.cleanStart || endOf(present) <= now;
    const admitted = this.#admission.decide(request, ends ? undefined : present, present);
    if ("reason" in admitted) return peer.reply(request.number, [admitted.reason], admitted.text);
    if (present === undefined) return this.#open(peer, request, undefined, admitted);
    if (ends || willTimeOf(present) <= now) this.#publishWill(present);
    if (ends) this.#end(present);
    this.#open(peer, request, ends ? undefined : present, admitted);
  }

  attach(peer: Peer, { clientId }: Claim): void {
    const session = this.all.get(clientId);
    if (peer.isGone) return;
    const inherited = this.#inherited.get(peer.token);
    this.#inherited.delete(peer.token);
    if (session?.record.token === peer.token && session.record.closedAt === 0) this.#accept(peer, session, undefined);
    else if (inherited !== undefined) this.#reopen(peer, inherited);
    else this.#evict(peer, session?.record.closedAt === 0 ? Reason.takenOver : Reason.administrativeAction);
  }

  /** The session has nothing but this record. If it cannot simply be added, the client connects again. */
  #reopen(peer: Peer, record: SessionRecord): void {
    const { log } = this.#parts;
    if (this.all.has(record.clientId) || !log.mayDefer) return this.#evict(peer, Reason.busy);
    const session = newSession(log.next, record, new Queue(this.#parts, log.next));
    this.all.set(record.clientId, session);
    this.#admission.count(session);
    this.#save(session);
    this.#accept(peer, session, undefined);
  }

  /** The session's connection has ended. */
  close(session: Session, keepsWill: boolean, expiry = session.record.expiry): void {
    const { record, waiting = [] } = session;
    // Its records promise nothing: a recovery that finds them ends the session again.
    const isSpent = !keepsWill && record.expiry === 0 && session.will === undefined && !session.queue.mayHaveShared &&
      session.subscriptions.values().every(({ group }) => group === "");
    // Without a peer, no node has kept the will in line with the permissions.
    if (session.peer === undefined) this.checkWill(session);
    this.#unbind(session);
    Object.assign(record, { expiry, closedAt: this.#now, sent: session.queue.sent });
    session.timeOffset = record.closedAt - this.#parts.clock.now();
    if (!keepsWill) {
      this.revokeWill(session);
      record.token = "";
    }
    session.isUnsaved = true;
    session.waiting = undefined;
    for (const retry of waiting) retry();
    return isSpent && expiry === 0 ? this.#end(session, this.#parts.log.mayDefer) : this.#doWhatIsDue(session);
  }

  /** Creates or updates the session of a bridge. Its record never has a connection, and never expires. */
  saveBridge(clientId: string, bridge: BridgeRecord): Session {
    const { log, clock } = this.#parts;
    const present = this.all.get(clientId);
    if (present !== undefined && present.record.bridge === undefined) void this.remove(present);
    const record = {
      clientId,
      node: "",
      token: "",
      expiry: NEVER_EXPIRES,
      closedAt: this.#now,
      isPresent: true,
      sent: 0,
    };
    const session = this.all.get(clientId) ??
      newSession(log.next, record, new Queue(this.#parts, log.next), record.closedAt - clock.now());
    session.record.bridge = bridge;
    this.all.set(clientId, session);
    this.#admission.count(session);
    this.#save(session);
    return session;
  }

  /** A bridge has gained or lost its connection. */
  bindBridge(session: Session, peer: Peer | undefined): void {
    if (peer === undefined) this.#unbind(session);
    else this.#accept(peer, session, undefined);
  }

  refusalToRemove(session: Session): string | undefined {
    if (session.limit !== undefined) {
      return "it is the queue of a bridge: first remove that from the configuration, and reload";
    }
    if (this.#parts.log.isWritable || !hasSharedMessages(session)) return undefined;
    return "the store has no space to move the session's messages to the other members of its shared subscriptions";
  }

  /** Ends a session at an operator's request. A full disk cancels its will. */
  remove(session: Session): void {
    if (session.peer !== undefined) this.#evict(session.peer, Reason.administrativeAction);
    this.#unbind(session);
    if (this.#parts.log.isWritable) this.#publishWill(session);
    else this.revokeWill(session);
    for (const retry of session.waiting?.splice(0) ?? []) retry();
    this.#end(session);
  }

  revokeWill(session: Session): void {
    if (session.will !== undefined) this.#parts.log.remove(session.will.sequence);
    session.will = undefined;
    this.#admission.count(session);
  }

  /** Cancels the will of an absent client if its user may no longer publish it. */
  checkWill(session: Session): void {
    if (!this.#parts.rights.mayPublishWill(session)) this.revokeWill(session);
  }

  /** The link to the peer's node has been replaced. */
  detach(session: Session): void {
    this.#unbind(session);
    if (session.waiting === undefined) this.#awaitAttach(session);
  }

  /** A node has attached all its connections, or is gone. Its other connections are lost. */
  closeUnattached(node: string): void {
    for (const session of this.all.values()) {
      if (session.record.node !== node) continue;
      const { token } = session.record;
      const isUnattached = () =>
        !session.hasEnded && session.record.closedAt === 0 && !session.peer && session.record.token === token;
      if (isUnattached()) this.#parts.schedule(() => isUnattached() ? this.close(session, true) : undefined);
    }
  }

  stop(): void {
    for (const { cancelTimer, queue } of this.all.values()) {
      cancelTimer?.();
      queue.stop();
    }
  }

  get #now(): Millis {
    return Math.ceil(millisFromNanos(this.#parts.clock.wall())) || 1;
  }

  /** Returns the time with which a closed session's deadlines are compared. */
  #nowOf({ timeOffset }: Session): Millis {
    return Math.round(this.#parts.clock.now() + timeOffset);
  }

  /** The earlier connection ends first, so that its will precedes the messages of the new one, or is cancelled. */
  #takeOver(session: Session, retry: () => void): void {
    if (session.waiting === undefined) {
      this.#setTimer(session, TAKEOVER_TIMEOUT, () => this.close(session, true));
      if (session.peer !== undefined) this.#evict(session.peer, Reason.takenOver);
    }
    (session.waiting ??= []).push(retry);
  }

  #evict(peer: Peer, reason: number): void {
    this.#parts.log.after(() => peer.send({ kind: "evicted", connection: peer.id, reason }));
  }

  #open(
    peer: Peer,
    request: ConnectRequest & { readonly number: number },
    present: Session | undefined,
    { isAboveLimit }: Admitted,
  ): void {
    const { log } = this.#parts;
    const { clientId, token, expiry, message, willDelay: delay } = request;
    const record = { clientId, node: peer.link.node, token, expiry, closedAt: 0, isPresent: present !== undefined };
    const session = present ?? newSession(log.next, { ...record, sent: 0 }, new Queue(this.#parts, log.next));
    Object.assign(session.record, record, { isAboveLimit: isAboveLimit || undefined });
    session.record.login = request.login;
    this.all.set(clientId, session);
    if (session.will !== undefined) log.discard(session.will.sequence);
    session.will = message && storeWill(this.#parts, { clientId, token, delay }, message);
    this.#admission.count(session);
    // A crash of a standalone server ends such a session. In a cluster, its connection survives a leader change.
    const endsWithServer = this.#parts.journal.confirm === undefined && present === undefined && expiry === 0;
    this.#save(session, endsWithServer && log.mayDefer);
    this.#accept(peer, session, request.number);
  }

  /** `number` is that of a connect, whose reply precedes all deliveries. */
  #accept(peer: Peer, session: Session, number: number | undefined): void {
    const { log, subscriptions } = this.#parts;
    this.#unbind(session);
    if (session.waiting === undefined) session.cancelTimer?.();
    session.peer = peer;
    peer.session = session;
    subscriptions.countOnline(session, 1);
    const filters = session.record.isPresent ? [...session.subscriptions.keys()] : undefined;
    log.after(() => {
      if (number !== undefined) peer.reply(number, [Reason.success], undefined, filters);
      if (session.peer === peer) session.queue.start(peer);
    });
    RetainedFeed.resume(this.#parts, peer, session);
    if (session.waiting !== undefined) this.#evict(peer, Reason.takenOver);
  }

  #unbind(session: Session): void {
    if (session.peer === undefined) return;
    this.#parts.subscriptions.countOnline(session, -1);
    session.queue.stop();
    session.peer = session.peer.session = undefined;
  }

  #awaitAttach(session: Session): void {
    this.#setTimer(session, NODE_TIMEOUT, () => this.close(session, true));
  }

  /** For a session without a connection. What needs space waits while the disk is full. */
  #doWhatIsDue(session: Session): void {
    const { log, log: { isWritable } } = this.#parts;
    const now = this.#nowOf(session);
    if (isWritable && willTimeOf(session) <= now) this.#publishWill(session);
    const mayEnd = session.will === undefined && (isWritable || !hasSharedMessages(session));
    if (mayEnd && endOf(session) <= now) {
      if (session.record.expiry > 0) this.#parts.traffic.expired++;
      return this.#end(session);
    }
    // The queue of an expired session may be what keeps its will from being stored.
    if (endOf(session) <= now && !hasSharedMessages(session)) log.after(() => session.queue.clear());
    if (isWritable && session.isUnsaved) this.#save(session);
    const next = session.isUnsaved ? now : Math.min(willTimeOf(session), endOf(session));
    session.cancelTimer?.();
    if (next === Infinity) return;
    this.#setTimer(
      session,
      next <= now ? RETRY_DELAY : Math.min(next - now, TIMER_MAX),
      () => this.#doWhatIsDue(session),
    );
  }

  #publishWill(session: Session): void {
    if ((session.will?.delay ?? 0) > 0) this.checkWill(session);
    if (session.will !== undefined) publishWill(this.#parts, session.will);
    session.will = undefined;
    this.#admission.count(session);
  }

  #save(session: Session, isDeferred = false): void {
    const { log } = this.#parts;
    if (session.sequence > 0) log.discard(session.sequence);
    const record = [`${Kind.session}.${session.id}`, encodeRecord(recordAt(session, this.#parts.clock.now()))] as const;
    session.sequence = isDeferred ? log.appendDeferred(...record) : log.append(...record);
    session.isUnsaved = false;
  }

  #end(session: Session, isDeferred = false): void {
    const { log, subscriptions } = this.#parts;
    const records = [session, ...session.subscriptions.values(), ...session.receipts.values()];
    session.cancelTimer?.();
    session.hasEnded = true;
    this.#parts.held.receipts -= session.receipts.size;
    this.#admission.count(session);
    this.all.delete(session.record.clientId);
    for (const subscription of [...session.subscriptions.values()]) subscriptions.remove(subscription);
    const mayMove = hasSharedMessages(session) && subscriptions.sharedCount > 0;
    if (mayMove) this.ended.add(session);
    for (const { sequence } of records) {
      if (isDeferred) log.discardDeferred(sequence);
      else log.remove(sequence);
    }
    if (!mayMove) log.after(() => session.queue.clear());
  }

  /** Replaces the session's timer. A timer that is replaced after it has fired does nothing either. */
  #setTimer(session: Session, delay: Millis, task: () => void): void {
    const { clock, schedule } = this.#parts;
    let isCancelled = false;
    session.cancelTimer?.();
    const cancel = clock.wakeAt(clock.now() + delay, () => schedule(() => isCancelled ? undefined : task()));
    session.cancelTimer = () => {
      isCancelled = true;
      session.cancelTimer = undefined;
      cancel();
    };
  }
}

function endOf({ record: { closedAt, expiry } }: Session): Millis {
  return expiry === NEVER_EXPIRES ? Infinity : closedAt + expiry * 1_000;
}

function willTimeOf(session: Session): Millis {
  const { will, record } = session;
  return will === undefined ? Infinity : Math.min(record.closedAt + will.delay * 1_000, endOf(session));
}

function hasSharedMessages({ queue }: Session): boolean {
  return queue.count > 0 && queue.mayHaveShared;
}
