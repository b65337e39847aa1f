/**
 * Raft messages over NATS. Two connections: one for votes and heartbeats, one for entries and bulk, so that the former
 * never wait behind the latter. Entries may take a shorter way to nodes that NATS brings heartbeats or votes from. At most
 * once, in order at best; everything else is the core's concern.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Answer, BusSubscription, Inbound, MessageBus, SubjectBytes } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Message } from "../core/mod.ts";
import { cutIntoChunks, isChunk, Reassembly } from "./chunks.ts";
import { type Lane, nodeSubject } from "./subjects.ts";
import { decodeMessage, encodeMessage, NO_BOOT } from "./wire_format.ts";

/** What a message that came in was found to be. */
export interface TransportEvents {
  /** A sound message for this node. */
  message(message: Message): void;
  /** What was received together has been handed out. */
  batchEnded(): void;
  /** A message was dropped; worth a line the first time. */
  dropped(reason: string): void;
}

/** A way to other nodes besides NATS, which may not be there. */
export interface ShortWay {
  /** Takes a message along with the next {@link push}; `false` where it cannot. */
  send(to: string, message: Uint8Array): boolean;
  push(): void;
}

export interface TransportOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  /** 16 hexadecimal digits, drawn at each start. */
  readonly boot: string;
  readonly control: MessageBus;
  readonly bulk: MessageBus;
  readonly events: TransportEvents;
  readonly clock: Clock;
  /** Nodes that NATS brought nothing from for so long are sent everything over NATS. */
  readonly silence: Millis;
  /** Absent where there is none. */
  readonly shortWay?: ShortWay | undefined;
}

interface Peer {
  readonly subjects: Record<Lane, SubjectBytes>;
  boot: string;
  maxPayload: number;
  /** When NATS brought a heartbeat or a vote from it, or an answer to one. */
  heardAt: Millis;
}

/** Kept free below NATS' largest payload: subjects and headers count too. */
const REPLY_OVERHEAD_BYTES = 1024;

const encoder = new TextEncoder();

const CONTROL_MESSAGES: ReadonlySet<Message["kind"]> = new Set([
  "pre-vote",
  "pre-vote reply",
  "vote",
  "vote reply",
  "heartbeat",
  "heartbeat reply",
  "timeout now",
  "goodbye",
  "removed",
]);

/** What means nothing to a process that did not ask; everything else may come from before its start. */
const ANSWER_MESSAGES: ReadonlySet<Message["kind"]> = new Set([
  "pre-vote reply",
  "vote reply",
  "append reply",
  "append refusal",
  "heartbeat reply",
  "timeout now",
  "snapshot reply",
]);

export class Transport {
  readonly #options: TransportOptions;
  readonly #peers = new Map<string, Peer>();
  readonly #reassembly = new Reassembly();
  readonly #subscriptions: BusSubscription[] = [];
  #chunked = 0;
  #closed = false;

