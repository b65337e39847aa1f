/**
 * The messages to one connection, and their acks. A new broker sends again what it does not know to be acknowledged. The
 * client sees none of that: it gets each PUBLISH and each PUBREL of a queued message once per connection.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import {
  type AckPacket,
  type Delivery,
  encodeAck,
  isFailure,
  NOTHING,
  OutgoingPublish,
  packetIdOf,
  PacketType,
  Reason,
} from "../../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { type Established, TOPIC_ALIAS_MAXIMUM } from "./established.ts";
import type { KeptDelivery } from "./kept_deliveries.ts";
import type { Name } from "./names.ts";
import { admitDelivery, type Refusal } from "./rights.ts";

const TOO_SLOW: Refusal = {
  reason: Reason.quotaExceeded,
  text: "it reads too slowly, so it misses QoS 0 messages: subscribe with QoS 1, or raise max_pending",
};

interface InFlight {
  readonly sequence: Sequence;
  /** The packet that the client must send next. With `pubrel` the broker's commit is awaited instead. */
  awaits: AckPacket["type"];
  /** The number of completions before its PUBREC was passed on. */
  completions?: number;
  /** Kept only if it may be sent again, with the time at which it last was. */
  resend?: { readonly kept: KeptDelivery; at: Millis } | undefined;
}

/** New messages with QoS 0 are dropped at four times this size, so retained ones leave space for them. */
export function pacedBytesOf({ server }: Pick<Established["client"], "server">): number {
  return server.limits.maxPending / 8;
}

export class Deliveries {
  /** Whether the session had an earlier connection. */
  isResumed = true;
  readonly #shared: Established;
  /** By packet identifier. */
  readonly #inFlight = new Map<number, InFlight>();
  #lastSequence: Sequence = 0;
  /**
   * The QoS 2 deliveries whose end may not be committed, with the ordinal of that completion. A broker commits a PUBREC
   * with all that precedes it, so each release empties this up to there, and it stays within the window.
   */
  #completed: Map<Sequence, number> | undefined;
  #completions = 0;
  /** Whether no earlier connection can have received the next deliveries. */
  #isPastEarlier = false;
  #aliases: Map<string, number> | undefined;
  #cancelTimer: Cancel | undefined;

  constructor(shared: Established) {
    this.#shared = shared;
  }

  deliver(delivery: Delivery): void {
    const { client, port, terms } = this.#shared;
    const { qos, sequence } = delivery;
    if (qos === 0) {
      // The other half is left for acks and queued messages, which must not make the client a slow consumer.
      if (delivery.isPaced !== true && client.outbox.pending > client.server.limits.maxPending / 2) {
        this.#drop(TOO_SLOW);
      } else this.#write(delivery, 0);
      return;
    }
    const id = delivery.id ?? packetIdOf(sequence);
    const known = this.#inFlight.get(id);
    if (known?.sequence === sequence) {
      if (known.awaits === PacketType.pubrel) this.#received(known);
      return;
    }
    if (sequence <= this.#lastSequence) return this.#skip(delivery);
    this.#lastSequence = sequence;
    // A new broker marks all that its predecessor may have sent, but this is the first attempt on this connection.
    this.#isPastEarlier ||= !this.isResumed || !delivery.isDuplicate;
    if (this.#isPastEarlier && delivery.isDuplicate) delivery = { ...delivery, isDuplicate: false };
    const isSent = this.#write(delivery, id);
    // A client that has gone must get the message from its next connection.
    if (client.closed) return;
    this.#cancelResend(known);
    if (isSent) {
      const kept = terms.version < 5 && port.options.ackWait > 0 ? port.kept.keep(delivery) : undefined;
      const resend = kept && { kept, at: client.server.clock.now() };
      this.#inFlight.set(id, { sequence, awaits: qos === 1 ? PacketType.puback : PacketType.pubrec, resend });
      if (resend !== undefined) this.#resendLater();
    } else if (qos === 2 && delivery.isDuplicate) {
      // The client may hold the identifier from an earlier connection, and only PUBREL frees it.
      const unsent: InFlight = { sequence, awaits: PacketType.pubrel };
      this.#inFlight.set(id, unsent);
      this.#received(unsent);
    } else this.#skip(delivery);
  }

  /** Ends a delivery that is not sent. A QoS 2 message that the client may have got must not reach another member. */
  #skip({ sequence, group, qos, isDuplicate, message }: Delivery): void {
    const { client: { permissions }, requests } = this.#shared;
    const mayMove = group !== "" && (qos === 1 || !isDuplicate);
    if (mayMove && permissions?.mayRead(byteTextOf(message.subject), byteTextOf(group)) === false) {
      requests.decline(sequence);
    } else requests.acknowledge("completed", sequence);
  }

  /** The broker has committed the PUBREC. */
  release(sequence: Sequence, id = packetIdOf(sequence)): void {
    const { client, terms } = this.#shared;
    if (this.#completed?.has(sequence) === true) return this.#complete(sequence);
    const known = this.#inFlight.get(id);
    if (known?.awaits === PacketType.pubcomp) return;
    for (const [each, ordinal] of this.#completed ?? []) {
      if (ordinal > (known?.completions ?? 0)) break;
      this.#completed?.delete(each);
    }
    this.#cancelResend(known);
    this.#inFlight.set(id, { sequence, awaits: PacketType.pubcomp });
    client.write(encodeAck(terms.version, PacketType.pubrel, id, Reason.success));
  }

  /** An ack for an earlier connection's delivery is ignored, because that delivery is about to be repeated. */
  acknowledged({ type, id, reason }: AckPacket): void {
    const known = this.#inFlight.get(id);
    if (type === PacketType.pubrec && !isFailure(reason)) this.#releaseAgain(id, known);
    if (known?.awaits !== type) return;
    const isEnd = type !== PacketType.pubrec || isFailure(reason);
    this.#cancelResend(known);
    if (!isEnd) return this.#received(known);
    this.#inFlight.delete(id);
    if (type === PacketType.pubcomp) this.#complete(known.sequence);
    else this.#shared.requests.acknowledge("completed", known.sequence);
  }

  #received(delivery: InFlight): void {
    delivery.awaits = PacketType.pubrel;
    delivery.completions = this.#completions;
    this.#shared.requests.acknowledge("received", delivery.sequence);
  }

  #complete(sequence: Sequence): void {
    const completed = this.#completed ??= new Map();
    completed.delete(sequence);
    completed.set(sequence, ++this.#completions);
    this.#shared.requests.acknowledge("completed", sequence);
  }

  /** A repeated PUBREC gets its PUBREL again. */
  #releaseAgain(id: number, known: InFlight | undefined): void {
    const { client, terms } = this.#shared;
    if (known === undefined ? this.isResumed : known.awaits !== PacketType.pubcomp) return;
    const reason = known === undefined ? Reason.unknownPacketId : Reason.success;
    client.write(encodeAck(terms.version, PacketType.pubrel, id, reason));
  }

