/** The publishes of one connection: topic aliases, permissions, the receive maximum, and the acks. */
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { encodeAck, isFailure, PacketType, type PublishPacket, Reason } from "../../../protocol/mqtt/mod.ts";
import { type Established, explained, RECEIVE_MAXIMUM, TOPIC_ALIAS_MAXIMUM } from "./established.ts";
import type { Name } from "./names.ts";
import { admitMessage, type Refusal } from "./rights.ts";

/** The reasons that PUBACK and PUBREC can have. Any other closes the connection. */
const ACK_REASONS: ReadonlySet<number> = new Set([
  Reason.unspecified,
  Reason.implementationSpecific,
  Reason.notAuthorized,
  Reason.invalidTopic,
  Reason.quotaExceeded,
]);

export const NO_QOS_2: Refusal = { reason: Reason.unsupportedQos, text: "reject_qos2_publish forbids QoS 2" };

export class Publishes {
  readonly #shared: Established;
  #aliases: Map<number, Name> | undefined;
  #lastName: Name | undefined;
  /** The packet identifiers that count against the receive maximum, which only MQTT 5 has. */
  #unacknowledged: Set<number> | undefined;
  /** The identifiers whose PUBREC was a refusal. Some clients release them anyway, and report the result of PUBCOMP. */
  #refused: Set<number> | undefined;
  /** The connection closes after the earlier acks, and no later message may overtake the refused one. */
  #hasRefusedBridge = false;

  constructor(shared: Established) {
    this.#shared = shared;
  }

  publish(packet: PublishPacket): void {
    const { client, requests, terms: { version }, port } = this.#shared;
    const { id, qos } = packet;
    if (this.#hasRefusedBridge) return;
    const name = this.#nameOf(packet);
    if ("reason" in name) return client.disconnect(name);
    if (qos === 2 && port.options.rejectsQos2) return client.disconnect(NO_QOS_2);
    if (version === 5 && qos > 0 && (this.#unacknowledged ??= new Set()).add(id).size > RECEIVE_MAXIMUM) {
      const text = `more than ${RECEIVE_MAXIMUM} publishes are unacknowledged`;
      return client.disconnect({ reason: Reason.receiveMaximumExceeded, text });
    }
    const message = admitMessage(client, port.names, name, packet);
    if ("reason" in message) return this.#refuse(packet, message);
    if (qos === 0) return requests.cast(message);
    const isDuplicate = packet.isDuplicate || undefined;
    requests.request(
      { kind: "publish", id, message, isDuplicate },
      ({ reasons: [reason = Reason.success], text = "", isFinal = false }) => {
        if (isFailure(reason) && (isFinal || !this.#canTell(reason))) client.disconnect({ reason, text });
        else this.#acknowledge(qos, id, reason, text);
      },
    );
  }

  /** PUBREL. */
  release(id: number): void {
    const { client, requests, terms: { version } } = this.#shared;
    requests.request({ kind: "release", id }, ({ reasons: [reason = Reason.success] }) => {
      this.#unacknowledged?.delete(id);
      const wasRefused = this.#refused?.delete(id) === true;
      client.write(encodeAck(version, PacketType.pubcomp, id, wasRefused ? Reason.unknownPacketId : reason));
    });
  }

  /** Before MQTT 5 an ack has no reason code, and a positive one would acknowledge a lost message. */
  #canTell(reason: number): boolean {
    return this.#shared.terms.version === 5 && ACK_REASONS.has(reason);
  }

  #refuse({ qos, id }: PublishPacket, refusal: Refusal): void {
    const { client, requests } = this.#shared;
    const { reason } = refusal;
    if (qos > 0 && this.#shared.terms.keepsOrder === true) {
      this.#hasRefusedBridge = true;
      return requests.request({ kind: "barrier" }, () => client.disconnect(refusal));
    }
    // Before MQTT 5 a denied message gets a plain ack, as on Mosquitto. The client would otherwise repeat it forever.
    const staysOpen = qos === 0 ? ACK_REASONS.has(reason) : reason === Reason.notAuthorized || this.#canTell(reason);
    if (!staysOpen) return client.disconnect(refusal);
    client.report(refusal);
    // Acks keep the order of the publishes.
    if (qos > 0) requests.request({ kind: "barrier" }, () => this.#acknowledge(qos, id, reason));
  }

  #acknowledge(qos: number, id: number, reason: number, text = ""): void {
    const { client, terms, terms: { version } } = this.#shared;
    if (qos === 1 || isFailure(reason)) this.#unacknowledged?.delete(id);
    if (qos === 2 && isFailure(reason)) (this.#refused ??= new Set()).add(id);
    else this.#refused?.delete(id);
    const type = qos === 1 ? PacketType.puback : PacketType.pubrec;
    if (reason !== Reason.quotaExceeded) client.write(encodeAck(version, type, id, reason));
    else client.write(explained(terms, text, (text) => encodeAck(version, type, id, reason, text)));
  }

  #nameOf({ topic, topicAlias: alias }: PublishPacket): Name | Refusal {
    if (alias === 0 || (alias !== undefined && alias > TOPIC_ALIAS_MAXIMUM)) {
      return { reason: Reason.invalidTopicAlias, text: `topic alias ${alias} is not in 1 to ${TOPIC_ALIAS_MAXIMUM}` };
    }
    if (topic.length === 0) {
      return (alias === undefined ? undefined : this.#aliases?.get(alias)) ??
        { reason: Reason.protocolError, text: "a message has neither a topic nor a known topic alias" };
    }
    // An alias keeps its topic in memory even if the message is refused.
    if (alias !== undefined && topic.length > this.#shared.client.limits.maxControlLine) {
      return { reason: Reason.invalidTopic, text: `the topic of alias ${alias} is too long: raise max_control_line` };
    }
    const last = this.#lastName;
    const isLast = last !== undefined && sameBytes(last.topic, 0, last.topic.length, topic, 0, topic.length);
    const name = this.#lastName = isLast ? last : this.#shared.port.names.ofTopic(topic);
    if (name === undefined) return { reason: Reason.invalidTopic, text: "a topic has a wildcard, or is not UTF-8" };
    if (alias !== undefined) (this.#aliases ??= new Map()).set(alias, name);
    return name;
  }
}
