/** Receives an account's requests to publish with QoS 1: those of NATS clients, and the deliveries of push consumers. */
import type { Clock } from "../../../ports/clock.ts";
import type { NatsPublishHandler, NatsPublishResult } from "../../../ports/mqtt.ts";
import { bytesOf, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { MQTT_FEED, MQTT_PUBLISH_PREFIX } from "../../../protocol/mqtt_names.ts";
import { isReservedSubject, type MqttMessage, NOTHING, requestedMessage } from "../../../protocol/mqtt/mod.ts";
import type { Account, Delivery } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { ACKS, NatsSubscription, type Target } from "../subjects/mod.ts";
import type { Names } from "./names.ts";
import { publishRaw, type Sender } from "./raw_messages.ts";
import { REPLY } from "../../../protocol/provenance.ts";

/** A consumer delivers a refused message again after a second. */
const RETRY = '-NAK {"delay":1000000000}';
const CONSUMER_REPLY = /^\$JS\.(ACK|FC)\./;

const encoder = new TextEncoder();

export interface ServiceDependencies extends Sender {
  readonly clock: Clock;
  readonly names: Names;
  readonly handler: NatsPublishHandler;
  /** Logs why a consumer's message is dropped. */
  readonly report: (text: string) => void;
}

export class PublishService implements Target {
  readonly account: Account;
  readonly delivery: Delivery;
  readonly #deps: ServiceDependencies;
  readonly #subscriptions: Set<NatsSubscription>;

  constructor(deps: ServiceDependencies) {
    this.account = deps.account;
    this.delivery = deps.delivery;
    this.#deps = deps;
    const subjects = [`${MQTT_PUBLISH_PREFIX}>`, MQTT_FEED];
    this.#subscriptions = new Set(subjects.map((each) => new NatsSubscription(this, byteTextOf(each), undefined)));
    for (const subscription of this.#subscriptions) this.account.add(subscription);
  }

  close(): void {
    this.account.removeAll(this.#subscriptions);
  }

  /** A message without a reply subject is ignored. It may be a service's reply, whose subject a stranger has chosen. */
  deliver(_subscription: NatsSubscription, message: Message): boolean {
    const { clock } = this.#deps;
    if (!message.awaitsServer) return false;
    const [to, isFeed] = [bytesOf(message.replyText), message.subjectText === MQTT_FEED];
    // Only its replies to a consumer are commands.
    const provenance = isFeed && CONSUMER_REPLY.test(message.replyText) ? undefined : REPLY;
    const reply = (text: string) =>
      publishRaw(this, to, encoder.encode(text), { reply: "", headers: NOTHING, provenance });
    // A consumer's flow control needs an empty reply.
    if (message.hasStatus) return (clock.soon(() => reply("")), true);
    const isAck = isFeed && message.replyText.startsWith(ACKS);
    const requested = this.#messageOf(message, isFeed);
    const done = (result: NatsPublishResult) =>
      reply(isAck ? ("error" in result ? RETRY : "+ACK") : JSON.stringify(result));
    if (typeof requested !== "string") {
      this.#deps.handler({ message: requested, ackSubject: isAck ? message.replyText : undefined }, done);
    } else {
      if (isAck) this.#deps.report(`a consumer of ${MQTT_FEED} skips a message: ${requested}`);
      clock.soon(() => isAck ? reply("+TERM") : done({ error: { code: 400, description: requested } }));
    }
    return true;
  }

  /** Returns the message, or why the request is invalid. */
  #messageOf(message: Message, isFeed: boolean): MqttMessage | string {
    const { payload, payloadStart, payloadEnd, headerSize } = message;
    if (isFeed && !message.isRenamed) return `only a consumer delivers there: use ${MQTT_PUBLISH_PREFIX}<subject>`;
    const bytes = isFeed
      ? bytesOf(message.shownText)
      : bytesOf(message.subjectText).subarray(MQTT_PUBLISH_PREFIX.length);
    const subject = this.#deps.names.ofSubjectBytes(bytes)?.subject;
    if (subject === undefined || isReservedSubject(subject)) {
      return `the subject ${JSON.stringify(new TextDecoder().decode(bytes))} is reserved, or no topic maps to it`;
    }
    const headers = payload.subarray(payloadStart, payloadStart + headerSize);
    return requestedMessage(subject, headers, payload.slice(payloadStart + headerSize, payloadEnd));
  }
}
