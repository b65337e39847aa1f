/**
 * Publishes the remote's messages on one connection, as a local device would, and acknowledges each when it is durable.
 *
 * A negative ack would make the remote drop the message. So after a local refusal the receiver acknowledges nothing more,
 * and the connection is closed after a delay. The remote then repeats the messages in their order.
 */
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import { filtersOverlap } from "../../../protocol/bridge_settings.ts";
import {
  encodeAck,
  isFailure,
  isHiddenFrom,
  isReservedSubject,
  isText,
  type MqttMessage,
  type NumberedRequest,
  PacketType,
  parseFilter,
  type PublishPacket,
  Reason,
  type Reply,
  subjectOfTopic,
  textOf,
  withoutUserProperties,
} from "../../../protocol/mqtt/mod.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import type { Peer } from "../session.ts";
import { type BridgeContext, type Obstacle, shownTopic, type Terms } from "./context.ts";
import type { Wire } from "./wire.ts";

/** The connection is not read while the requests without a reply have this size. */
const PENDING_BYTES = 1024 * 1024;
/** What a request counts for besides its message. */
const REQUEST_BYTES = 512;
/** A schedule would make a stream write to a subject that `in` does not match. */
const SCHEDULE = /^\s*Nats-Schedule/i;

const encoder = new TextEncoder();

interface Pending {
  readonly size: number;
  readonly done: (reply: Reply) => void;
  reply?: Reply;
}

export class Receiver {
  readonly #context: BridgeContext;
  readonly #obstacle: Obstacle;
  readonly #terms: Terms;
  readonly #wire: Wire;
  readonly #peer: Peer;
  /** By number, ascending. Acks keep the order of the packets. */
  readonly #pending = new Map<number, Pending>();
  #lastNumber = 0;
  #bytes = 0;
  /** The size of the messages with QoS 0 since the last request. */
  #castBytes = 0;
  #isRefusing = false;
  /** Whether a message was not read. No later one may overtake it. */
  #hasSkipped = false;
  #onSpace: (() => void) | undefined;

  constructor(context: BridgeContext, obstacle: Obstacle, terms: Terms, wire: Wire, peer: Peer) {
    this.#context = context;
    this.#obstacle = obstacle;
    this.#terms = terms;
    this.#wire = wire;
    this.#peer = peer;
  }

  /** Whether the connection should be closed now, so that the remote repeats a refused message. */
  get wantsRepetition(): boolean {
    return this.#isRefusing && this.#context.parts.clock.now() >= this.#obstacle.retryAt;
  }

  get isRefusing(): boolean {
    return this.#isRefusing;
  }

