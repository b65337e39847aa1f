/** Serves snapshots and messages to nodes that lack them. Every node does so, whatever its role. */
import type { Clock } from "../../ports/clock.ts";
import type { Replica } from "../../ports/journal.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { isLater } from "../../protocol/units.ts";
import { nodeSubject } from "../wire/mod.ts";
import { BulkReply, type BulkRequest, decodeRequest } from "./bulk_format.ts";
import type { ChannelLifetimes } from "./channel_lifetimes.ts";
import { DIGEST_BYTES, digestOf } from "./message_digest.ts";
import { BUSY_PIECE_BYTES, Pace } from "./pace.ts";
import type { Snapshots } from "./snapshots.ts";
import { MessagesUnreadable, type MessageVisitor } from "../../ports/store.ts";
import { SLICE_TIME, yieldAfter } from "../../ports/time_slices.ts";

export interface BulkServiceDependencies {
  readonly bus: MessageBus;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly replica: Replica;
  readonly snapshots: Snapshots;
  readonly lifetimes: Pick<ChannelLifetimes, "view">;
  readonly clock: Clock;
  identity(): string;
  /** Returns a lower bound of the state's index, or 0 while there is no usable state. */
  stateIndex(): number;
  /** Returns a counter that grows with this node's work for clients. */
  work(): number;
}

/** A request that fails gets no reply. The requester tries another node, and concludes nothing about this one. */
function unreadable(): void {}

/** `deleted` means that the deletion is committed. */
type Absence = "gone" | "deleted";

function gone(how: Absence): Uint8Array {
  const response = new BulkReply("gone");
  if (how === "deleted") response.writer.byte(1);
  return response.take();
}

type RangeRequest = Extract<BulkRequest, { what: "messages" | "digest" }>;

/** The space in a reply that is reserved for its own fields. */
const REPLY_OVERHEAD_BYTES = 2048;

export class BulkService {
  readonly #deps: BulkServiceDependencies;
  readonly #subscription: BusSubscription;
  readonly #pace: Pace;
  #closed = false;
  /** The encoded snapshot that is being served. */
  #image: { readonly index: number; readonly term: number; readonly bytes: Promise<Uint8Array> } | undefined;

  constructor(deps: BulkServiceDependencies) {
    this.#deps = deps;
    this.#pace = new Pace(() => deps.work());
    const subject = nodeSubject(deps.clusterId, deps.nodeId, "s");
    this.#subscription = deps.bus.subscribe(subject, (inbound) => this.#receive(inbound));
  }

  /** The snapshot that must not be removed, because another node reads it. */
  get pinned(): { readonly index: number; readonly term: number } | undefined {
    return this.#image;
  }

  close(): void {
    this.#closed = true;
    this.#subscription.unsubscribe();
  }

