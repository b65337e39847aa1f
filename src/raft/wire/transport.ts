/**
 * Carries Raft messages over two NATS connections, so that votes and heartbeats never queue behind entries and bulk
 * data. Entries may use a direct link to a node whose heartbeats or votes arrive over NATS. Delivery is at most once
 * and may be out of order.
 */
import type { Clock } from "../../ports/clock.ts";
import type { BusReply, BusSubscription, Inbound, MessageBus, SubjectBytes } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Message } from "../core/mod.ts";
import { decodeAppendFrame, encodeAppendFrame, isAppendFrame, LinkAddressing } from "./append_frames.ts";
import { cutIntoChunks, isChunk, Reassembly } from "./chunks.ts";
import { decodeReadFrame, encodeReadFrame, READ_FRAME_BYTES, type ReadFrame } from "./read_frames.ts";
import { type Lane, nodeSubject } from "./subjects.ts";
import { decodeMessage, encodeMessage, encodeParts, type Envelope, NO_BOOT } from "./wire_format.ts";

export interface TransportEvents {
  /** A valid message for this node has arrived. */
  message(message: Message): void;
  /** A read frame has arrived on a direct link. */
  readFrame(frame: ReadFrame, from: LinkedProcess): void;
  /** All messages of one read have been delivered. */
  batchEnded(): void;
  /** A message was dropped. */
  dropped(reason: string): void;
}

/** The process at the other end of a direct link. */
export interface LinkedProcess {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly boot: string;
}

export interface TakenFrames {
  readonly reads: boolean;
  readonly appends: boolean;
}

/** An optional direct path to other nodes. */
export interface DirectPath {
  /** Queues a message, given in parts, for the next {@link push}. Returns false if there is no path. */
  send(to: string, message: readonly Uint8Array[]): boolean;
  /** Returns the process that messages for this node reach, if there is a path. It says which frames it takes. */
  processAt(nodeId: string): (LinkedProcess & { readonly offer: TakenFrames }) | undefined;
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
  /** A node from which NATS has carried nothing for this long is sent everything over NATS. */
  readonly silence: Millis;
  /** Absent if direct links are disabled. */
  readonly directPath?: DirectPath | undefined;
}

interface Peer {
  readonly subjects: Record<Lane, SubjectBytes>;
  boot: string;
  maxPayload: number;
  /** The time of the node's last heartbeat, vote or reply over NATS. */
  heardAt: Millis;
  /**
   * The last whole message that went to the node on a link, and the process that it went to. Each heartbeat and each
   * reply to one clears this, so a process that has missed the message drops frames only until then.
   */
  sentOnLink: { readonly addressing: LinkAddressing; readonly receiver: LinkedProcess } | undefined;
  /** The last whole message that came from the node on a link. */
  receivedOnLink: LinkAddressing | undefined;
}

/** The space below NATS's `max_payload` that is reserved for subjects and headers. */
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

/**
 * Replies are meaningless to a process that did not send the request. Other messages may predate the receiver's start.
 */