  /** A remote without the session will release none of its packet identifiers, and uses them again. */
  forgetReceipts(): void {
    for (const id of this.#context.session.receipts.keys()) this.#request({ kind: "release", id }, 0, () => {});
  }

  /** Calls `done` when the requests so far are committed. */
  afterCommit(done: () => void): void {
    this.#request({ kind: "barrier" }, 0, done);
  }

  publish(packet: PublishPacket): Awaitable<void> {
    const { id, qos, isDuplicate } = packet;
    if ((this.#isRefusing || this.#hasSkipped) && qos > 0) return;
    const message = this.#admit(packet);
    const size = packet.topic.length + packet.properties.length + packet.payload.length;
    const acknowledge = () => this.#send(qos === 1 ? PacketType.puback : PacketType.pubrec, id);
    if ("cause" in message) {
      this.#context.dropped(message);
      if (qos > 0) this.afterCommit(() => this.#isRefusing || acknowledge());
    } else if (qos === 0) {
      this.#context.counters.received++;
      this.#context.receive(this.#peer, { kind: "cast", message });
      if ((this.#castBytes += REQUEST_BYTES + size) >= PENDING_BYTES / 4) this.afterCommit(() => {});
    } else {
      const topic = textOf(packet.topic);
      this.#request({ kind: "publish", id, message, isDuplicate }, size, ({ reasons: [reason = 0], text = "" }) => {
        if (isFailure(reason)) return this.#refuse(`a message on ${shownTopic(topic)}`, text);
        if (this.#isRefusing) return;
        this.#context.counters.received++;
        this.#obstacle.clear();
        acknowledge();
      });
    }
    return this.#whenReady();
  }

  /** PUBREL. */
  release(id: number): Awaitable<void> {
    this.#request({ kind: "release", id }, 0, () => this.#send(PacketType.pubcomp, id));
    return this.#whenReady();
  }

  /** Only a remote without MQTT 5 sends one, because it cannot be told the limit. */
  oversized(size: number): void {
    if (this.#hasSkipped) return;
    this.#hasSkipped = true;
    this.afterCommit(() => this.#refuse(`a message of ${size} bytes`, "it is too large: raise max_payload"));
  }

  replied(reply: Reply): void {
    const pending = this.#pending.get(reply.number);
    if (pending !== undefined) pending.reply = reply;
    for (const [number, { size, done, reply }] of this.#pending) {
      // After a refusal, the broker replies to no later publish.
      if (reply === undefined && !this.#isRefusing) break;
      if (reply === undefined) continue;
      this.#pending.delete(number);
      this.#bytes -= size;
      done(reply);
    }
    if (this.#bytes > PENDING_BYTES / 2 && !this.#isRefusing) return;
    this.#onSpace?.();
    this.#onSpace = undefined;
  }

  #whenReady(): Awaitable<void> {
    const limit = this.#isRefusing ? 4 * PENDING_BYTES : PENDING_BYTES;
    if (this.#bytes > limit) return new Promise((resolve) => this.#onSpace = resolve);
  }

  #refuse(what: string, why: string): void {
    if (this.#isRefusing) return;
    this.#isRefusing = true;
    const problem = {
      cause: `It cannot store ${what} from the remote, which keeps that and the later ones: ${why}.`,
      remedy:
        'Remove that cause. To drop such messages instead, take their topic out of "in" of the bridge, and reload.',
    };
    if (this.#obstacle.failed(this.#context.parts.clock.now(), problem)) this.#context.warn(problem.cause);
  }

  /** Returns the local message, or why it is dropped. */
  #admit(packet: PublishPacket): MqttMessage | BridgeProblem {
    const { parts: { host, account }, settings: { prefix, inbound } } = this.#context;
    const remote = textOf(packet.topic);
    const topic = isText(packet.topic) && remote.startsWith(prefix) ? remote.slice(prefix.length) : "";
    const subject = subjectOfTopic(topic);
    const matches = (filter: string) =>
      filtersOverlap(filter, topic) && !isHiddenFrom(parseFilter(filter)?.pattern ?? ">", subject ?? "");
    const remedy = 'Publish only on the topics of "in" at the remote.';
    if (subject === undefined || isReservedSubject(subject) || !inbound.some(matches)) {
      return { cause: `the remote has sent ${shownTopic(remote)}, which is reserved or not in "in"`, remedy };
    }
    const properties = packet.properties.length === 0
      ? packet.properties
      : withoutUserProperties(packet.properties, SCHEDULE);
    const message = host.admit(account, { ...packet, topic: encoder.encode(topic), properties });
    if (typeof message !== "string") return message;
    return { cause: `a message from the remote is not valid here: ${message}`, remedy: "Correct its publisher." };
  }

  #request(request: NumberedRequest, bytes: number, done: Pending["done"]): void {
    const [number, size] = [++this.#lastNumber, REQUEST_BYTES + bytes + this.#castBytes];
    this.#castBytes = 0;
    this.#bytes += size;
    this.#pending.set(number, { size, done });
    this.#context.receive(this.#peer, { ...request, number });
  }

  #send(type: typeof PacketType["puback" | "pubrec" | "pubcomp"], id: number): void {
    this.#wire.send(encodeAck(this.#terms.version, type, id, Reason.success));
  }
}
