/** The broker's subscriptions in one account, and its way to publish there. */
import type { Cancel } from "../../../ports/clock.ts";
import type { AccountTap } from "../../../ports/mqtt.ts";
import { byteTextOf } from "../../../protocol/byte_text.ts";
import { fromNats, isReservedSubject, type MqttMessage, type NatsParts, textOf } from "../../../protocol/mqtt/mod.ts";
import type { Account, Delivery } from "../delivery/mod.ts";
import { InProcessBus } from "../in_process_bus.ts";
import type { Message } from "../message.ts";
import { NatsSubscription, type Target } from "../subjects/mod.ts";
import type { Names } from "./names.ts";
import { publishRaw, type Sender } from "./raw_messages.ts";

/** In a header block, a status follows `NATS/1.0` after a space. */
const STATUS_AT = 8;
const SPACE = 32;

export interface TapDependencies extends Sender {
  readonly names: Names;
  /** Ends with a dot. */
  readonly inbox: string;
  readonly handler: (message: MqttMessage) => void;
}

export class Tap implements AccountTap, Target {
  readonly account: Account;
  readonly delivery: Delivery;
  readonly #deps: TapDependencies;
  readonly #subscriptions = new Set<NatsSubscription>();
  #onReply: ((token: string, payload: Uint8Array) => void) | undefined;

  constructor(deps: TapDependencies) {
    this.account = deps.account;
    this.delivery = deps.delivery;
    this.#deps = deps;
  }

  listen(pattern: string): Cancel {
    const subscription = new NatsSubscription(this, byteTextOf(pattern), undefined);
    this.#subscriptions.add(subscription);
    this.account.add(subscription);
    return () => this.#subscriptions.delete(subscription) && this.account.remove(subscription);
  }

  openInbox(handler: (token: string, payload: Uint8Array) => void): string {
    this.#onReply = handler;
    this.listen(`${this.#deps.inbox}*`);
    return this.#deps.inbox;
  }

  publish(subject: string, payload: Uint8Array, parts: NatsParts): void {
    const name = this.#deps.names.ofSubject(subject);
    if (name !== undefined) publishRaw(this, name.bytes, payload, parts);
  }

  isHeard(subject: string): boolean {
    const bytes = this.#deps.names.ofSubject(subject)?.bytes;
    if (bytes === undefined) return false;
    const { locals, remotes, groups } = this.account.cache.find(bytes, 0, bytes.length);
    return remotes.length > 0 || groups.length > 0 || locals.some(({ target }) => target !== this);
  }

  close(): void {
    this.account.removeAll(this.#subscriptions);
    this.#subscriptions.clear();
  }

  deliver(subscription: NatsSubscription, message: Message): boolean {
    if (message.origin === this || !this.#isFirstMatch(subscription, message)) return false;
    const { buffer, payload, payloadStart, payloadEnd, headerSize } = message;
    const { names, inbox, handler } = this.#deps;
    const subject = names.ofSubjectBytes(buffer.subarray(message.subjectStart, message.subjectEnd))?.subject;
    const isStatus = headerSize > STATUS_AT && payload[payloadStart + STATUS_AT] === SPACE;
    if (subject === undefined || isStatus || isReservedSubject(subject)) return false;
    const body = payload.slice(payloadStart + headerSize, payloadEnd);
    if (subject.startsWith(inbox)) {
      // A NATS client sees the reply subject of a captured message too, but must not reply for the stream.
      if (message.origin instanceof InProcessBus) this.#onReply?.(subject.slice(inbox.length), body);
      return true;
    }
    const properties = fromNats({
      reply: message.hasReply ? textOf(buffer.subarray(message.replyStart, message.replyEnd)) : "",
      headers: payload.subarray(payloadStart, payloadStart + headerSize),
    });
    const storedSubject = message.isRenamed ? message.shownText : undefined;
    handler({ subject, payload: body, properties, qos: 0, retain: false, lifetime: undefined, storedSubject });
    return true;
  }

  #isFirstMatch(subscription: NatsSubscription, { buffer, subjectStart, subjectEnd }: Message): boolean {
    if (this.#subscriptions.size === 1) return true;
    const { locals } = this.account.cache.find(buffer, subjectStart, subjectEnd);
    return locals.find(({ target }) => target === this) === subscription;
  }
}
