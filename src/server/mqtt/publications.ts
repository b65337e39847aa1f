/** The publishes of MQTT clients, and the receipts that make QoS 2 exactly once. */
import { type MqttMessage, Reason, responseSubjectOf } from "../../protocol/mqtt/mod.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { refusalOfReceipt } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import { type Attempt, encodeRecord, Kind, type ReceiptRecord } from "./records.ts";
import type { Peer, Receipt, Session } from "./session.ts";
import type { Record } from "./session_log.ts";
import type { Holders, Verdict } from "./tally.ts";

const SUCCESS = [Reason.success];
const RECIPIENT_BYTES = 128;

type Failure = Extract<Verdict, { kind: "failed" }>;

/** A PUBLISH with QoS 1 or 2. */
export interface Publication {
  readonly peer: Peer;
  readonly session: Session;
  /** The request's number, and the packet identifier. */
  readonly number: number;
  readonly id: number;
  readonly message: MqttMessage;
  /** The node has sent the request before, or the client the packet. */
  readonly isRepeated?: boolean | undefined;
  readonly isDuplicate?: boolean | undefined;
}

export class Publications {
  readonly #parts: AccountParts;
  /** The receipts whose message is on its way to a stream. */
  readonly #offered = new WeakSet<Receipt>();
  /** Of the messages with QoS 0 that wait for a commit. */
  #waitingRecipients = 0;

  constructor(parts: AccountParts) {
    this.#parts = parts;
  }

  /** A message with QoS 0. It does not overtake those that wait for a stream. */
  cast(session: Session, published: MqttMessage): Awaitable<void> {
    const { log, router, captures, deliveries } = this.#parts;
    const message = this.#withResponse(session, published);
    if (!captures.isIdle && captures.isCaptured(message.subject)) {
      return captures.cast(message, () => this.#castToSessions(session, message));
    }
    this.#castToSessions(session, message);
    log.after(() => router.publishToNats(message));
    if (this.#waitingRecipients * RECIPIENT_BYTES > deliveries.limit) return log.settled();
  }

  /** A stream sends its ack to a response topic that the publisher may read. No other session gets that ack. */
  #withResponse(session: Session, message: MqttMessage): MqttMessage {
    const subject = message.properties.length === 0 ? undefined : responseSubjectOf(message.properties);
    if (subject === undefined || session.peer === undefined) return message;
    if (this.#parts.rights.accessOf({ session, group: "", denied: undefined }, subject) === "denied") return message;
    session.peer.expectResponse(subject);
    return { ...message, awaitsServer: true };
  }

  /** Replies when the messages with QoS 0 so far have been delivered. */
  barrier(peer: Peer, number: number): void {
    const { log, captures } = this.#parts;
    const reply = () => log.after(() => peer.reply(number, SUCCESS));
    if (captures.isIdle) reply();
    else captures.afterOffers(reply);
  }

  /** The message is delivered even if it cannot be retained. */
  #castToSessions(session: Session, message: MqttMessage): void {
    const { log, router, retained, subscriptions } = this.#parts;
    const recipients = subscriptions.recipientsOf(message, session.record.clientId);
    if (message.retain) {
      const refusal = router.refusalOf(message, recipients);
      if (refusal === undefined) retained.set(message, session);
      else this.#report(session, refusal);
    }
    if (recipients.length === 0) return;
    router.queueForBridges(message, recipients, session);
    this.#waitingRecipients += recipients.length;
    log.after(() => {
      this.#waitingRecipients -= recipients.length;
      router.cast(message, recipients);
    });
  }

  publish(publication: Publication): Awaitable<void> {
    const { session, id, message, peer, number } = publication;
    const { captures, router, accepted } = this.#parts;
    if (number > peer.refusedAt) return;
    const isCaptured = captures.isCaptured(message.subject);
    peer.acceptedFrom = isCaptured || message.qos === 2 ? Infinity : Math.min(peer.acceptedFrom, number);
    if (accepted.has(peer.token, number) === true) return this.#acceptAgain(publication);
    // A bridge marks every repetition. Its peer may have lost its state, and then uses the identifier again.
    const isFirstCopy = peer.isBridge && publication.isDuplicate !== true && publication.isRepeated !== true;
    if (isFirstCopy && message.qos === 2) this.#forget(session, id);
    const receipt = message.qos === 2 ? session.receipts.get(id) : undefined;
    if (receipt !== undefined) return this.#repeat(publication, receipt);
    const excess = message.qos === 2 ? refusalOfReceipt(this.#parts, session) : undefined;
    if (excess !== undefined) return this.#refuseForSpace(publication, Reason.quotaExceeded, excess, isCaptured);
    if (!isCaptured) return this.#route(publication, true);
    // After the stream has stored the message, a refusal makes the client repeat it.
    const refusal = router.refusalOf(message, this.#parts.subscriptions.bridgesOf(message, session.record.clientId));
    if (refusal !== undefined) return this.#refuseForSpace(publication, Reason.quotaExceeded, refusal, true);
    if (message.qos === 1) return this.#offer(publication, undefined);
    const attempt = captures.attempt(`${peer.token}.${number}`, message.subject);
    this.#storeReceipt(session, id, attempt);
    this.#offer(publication, attempt);
  }

  /** The queues have the message. Its other recipients may not have got it. */
  #acceptAgain({ peer, session, number, message }: Publication): void {
    const { log, router, subscriptions } = this.#parts;
    const recipients = subscriptions.recipientsOf(message, session.record.clientId);
    log.afterQuorum(() => {
      router.cast(message, recipients);
      router.publishToNats(message);
      peer.reply(number, SUCCESS);
    });
  }

  #storeReceipt(session: Session, id: number, attempt: Attempt): void {
    const sequence = this.#parts.log.append(...receiptRecord(session, { id, attempt }));
    this.#keep(session, id, { sequence, attempt });
  }

  #keep(session: Session, id: number, receipt: Receipt): void {
    const replaced = session.receipts.get(id);
    session.receipts.set(id, receipt);
    if (replaced !== undefined) this.#parts.log.discard(replaced.sequence);
    else if (!session.hasEnded) this.#parts.held.receipts++;
  }

