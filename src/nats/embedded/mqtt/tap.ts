/**
 * The broker's subscriptions in one account, and its way to publish there. They form a queue group of their own, for two
 * reasons: a group gets a message once, however many of its patterns match, and a publisher can leave it out on other
 * servers too. A deposed leader and its successor would otherwise deliver each other's messages again.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { AccountTap, ReachedStream, StreamWatch } from "../../../ports/mqtt.ts";
import { bytesOf, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { base64Of } from "../../../protocol/bytes/bytes.ts";
import { fromNats, isReservedSubject, type MqttMessage, type NatsParts, textOf } from "../../../protocol/mqtt/mod.ts";
import type { Account, Delivery, Interested } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { NatsSubscription, type Target } from "../subjects/mod.ts";
import type { Names } from "./names.ts";
import { publishRaw, type Sender } from "./raw_messages.ts";
import { type Arrival, reachedStreams, watchingGuard } from "./reached_streams.ts";

export interface TapDependencies extends Sender {
  readonly clock: Pick<Clock, "now">;
  readonly names: Names;
  /** Unique among all servers. */
  readonly id: string;
  /** The same for all servers that share a broker, and for no others. */
  readonly scope: string;
  readonly handler: (message: MqttMessage, isServerReply: boolean) => boolean;
}

export class Tap implements AccountTap, Target {
  readonly account: Account;
  readonly delivery: Delivery;
  readonly inbox: string;
  readonly #deps: TapDependencies;
  readonly #subscriptions = new Set<NatsSubscription>();
  /** Begins the queue groups of all taps with this scope in this account. */
  readonly #groupPrefix: string;
  #isClosed = false;

  constructor(deps: TapDependencies) {
    this.account = deps.account;
    this.delivery = deps.delivery;
    this.#deps = deps;
    this.inbox = `_INBOX.${deps.id}.`;
    this.#groupPrefix = `$MQTT/${base64Of(bytesOf(byteTextOf(JSON.stringify([deps.scope, deps.account.name]))))}:`;
  }

  listen(pattern: string): Cancel {
    // A task of a closed broker may still finish, and nothing would remove its subscription.
    if (this.#isClosed || isReservedSubject(pattern)) return () => {};
    const subscription = new NatsSubscription(this, byteTextOf(pattern), byteTextOf(this.#groupPrefix + this.#deps.id));
    this.#subscriptions.add(subscription);
    this.account.add(subscription);
    return () => this.#subscriptions.delete(subscription) && this.account.remove(subscription);
  }

  streamsOf(subject: string): readonly ReachedStream[] {
    const bytes = this.#deps.names.ofSubject(subject)?.bytes;
    return bytes === undefined ? [] : reachedStreams(this.account, bytes);
  }

  publish(subject: string, payload: Uint8Array, parts: NatsParts, watch?: StreamWatch, arrivals?: Arrival[]): void {
    const name = this.#deps.names.ofSubject(subject);
    // A user who may restore the broker's stream could have put any subject into a will.
    if (name === undefined || isReservedSubject(subject)) return;
    this.#watching(watch, arrivals, () => publishRaw(this, name.bytes, payload, parts, this.#recipientsOf(name.bytes)));
  }

  /** The message crosses each service import once, because a weighted mapping would choose again. */
  publishToStreams(
    subject: string,
    payload: Uint8Array,
    parts: NatsParts,
    admits: StreamWatch["admits"],
  ): (watch: StreamWatch) => void {
    const arrivals: Arrival[] = [];
    this.publish(subject, payload, parts, { audience: "streams", admits }, arrivals);
    return (watch) =>
      this.#watching(watch, undefined, () => {
        for (const { account, recipients, message } of arrivals) this.delivery.fromClient(account, recipients, message);
      });
  }

  #watching(watch: StreamWatch | undefined, arrivals: Arrival[] | undefined, publish: () => void): void {
    const { guard } = this.delivery;
    if (watch !== undefined) this.delivery.guard = watchingGuard(this, watch, guard, arrivals);
    try {
      publish();
    } finally {
      this.delivery.guard = guard;
    }
  }

  isHeard(subject: string): boolean {
    const bytes = this.#deps.names.ofSubject(subject)?.bytes;
    if (bytes === undefined) return false;
    const { locals, remotes, groups } = this.#recipientsOf(bytes);
    return locals.length + remotes.length + groups.length > 0;
  }

  close(): void {
    this.#isClosed = true;
    this.account.removeAll(this.#subscriptions);
    this.#subscriptions.clear();
  }

  deliver(_subscription: NatsSubscription, message: Message): boolean {
    const { buffer, payload, payloadStart, payloadEnd, headerSize } = message;
    const { names, handler } = this.#deps;
    const subject = names.ofSubjectBytes(buffer.subarray(message.subjectStart, message.subjectEnd))?.subject;
    if (subject === undefined || message.hasStatus || isReservedSubject(subject) || subject.startsWith(this.inbox)) {
      return false;
    }
    // The broker passes a reply on to its requester, but no MQTT client can request stored messages.
    const isReply = message.isServerReply;
    if (isReply && message.provenance?.sender !== undefined) {
      this.delivery.withheld.count(message, this.account.name, "", this.#deps.clock.now());
      return false;
    }
    if (isReply && (message.isRenamed || message.provenance?.sources.length !== 0)) return false;
    const body = payload.slice(payloadStart + headerSize, payloadEnd);
    const properties = fromNats({
      reply: message.hasReply ? textOf(buffer.subarray(message.replyStart, message.replyEnd)) : "",
      headers: payload.subarray(payloadStart, payloadStart + headerSize),
    });
    const storedSubject = message.isRenamed ? message.shownText : undefined;
    const content = { payload: body, properties, qos: 0, retain: false, lifetime: undefined } as const;
    return handler({ subject, ...content, storedSubject }, isReply);
  }

  /** The tap of another broker, for example on a leaf node, does get the messages. */
  #recipientsOf(subject: Uint8Array): Interested {
    const all = this.account.cache.find(subject, 0, subject.length);
    if (all.groups.length === 0) return all;
    const groups = all.groups.filter(({ name }) => !name.startsWith(this.#groupPrefix));
    return { ...all, groups };
  }
}
