/**
 * Sends a bridge's queue on one connection. A delivery ends only when the remote has accepted it, or when it is skipped.
 *
 * After a refusal the sender takes no further deliveries, waits for the replies to those on the line and for the delay,
 * and has the queue begin again with a window of one. Each accepted message then widens the window.
 */
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import { filtersOverlap } from "../../../protocol/bridge_settings.ts";
import {
  type AckPacket,
  type Delivery,
  encodeAck,
  isFailure,
  OutgoingPublish,
  PACKET_ID_MAX,
  packetIdOf,
  PacketType,
  type Qos,
  Reason,
  topicOfSubject,
  type Verdict,
  verdictText,
} from "../../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { Peer } from "../session.ts";
import { type BridgeContext, Obstacle, shownTopic, type Terms } from "./context.ts";
import type { Wire } from "./wire.ts";

const LONGEST_DELAY: Millis = 30_000;
/** Each accepted message adds this to the window, so it is whole again after five round trips. */
const WINDOW_GROWTH = 3;
/** Some brokers refuse a message by not replying. The line is known to work if this many pings were answered meanwhile. */
const PINGS_WITHOUT_ACK = 3;
/** A connection that ends this often at the same message shows a refusal, rather than a bad line. */
const SUSPICIOUS_ENDS = 3;
const TOPIC_MAX = 0xffff;
/** The reasons of a DISCONNECT that are about a PUBLISH. */
const OF_A_MESSAGE = [0x80, 0x81, 0x82, 0x83, 0x87, 0x90, 0x93, 0x95, 0x96, 0x97, 0x99, 0x9a, 0x9b];

const encoder = new TextEncoder();

/** What a sender leaves to the next connection's. */
export class SendState extends Obstacle {
  /** The most deliveries in flight, unless the terms allow fewer. */
  window = Infinity;
  /** The entry at which the last connections have ended, or that was refused. */
  suspect: Sequence = 0;
  /** An entry that the remote has called too large. */
  tooLarge: Sequence = 0;

  constructor({ parts }: BridgeContext) {
    super(parts.host.random, LONGEST_DELAY);
  }
}

interface InFlight {
  readonly sequence: Sequence;
  /** With `pubrel` the commit of the entry's removal is awaited. */
  awaits: AckPacket["type"];
  /** The local topic, and the size of the last packet. */
  readonly topic: string;
  readonly size: number;
  /** Whether the remote may hold the packet identifier. */
  readonly needsRelease: boolean;
}

export class Sender {
  readonly #context: BridgeContext;
  readonly #state: SendState;
  readonly #terms: Terms;
  readonly #wire: Wire;
  readonly #peer: Peer;
  /** By packet identifier, in the order of sending. */
  readonly #inFlight = new Map<number, InFlight>();
  /** `refused`: the queue still counts the refused deliveries as in flight. `waiting`: for the delay. */
  #phase: "sending" | "refused" | "waiting";
  #pingsWithoutAck = 0;
  #isHeld: boolean;

  /** With `isHeld` nothing is published before {@link resume}. */
  constructor(context: BridgeContext, state: SendState, terms: Terms, wire: Wire, peer: Peer, isHeld: boolean) {
    this.#isHeld = isHeld;
    this.#context = context;
    this.#state = state;
    this.#terms = terms;
    this.#wire = wire;
    this.#peer = peer;
    this.#phase = isHeld || state.retryAt > context.parts.clock.now() ? "waiting" : "sending";
    this.#setWindow();
  }

  get awaitedBytes(): number {
    return this.#inFlight.values().find(({ awaits }) => awaits !== PacketType.pubrel)?.size ?? 0;
  }