  /**
   * PUBREL. The client may use the identifier again after the reply. An unknown one succeeds, as on Mosquitto: it is a
   * repetition, and clients report 0x92 as a failed publish.
   */
  release(peer: Peer, session: Session, number: number, id: number): void {
    const { log } = this.#parts;
    this.#forget(session, id);
    log.afterQuorum(() => peer.reply(number, SUCCESS));
  }

  #forget(session: Session, id: number): void {
    const receipt = session.receipts.get(id);
    if (receipt !== undefined) this.#parts.log.remove(receipt.sequence);
    if (session.receipts.delete(id) && !session.hasEnded) this.#parts.held.receipts--;
  }

  /** The client, or its node, has sent a QoS 2 message again. */
  async #repeat(publication: Publication, receipt: Receipt): Promise<void> {
    const { captures, log } = this.#parts;
    const { peer, session, number, id, message } = publication;
    const { attempt } = receipt;
    if (attempt === undefined) return log.afterQuorum(() => peer.reply(number, SUCCESS));
    if (this.#offered.has(receipt)) {
      return captures.afterOffers(() => {
        const now = session.receipts.get(id);
        if (now !== undefined && now.attempt === undefined) log.afterQuorum(() => peer.reply(number, SUCCESS));
        else this.#refuse(publication, Reason.busy, "the stream has not stored the first copy of the message");
      });
    }
    const holders = await captures.holdersOf(message, attempt);
    const rewound = captures.rewound(attempt, message.subject);
    if (rewound !== attempt && log.isWritable) this.#storeReceipt(session, id, rewound);
    this.#offer(publication, attempt, holders);
  }

  /** The capturing streams decide first, so that a message that one refuses reaches no queue. */
  #offer(publication: Publication, attempt: Attempt | undefined, holders?: Holders): void {
    const receipt = attempt && publication.session.receipts.get(publication.id);
    if (receipt !== undefined) this.#offered.add(receipt);
    const { peer, number, message } = publication;
    // The client repeats everything from a final refusal on, so a stream must not store a later message before that.
    const isWithdrawn = () => number > peer.refusedAt;
    const onDecided = (verdict: Verdict) => {
      if (verdict.kind === "failed") noteRefusal(publication, this.#refusalOf(publication, verdict).reason);
    };
    const done = (verdict: Verdict) => this.#captured(publication, receipt, verdict);
    this.#parts.captures.offer({ message, attempt, holders, isWithdrawn, onDecided }, done);
  }

  #captured(publication: Publication, receipt: Receipt | undefined, verdict: Verdict): void {
    if (receipt !== undefined) this.#offered.delete(receipt);
    if (verdict.kind === "stored") return this.#route(publication, false);
    // Only the receipt keeps a repeated QoS 2 message out of the streams that have it.
    if (receipt !== undefined && !verdict.mayBeStored) this.#forget(publication.session, publication.id);
    if (publication.number > publication.peer.refusedAt) return;
    const { reason, text } = this.#refusalOf(publication, verdict);
    this.#refuse(publication, reason, text);
  }

  #route(publication: Publication, isNewToNats: boolean): void {
    const { log, router, retained, subscriptions, accepted } = this.#parts;
    const { peer, session, number, id, message } = publication;
    if (number > peer.refusedAt) return;
    const recipients = subscriptions.recipientsOf(message, session.record.clientId);
    const refusal = router.refusalOf(message, recipients);
    // Once a stream has the message, the client must repeat it instead of giving up its identifier.
    if (refusal !== undefined) {
      return this.#refuseForSpace(publication, isNewToNats ? Reason.quotaExceeded : Reason.busy, refusal, !isNewToNats);
    }
    const next = log.next;
    if (message.retain) retained.set(message);
    const sequence = router.route(message, recipients, message.qos === 2 ? receiptRecord(session, { id }) : undefined);
    if (message.qos === 2) {
      this.#keep(session, id, { sequence });
      if (session.hasEnded) log.discard(sequence);
    } else if (isNewToNats && peer.takesRefusals && log.next > next) {
      accepted.add(peer.token, peer.acceptedFrom, number);
    }
    // A deletion on a full disk is not atomic with the record of a later publish.
    if (message.retain && log.next === next) peer.acceptedFrom = Infinity;
    log.afterQuorum(() => {
      if (isNewToNats) router.publishToNats(message);
      peer.reply(number, SUCCESS);
    }, session);
  }

  /**
   * An ack must not refuse a message of which an earlier copy may be stored. The connection is closed instead, and the
   * client repeats the message until there is space.
   */
  #reasonForSpace(publication: Publication, reason: number, isCaptured: boolean): number {
    const { peer, number, message, isRepeated, isDuplicate } = publication;
    // A QoS 2 message has a receipt, but a crash can keep its retained copy without that.
    const mayBeStored = message.qos === 2 ? isDuplicate === true && message.retain : isDuplicate === true ||
      (isRepeated === true && (isCaptured || this.#parts.accepted.has(peer.token, number) !== false));
    return mayBeStored ? Reason.busy : reason;
  }

  #refuseForSpace(publication: Publication, reason: number, text: string, isCaptured: boolean): void {
    this.#refuse(publication, this.#reasonForSpace(publication, reason, isCaptured), text);
  }

  /**
   * A stored first copy can be the cause, e.g. with an expected sequence. The stream would then refuse every repetition, so
   * the connection stays open, and the reason code says that the outcome is unknown. QoS 2 has found its first copy by id.
   */
  #refusalOf(publication: Publication, { text, mayBeStored, isForSpace }: Failure): { reason: number; text: string } {
    const { peer, message, isRepeated, isDuplicate } = publication;
    if (mayBeStored) return { reason: Reason.busy, text };
    if (isForSpace) return { reason: this.#reasonForSpace(publication, Reason.implementationSpecific, true), text };
    return peer.takesRefusals && message.qos === 1 && (isRepeated === true || isDuplicate === true)
      ? { reason: Reason.unspecified, text: `${text}; it may have stored an earlier copy` }
      : { reason: Reason.implementationSpecific, text };
  }

  #refuse(publication: Publication, reason: number, text: string): void {
    const { peer, session, number } = publication;
    peer.acceptedFrom = Infinity;
    this.#report(session, text);
    const isFinal = noteRefusal(publication, reason);
    this.#parts.log.after(() =>
      peer.send({ kind: "reply", connection: peer.id, number, reasons: [reason], text, isFinal })
    );
  }

  #report({ record }: Session, text: string): void {
    const { counters, problems, account } = this.#parts;
    counters.refused++;
    problems.refusal(
      text,
      () =>
        `MQTT: a message of client ${JSON.stringify(record.clientId)} in account ${JSON.stringify(account)} ` +
        `is not stored: ${text}`,
    );
  }
}

/** Returns whether the refusal is final. The connection's later publishes are then dropped. */
function noteRefusal({ peer, number }: Publication, reason: number): boolean {
  const isFinal = reason === Reason.busy || !peer.takesRefusals;
  if (isFinal) peer.refusedAt = Math.min(peer.refusedAt, number);
  return isFinal;
}

function receiptRecord({ id }: Session, fields: ReceiptRecord): Record {
  return [`${Kind.receipt}.${id}`, encodeRecord(fields)];
}