const REPLY_MESSAGES: ReadonlySet<Message["kind"]> = new Set([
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

  /** Resolves when NATS has registered the subscriptions. */
  async ready(): Promise<void> {
    await Promise.all([this.#options.control.flush(), this.#options.bulk.flush()]);
  }

  /** Sends a message. One that cannot be sent now is dropped, as NATS itself may do. */
  send(message: Message): void {
    if (this.#closed) return;
    const { boot, control, bulk } = this.#options;
    const peer = this.#peer(message.to);
    const onControl = CONTROL_MESSAGES.has(message.kind);
    if (onControl) peer.sentOnLink = undefined;
    else if (this.#sendOnLink(message, peer)) return;
    const bus = onControl ? control : bulk;
    const bytes = encodeMessage(message, this.#envelopeFor(peer, bus));
    const subject = peer.subjects[onControl ? "c" : "d"];
    const limit = Math.min(bus.maxPayload, peer.maxPayload) - REPLY_OVERHEAD_BYTES;
    if (bytes.length <= limit) return void bus.publish(subject, bytes);
    this.#chunked++;
    for (const piece of cutIntoChunks(bytes, this.#options.nodeId, boot, this.#chunked, limit)) {
      if (!bus.publish(subject, piece)) return;
    }
  }

  #sendOnLink(message: Message, peer: Peer): boolean {
    const { directPath, bulk, clock, silence } = this.#options;
    const receiver = directPath?.processAt(message.to);
    if (directPath === undefined || receiver === undefined || clock.now() - peer.heardAt > silence) return false;
    const sent = peer.sentOnLink;
    if (sent?.receiver === receiver && sent.addressing.covers(message, peer.boot)) {
      return directPath.send(receiver.nodeId, encodeAppendFrame(message, sent.addressing));
    }
    const envelope = this.#envelopeFor(peer, bulk);
    if (!directPath.send(receiver.nodeId, encodeParts(message, envelope))) return false;
    if (receiver.offer.appends) peer.sentOnLink = { addressing: new LinkAddressing(envelope, message), receiver };
    return true;
  }

  #envelopeFor(peer: Peer, { maxPayload }: MessageBus): Envelope {
    return { clusterId: this.#options.clusterId, fromBoot: this.#options.boot, toBoot: peer.boot, maxPayload };
  }

  /** Whether {@link sendReadFrame} can reach this node. */
  takesReadFrames(id: string): boolean {
    return this.#options.directPath?.processAt(id)?.offer.reads === true;
  }

  /**
   * Queues a frame for the next {@link push}. Returns false if no direct link takes it. A reply names the `boot` of the
   * process that asked, because a later process numbers its requests from 1 again.
   */
  sendReadFrame(to: string, frame: ReadFrame, boot?: string): boolean {
    const { directPath } = this.#options;
    const reader = directPath?.processAt(to);
    if (this.#closed || reader?.offer.reads !== true || (boot !== undefined && boot !== reader.boot)) return false;
    return directPath?.send(to, [encodeReadFrame(frame)]) === true;
  }

  /** Flushes the sent messages. */
  push(): void {
    this.#options.directPath?.push();
    this.#options.control.push?.();
    this.#options.bulk.push?.();
  }

  /** Handles a message from a direct link, and takes ownership of `bytes`. */
  receive(bytes: Uint8Array, from: LinkedProcess): void {
    if (this.#closed) return;
    if (bytes.length !== READ_FRAME_BYTES) return this.#take(bytes, this.#peer(from.nodeId));
    let frame: ReadFrame;
    try {
      frame = decodeReadFrame(bytes);
    } catch (error) {
      if (error instanceof Malformed) return this.#options.events.dropped(error.message);
      throw error;
    }
    this.#options.events.readFrame(frame, from);
  }

  /** Sends a request to a node's bulk service. */
  ask(id: string, request: Uint8Array, timeout: Millis): Promise<BusReply> {
    return this.#options.bulk.request(nodeSubject(this.#options.clusterId, id, "s"), request, timeout);
  }

  /**
   * Checks whether the node `id` is subscribed. It sends an empty request, which a node ignores and NATS refuses if
   * there are no responders.
   */
  probe(id: string, timeout: Millis): Promise<BusReply> {
    return this.#options.control.request(nodeSubject(this.#options.clusterId, id, "c"), new Uint8Array(0), timeout);
  }

  /** The size of the incomplete chunked messages. */
  get unfinishedBytes(): number {
    return this.#reassembly.bytes;
  }

  /** Stops sending and receiving. The connections stay open. */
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

  /** `linked` is the node on whose link the bytes have arrived. */
  #take(bytes: Uint8Array, linked?: Peer): void {
    try {
      if (linked !== undefined && isAppendFrame(bytes)) {
        const addressing = linked.receivedOnLink;
        if (addressing === undefined) throw new Malformed("frame before the first message of its link", 0);
        return this.#accept(decodeAppendFrame(bytes, addressing), addressing.envelope);
      }
      const whole = isChunk(bytes) ? this.#reassembly.take(bytes) : bytes;
      if (whole === undefined) return;
      const { message, envelope } = decodeMessage(whole, this.#options.clusterId);
      if (linked !== undefined && linked.receivedOnLink?.isOf(envelope, message) !== true) {
        linked.receivedOnLink = new LinkAddressing(envelope, message);
      }
      this.#accept(message, envelope);
    } catch (error) {
      this.#options.events.dropped(error instanceof Error ? error.message : String(error));
    }
  }

  #accept(message: Message, envelope: Envelope): void {
    if (message.to !== this.#options.nodeId) {
      return this.#options.events.dropped(`message for node ${JSON.stringify(message.to)}`);
    }
    // Another process has this node's id. Discovery decides which of the two exits.
    if (message.from === this.#options.nodeId) return;
    const peer = this.#peer(message.from);
    peer.boot = envelope.fromBoot;
    if (CONTROL_MESSAGES.has(message.kind)) peer.heardAt = this.#options.clock.now();
    if (envelope.maxPayload > 0) peer.maxPayload = envelope.maxPayload;
    const meant = envelope.toBoot === NO_BOOT || envelope.toBoot === this.#options.boot;
    if (!meant && REPLY_MESSAGES.has(message.kind)) {
      return this.#options.events.dropped("reply to an earlier start of this node");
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
        sentOnLink: undefined,
        receivedOnLink: undefined,
      };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}