  /** Returns a packet identifier for a SUBSCRIBE or a status: one that the next deliveries will not have. */
  unusedId(taken: Pick<ReadonlySet<number>, "has">): number {
    const { parts: { log }, session: { queue } } = this.#context;
    let place = (log.index.subject(queue.entrySubject)?.first ?? log.next) + (PACKET_ID_MAX >> 1);
    while (this.#inFlight.has(packetIdOf(place)) || taken.has(packetIdOf(place))) place++;
    return packetIdOf(place);
  }

  deliver(delivery: Delivery): void {
    const { message, sequence, isDuplicate } = delivery;
    if (this.#phase !== "sending" && delivery.qos > 0) return;
    const { settings: { prefix, skipped } } = this.#context;
    const { version, hasRetain, maxPacketSize } = this.#terms;
    const topic = topicOfSubject(message.subject) ?? message.subject;
    const qos = Math.min(delivery.qos, this.#terms.qos) as Qos;
    const id = delivery.id ?? packetIdOf(sequence);
    const sent = { ...delivery, qos, retain: delivery.retain && hasRetain };
    const packet = new OutgoingPublish(version, sent, id, encoder.encode(prefix + topic), 0);
    const { size } = packet;
    const isTooLarge = size > maxPacketSize || packet.topic.length > TOPIC_MAX ||
      (qos > 0 && sequence === this.#state.tooLarge);
    const isSkipped = skipped.some((filter) => filtersOverlap(filter, topic));
    if (message.lifetime === 0 || isSkipped || isTooLarge) {
      if (message.lifetime !== 0) this.#context.dropped(isSkipped ? SKIPPED : tooLarge(topic, size));
      if (qos === 0) return;
      this.#passed(sequence);
      if (delivery.qos === 1) return this.#tell("completed", sequence);
      const needsRelease = isDuplicate && this.#terms.mayHoldIds;
      this.#inFlight.set(id, { sequence, awaits: PacketType.pubrel, topic, size: 1, needsRelease });
      return this.#tell("received", sequence);
    }
    const bytes = new Uint8Array(size);
    packet.write(bytes, 0);
    this.#wire.send(bytes);
    const awaits = qos === 1 ? PacketType.puback : PacketType.pubrec;
    if (qos > 0) this.#inFlight.set(id, { sequence, awaits, topic, size, needsRelease: true });
  }

  /** The entry's removal is committed. */
  release(sequence: Sequence, id = packetIdOf(sequence)): void {
    const known = this.#inFlight.get(id);
    if (known !== undefined && known.awaits !== PacketType.pubrel) return;
    if (!(known?.needsRelease ?? this.#terms.mayHoldIds)) return this.#complete(id, sequence);
    const packet = encodeAck(this.#terms.version, PacketType.pubrel, id, Reason.success);
    this.#inFlight.set(id, { sequence, awaits: PacketType.pubcomp, topic: "", size: 4, needsRelease: true });
    this.#wire.send(packet);
  }

  acknowledged(ack: AckPacket & Verdict): void {
    const known = this.#inFlight.get(ack.id);
    if (known?.awaits !== ack.type) return;
    const { sequence } = known;
    this.#pingsWithoutAck = 0;
    if (ack.type === PacketType.pubcomp) return this.#complete(ack.id, sequence);
    if (isFailure(ack.reason)) {
      this.#inFlight.delete(ack.id);
      if (ack.reason === Reason.tooLarge) this.#context.dropped(tooLarge(known.topic, known.size));
      if (ack.reason === Reason.tooLarge) return (this.#passed(sequence), this.#complete(ack.id, sequence));
      if (this.#phase === "sending") this.#refused(known, `The remote refuses it: ${verdictText(ack)}.`, ack.reason);
      return this.maintain();
    }
    this.#context.counters.sent++;
    this.#passed(sequence);
    if (ack.type === PacketType.puback) return this.#complete(ack.id, sequence);
    known.awaits = PacketType.pubrel;
    this.#tell("received", sequence);
  }

  resume(): void {
    this.#isHeld = false;
    this.maintain();
  }

  /** The remote has answered a ping. */
  ponged(): void {
    this.#pingsWithoutAck = this.awaitedBytes === 0 ? 0 : this.#pingsWithoutAck + 1;
    if (this.#pingsWithoutAck < PINGS_WITHOUT_ACK) return;
    const first = this.#firstUnaccepted;
    if (first !== undefined) this.#refused(first, "The remote does not acknowledge it.");
    this.#wire.close("the remote answers pings, but acknowledges no message");
  }

  /** The remote has ended the connection. Before MQTT 5 that is how it refuses a message. */
  endedByRemote(verdict: Verdict | undefined): void {
    const [first, state] = [this.#firstUnaccepted, this.#state];
    if (first === undefined || this.#phase !== "sending") return;
    if (verdict === undefined) {
      if (state.suspect !== first.sequence) state.clear();
      const isSuspicious = state.failures + 1 >= SUSPICIOUS_ENDS;
      return this.#refused(first, isSuspicious ? "The remote closes the connection at each attempt." : undefined);
    }
    if (!OF_A_MESSAGE.includes(verdict.reason)) return;
    // Among several messages, the one that the remote means is not known.
    if (verdict.reason === Reason.tooLarge && this.#isAlone(first)) state.tooLarge = first.sequence;
    else this.#refused(first, `The remote refuses it: ${verdictText(verdict)}.`, verdict.reason);
  }

  /** Called about once a second, and when the line may have become free. */
  maintain(): void {
    const { parts, session } = this.#context;
    if (this.#phase === "sending" || this.#inFlight.size > 0) return;
    const isDue = !this.#isHeld && parts.clock.now() >= this.#state.retryAt;
    if (this.#phase === "waiting" && !isDue) return;
    this.#phase = "waiting";
    // The acks so far are tasks too. Without a window, the queue only forgets what it had in flight.
    parts.schedule(() => {
      if (session.peer !== this.#peer || this.#phase !== "waiting" || this.#inFlight.size > 0) return;
      if (isDue) this.#phase = "sending";
      this.#setWindow();
      session.limit?.rewind();
      session.queue.start(this.#peer);
    });
  }

  get #firstUnaccepted(): InFlight | undefined {
    return this.#inFlight.values().find(isUnaccepted);
  }

  #isAlone(message: InFlight): boolean {
    return this.#inFlight.values().every((each) => each === message || !isUnaccepted(each));
  }

  /** Without `why` nothing is reported yet. */
  #refused({ sequence, topic, size }: InFlight, why: string | undefined, reason?: number): void {
    const { parts: { clock }, settings: { prefix } } = this.#context;
    const problem = why === undefined ? undefined : {
      cause: `A message of ${size} bytes on ${shownTopic(prefix + topic)} blocks its queue. ${why}`,
      remedy: remedyOf(reason, topic),
    };
    if (this.#state.failed(clock.now(), problem) && problem !== undefined) this.#context.warn(problem.cause);
    this.#state.suspect = sequence;
    this.#state.window = 1;
    this.#phase = "refused";
    this.#setWindow();
  }

  /** A message has been accepted or skipped. */
  #passed(sequence: Sequence): void {
    const state = this.#state;
    if (this.#phase !== "sending") return;
    if (sequence >= state.suspect) state.clear();
    state.window += WINDOW_GROWTH;
    this.#setWindow();
  }

  #setWindow(): void {
    this.#peer.window = this.#phase === "sending" ? Math.min(this.#state.window, this.#terms.window) : 0;
  }

  #complete(id: number, sequence: Sequence): void {
    this.#inFlight.delete(id);
    this.#tell("completed", sequence);
    this.maintain();
  }

  #tell(kind: "received" | "completed", sequence: Sequence): void {
    this.#context.receive(this.#peer, { kind, sequence });
  }
}

function isUnaccepted({ awaits }: InFlight): boolean {
  return awaits === PacketType.puback || awaits === PacketType.pubrec;
}

const SKIPPED: BridgeProblem = { cause: 'they match "skip"', remedy: 'To send such messages, change "skip".' };

function tooLarge(topic: string, size: number): BridgeProblem {
  return {
    cause: `a message of ${size} bytes on ${shownTopic(topic)} is above the remote's size limit`,
    remedy: 'Publish smaller messages, or raise the limit of the remote and "max_packet_size" of the bridge.',
  };
}

function remedyOf(reason: number | undefined, topic: string): string {
  const cure = reason === Reason.notAuthorized
    ? "Let the bridge's user publish on that topic at the remote."
    : reason === undefined
    ? 'Read the log of the remote. If it limits the size or the QoS, set "max_packet_size" or "qos" of the bridge.'
    : "Remove the cause at the remote.";
  return `${cure} To drop the messages of that topic instead, add ${
    shownTopic(topic)
  } to "skip" of the bridge, and reload.`;
}