  #receive(inbound: Inbound): void {
    if (inbound.replyStart === inbound.replyEnd) return;
    const reply = inbound.buffer.slice(inbound.replyStart, inbound.replyEnd);
    try {
      const { clusterId, identity, request } = decodeRequest(
        inbound.buffer.slice(inbound.payloadStart, inbound.payloadEnd),
      );
      const ours = clusterId === this.#deps.clusterId && identity === this.#deps.identity();
      if (!ours) return void this.#deps.bus.publish(reply, new BulkReply("refused").take());
      if (request.what === "holding") this.#respond(reply, request);
      else this.#replyInTime(reply, request);
    } catch {
      // The request is malformed, so the requester tries another node.
    }
  }

  /** While clients are being served, chunks are small and throttled. */
  #replyInTime(reply: Uint8Array, request: Exclude<BulkRequest, { what: "holding" }>): void {
    const { clock } = this.#deps;
    const wait = this.#pace.wait(clock.now());
    if (this.#closed) return;
    if (wait > 0) return void clock.wakeAt(clock.now() + wait, () => this.#replyInTime(reply, request));
    const max = this.#pace.busy(clock.now()) ? Math.min(request.max, BUSY_PIECE_BYTES) : request.max;
    this.#respond(reply, { ...request, max });
  }

  #respond(reply: Uint8Array, request: BulkRequest): void {
    const send = (bytes: Uint8Array) => {
      const looked = request.what === "digest" ? Math.min(request.max, DIGEST_BYTES) : bytes.length;
      if (request.what !== "holding") this.#pace.left(this.#deps.clock.now(), looked);
      if (!this.#closed) this.#deps.bus.publish(reply, bytes);
    };
    try {
      const response = this.#serve(request);
      if (response instanceof Promise) void response.then(send, unreadable);
      else send(response);
    } catch {
      unreadable();
    }
  }

  #serve(request: BulkRequest): Uint8Array | Promise<Uint8Array> {
    switch (request.what) {
      case "snapshot":
        return this.#snapshot(request.index, request.term, request.offset, request.max);
      case "holding": {
        const stateIndex = this.#deps.stateIndex();
        // The missing messages may be in this node's log and about to be stored.
        if (stateIndex > 0 && stateIndex < (request.asOf ?? 0)) throw new Error("the state has not come that far yet");
        const holding = this.#holding(request.channel, request.incarnation);
        if (typeof holding === "string") return gone(holding);
        const response = new BulkReply("ok");
        response.writer.number(holding.first);
        response.writer.number(holding.last);
        return response.take();
      }
      case "messages":
        return this.#messages(request);
      case "digest":
        return this.#digest(request);
    }
  }

  async #snapshot(index: number, term: number, offset: number, max: number): Promise<Uint8Array> {
    const bytes = await this.#imageOf(index, term);
    if (bytes === undefined || offset > bytes.length) return new BulkReply("gone").take();
    const response = new BulkReply("ok");
    response.writer.number(bytes.length);
    response.writer.bytes(bytes.subarray(offset, offset + this.#replyLimit(max)));
    if (offset + this.#replyLimit(max) >= bytes.length) this.#image = undefined;
    return response.take();
  }

  #imageOf(index: number, term: number): Promise<Uint8Array> | undefined {
    const { snapshots, clock } = this.#deps;
    if (this.#image?.index === index && this.#image.term === term) return this.#image.bytes;
    if (!snapshots.has(index, term)) return undefined;
    const bytes = snapshots.image(index, term, () => yieldAfter(clock, SLICE_TIME));
    this.#image = { index, term, bytes };
    bytes.catch(() => {
      if (this.#image?.bytes === bytes) this.#image = undefined;
    });
    return bytes;
  }

  /**
   * Returns what this node holds of a channel. If the state has not reached the channel's creation, the log may show
   * whose messages the store holds. Throws if neither can, so that a retry of the request gets the reply.
   */
  #holding(channel: string, incarnation: number): { first: number; last: number } | Absence {
    const { replica, lifetimes } = this.#deps;
    const stateIndex = this.#deps.stateIndex();
    const isKnown = incarnation === 0 || replica.knows(channel, incarnation);
    if (!isKnown && stateIndex >= incarnation) return "deleted";
    const view = isKnown ? "only" : lifetimes.view(channel, incarnation, stateIndex);
    if (view === "unclear") throw new Error("the state has not come to this channel yet");
    return (view === "none" ? undefined : replica.holding(channel, incarnation)) ?? "gone";
  }

  #messages(request: RangeRequest): Uint8Array | Promise<Uint8Array> {
    const { replica } = this.#deps;
    const { channel, from, to } = request;
    const holding = this.#holding(channel, request.incarnation);
    if (typeof holding === "string") return gone(holding);
    const limit = this.#replyLimit(request.max);
    const found: { sequence: number; bytes: Uint8Array }[] = [];
    let size = 0;
    let stoppedAt: number | undefined;
    const visit: MessageVisitor = (sequence, buffer, start, end) => {
      if (found.length > 0 && size + end - start + 16 > limit) {
        stoppedAt = sequence;
        return false;
      }
      size += end - start + 16;
      found.push({ sequence, bytes: buffer.slice(start, end) });
      return true;
    };
    const finish = (readTo: number) => {
      const response = new BulkReply("ok");
      response.writer.number(stoppedAt ?? readTo);
      for (const { sequence, bytes } of found) {
        response.writer.number(sequence);
        response.writer.block(bytes);
      }
      return response.take();
    };
    const failed = (error: unknown) => {
      if (!(error instanceof MessagesUnreadable)) throw error;
      if (found.length === 0 && !error.mayPass) return new BulkReply("corrupt").take();
      return finish((found.at(-1)?.sequence ?? from - 1) + 1);
    };
    try {
      const next = replica.readMessages(channel, from, to, limit, visit);
      return isLater(next) ? next.then(finish, failed) : finish(next);
    } catch (error) {
      return failed(error);
    }
  }

  async #digest({ channel, incarnation, from, to, max }: RangeRequest): Promise<Uint8Array> {
    const { replica } = this.#deps;
    const holding = this.#holding(channel, incarnation);
    if (typeof holding === "string") return gone(holding);
    const { next, digest } = await digestOf(replica, channel, from, to, Math.min(max, DIGEST_BYTES));
    const response = new BulkReply("ok");
    response.writer.number(next);
    response.writer.u32(digest);
    return response.take();
  }

  #replyLimit(max: number): number {
    return Math.max(1024, Math.min(max, this.#deps.bus.maxPayload - REPLY_OVERHEAD_BYTES));
  }
}