  constructor(options: TransportOptions) {
    this.#options = options;
    options.bulk.onConnection(() => this.#reassembly.clear());
    this.#listen(options.control, "c");
    this.#listen(options.bulk, "d");
    options.control.onBatchEnd(options.events.batchEnded);
    options.bulk.onBatchEnd(options.events.batchEnded);
  }

  /** Answers when NATS has taken note of the subscriptions. */
  async ready(): Promise<void> {
    await Promise.all([this.#options.control.flush(), this.#options.bulk.flush()]);
  }

  /** Sends a message to its receiver. What cannot be sent now is lost, as anything that NATS drops. */
  send(message: Message): void {
    if (this.#closed) return;
    const { clusterId, boot, control, bulk } = this.#options;
    const peer = this.#peer(message.to);
    const onControl = CONTROL_MESSAGES.has(message.kind);
    const bus = onControl ? control : bulk;
    const bytes = encodeMessage(message, { clusterId, fromBoot: boot, toBoot: peer.boot, maxPayload: bus.maxPayload });
    if (!onControl && this.#isHeard(peer) && this.#options.shortWay?.send(message.to, bytes)) return;
    const subject = peer.subjects[onControl ? "c" : "d"];
    const limit = Math.min(bus.maxPayload, peer.maxPayload) - REPLY_OVERHEAD_BYTES;
    if (bytes.length <= limit) return void bus.publish(subject, bytes);
    this.#chunked++;
    for (const piece of cutIntoChunks(bytes, this.#options.nodeId, boot, this.#chunked, limit)) {
      if (!bus.publish(subject, piece)) return;
    }
  }

  /** What was sent goes out now. */
  push(): void {
    this.#options.shortWay?.push();
    this.#options.control.push?.();
    this.#options.bulk.push?.();
  }

  /** A message came by the short way; `bytes` belongs to it from then on. */
  receive(bytes: Uint8Array): void {
    if (!this.#closed) this.#take(bytes);
  }

  /** Asks a node's service for snapshots and messages. */
  ask(id: string, request: Uint8Array, timeout: Millis): Promise<Answer> {
    return this.#options.bulk.request(nodeSubject(this.#options.clusterId, id, "s"), request, timeout);
  }

  /**
   * Whether the node `id` listens: an empty control message is sent as a request, which is never answered, but refused by
   * NATS where there is no listener.
   */
  probe(id: string, timeout: Millis): Promise<Answer> {
    return this.#options.control.request(nodeSubject(this.#options.clusterId, id, "c"), new Uint8Array(0), timeout);
  }

  /** What messages hold of which pieces are missing. */
  get unfinishedBytes(): number {
    return this.#reassembly.bytes;
  }

  /** Silent from now on; the connections stay. */
  close(): void {
    this.#closed = true;
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
  }

  #listen(bus: MessageBus, lane: Lane): void {
    const subject = nodeSubject(this.#options.clusterId, this.#options.nodeId, lane);
    this.#subscriptions.push(bus.subscribe(subject, (inbound) => this.#receive(inbound)));
  }

  #receive(inbound: Inbound): void {
    if (this.#closed || inbound.payloadStart === inbound.payloadEnd) return;
    this.#take(inbound.buffer.slice(inbound.payloadStart, inbound.payloadEnd));
  }

  #take(bytes: Uint8Array): void {
    try {
      const whole = isChunk(bytes) ? this.#reassembly.take(bytes) : bytes;
      if (whole !== undefined) this.#accept(whole);
    } catch (error) {
      this.#options.events.dropped(error instanceof Error ? error.message : String(error));
    }
  }

  #isHeard({ heardAt }: Peer): boolean {
    return this.#options.clock.now() - heardAt <= this.#options.silence;
  }

  #accept(bytes: Uint8Array): void {
    const { message, envelope } = decodeMessage(bytes, this.#options.clusterId);
    if (message.to !== this.#options.nodeId) {
      return this.#options.events.dropped(`message for node ${JSON.stringify(message.to)}`);
    }
    // Another process of this name: discovery finds out which of the two gives way.
    if (message.from === this.#options.nodeId) return;
    const peer = this.#peer(message.from);
    peer.boot = envelope.fromBoot;
    if (CONTROL_MESSAGES.has(message.kind)) peer.heardAt = this.#options.clock.now();
    if (envelope.maxPayload > 0) peer.maxPayload = envelope.maxPayload;
    const meant = envelope.toBoot === NO_BOOT || envelope.toBoot === this.#options.boot;
    if (!meant && ANSWER_MESSAGES.has(message.kind)) {
      return this.#options.events.dropped("answer to an earlier start of this node");
    }
    this.#options.events.message(message);
  }

  #peer(id: string): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      const subject = (lane: Lane) => encoder.encode(nodeSubject(this.#options.clusterId, id, lane));
      peer = {
        subjects: { c: subject("c"), d: subject("d"), s: subject("s") },
        boot: NO_BOOT,
        maxPayload: Number.MAX_SAFE_INTEGER,
        heardAt: -Infinity,
      };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}