  /** Tells the broker when the client has read most of the retained messages that it may be sent at once. */
  async drain(): Promise<void> {
    const { client, requests } = this.#shared;
    await client.outbox.drained(pacedBytesOf(client) / 2);
    if (!client.closed) requests.drained();
  }

  stop(): void {
    this.#cancelTimer?.();
    for (const each of this.#inFlight.values()) this.#cancelResend(each);
  }

  #cancelResend(known: InFlight | undefined): void {
    if (known?.resend === undefined) return;
    this.#shared.port.kept.release(known.resend.kept);
    known.resend = undefined;
  }

  /** Returns `false` if the client may not or cannot receive it. */
  #write(delivery: Delivery, id: number): boolean {
    const { client, port, terms: { version, maxPacketSize } } = this.#shared;
    const name = port.names.ofSubject(delivery.message.subject);
    if (name === undefined || !admitDelivery(client, name, delivery)) return false;
    const packet = this.#withAlias(delivery, id, name) ?? new OutgoingPublish(version, delivery, id, name.topic, 0);
    if (packet.size > maxPacketSize) {
      this.#drop({ reason: Reason.tooLarge, text: `a message exceeds its maximum packet size of ${maxPacketSize}` });
      return false;
    }
    client.writePublish(packet);
    return true;
  }

  #drop(why: Refusal): void {
    this.#shared.port.dropped++;
    this.#shared.client.report(why);
  }

  /** The first topics get the aliases, and keep them. */
  #withAlias(delivery: Delivery, id: number, { subject, topic }: Name): OutgoingPublish | undefined {
    const { version, maxPacketSize, topicAliasMaximum } = this.#shared.terms;
    if (topicAliasMaximum === 0) return undefined;
    const aliases = this.#aliases ??= new Map();
    const known = aliases.get(subject);
    const alias = known ?? aliases.size + 1;
    if (alias > Math.min(topicAliasMaximum, TOPIC_ALIAS_MAXIMUM)) return undefined;
    const packet = new OutgoingPublish(version, delivery, id, known === undefined ? topic : NOTHING, alias);
    if (packet.size > maxPacketSize) return undefined;
    aliases.set(subject, alias);
    return packet;
  }

  #resendLater(): void {
    const { client, client: { server: { clock } }, port: { options: { ackWait } } } = this.#shared;
    if (this.#cancelTimer !== undefined || ackWait === 0) return;
    let due = Infinity;
    for (const { resend } of this.#inFlight.values()) due = Math.min(due, (resend?.at ?? Infinity) + ackWait);
    if (due === Infinity) return;
    this.#cancelTimer = clock.wakeAt(due, () => {
      const isIdle = client.outbox.pending === 0;
      for (const [id, { resend }] of this.#inFlight) {
        if (resend === undefined || resend.at + ackWait > clock.now()) continue;
        resend.at = clock.now();
        if (isIdle) this.#write(resend.kept.delivery, id);
      }
      this.#cancelTimer = undefined;
      if (!client.closed) this.#resendLater();
    });
  }
}
