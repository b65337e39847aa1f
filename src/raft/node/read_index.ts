/**
 * Linearizable reads. All reads that are waiting share one round trip: a follower asks the leader for its commit index,
 * and the leader asks a quorum whether it still leads. Either then applies the log up to that index.
 *
 * - A read joins only a request that is sent after the read has arrived.
 * - The leader replies only if a quorum was in its term after that. The request itself proves this for its sender, so in
 *   a cluster of three the leader needs no round of its own.
 * - A reply counts only for the process and the request that it names. No clock is involved.
 *
 * Requests and replies are frames on the direct links, written together at the end of the turn. Without a link that takes
 * them, the leader's request is a round of heartbeats, and everything else is a NATS message.
 */
import { AtTurnEnd, type Cancel, type Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { required } from "../../protocol/assert.ts";
import { type Message, message, string, uint64 } from "../../protocol/bytes/schema.ts";
import { GrowingTimeout } from "../../protocol/growing_timeout.ts";
import { type Awaitable, isLater, type Millis } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { Raft } from "../core/mod.ts";
import { type LinkedProcess, nodeSubject, type ReadFrame, ReadKind, type Transport } from "../wire/mod.ts";
import type { RaftNode } from "./raft_node.ts";

const REPLY_TIMEOUT: Millis = 250, REPLY_TIMEOUT_MAX: Millis = 1_000;
/** The leader sends the missing entries with its reply, so a follower that takes longer is lagging. */
const APPLY_TIMEOUT: Millis = 50;
/** After a timeout, reads are left to the leader for this long. */
const BACKOFF: Millis = 1_000;

/**
 * A request names its sender. A reply does not, and its index is 0 if the leader refuses. With a `round`, the message
 * confirms a read round instead, and its nonce is the leader's boot id.
 */
const ReadMessage = message({
  nonce: string(1),
  from: string(2),
  incarnation: string(3),
  term: uint64(4),
  index: uint64(5),
  round: uint64(6),
});
type ReadMessage = Message<typeof ReadMessage>;

const encoder = new TextEncoder();

export interface ReadIndexDependencies {
  readonly bus: Pick<MessageBus, "subscribe" | "publish">;
  readonly clock: Clock;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly incarnation: string;
  /** Differs between the processes of one node. */
  readonly boot: string;
  readonly transport: Pick<Transport, "sendReadFrame" | "push">;
  readonly node: Pick<RaftNode, "read" | "confirmRound" | "schedule"> & {
    readonly raft: Pick<Raft, "role" | "leader" | "term" | "leading" | "readIndexFor" | "catchUp" | "mayConfirm">;
  };
  readonly applier: { readonly applied: number; readonly isHeld: boolean; reached(index: number): Promise<void> };
  /** On the leader, commits what it has accepted and not yet proposed. */
  prepare(): Awaitable<void>;
  stopped(): boolean;
}

/** The reads that share a round trip. */
type Reads = PromiseWithResolvers<boolean>;

export class ReadIndex {
  readonly #deps: ReadIndexDependencies;
  readonly #subscription: BusSubscription;
  readonly #turnEnd: AtTurnEnd;
  /** On a follower, the reads that wait for the next request. */
  #waiting: Reads | undefined;
  #inFlight: { readonly number: number; readonly sentAt: Millis; readonly reads: Reads } | undefined;
  readonly #timeout = new GrowingTimeout(REPLY_TIMEOUT, REPLY_TIMEOUT_MAX);
  #requests = 0;
  /** One timer watches all requests, which is cheaper than setting it for each. */
  #watchdog: Cancel | undefined;
  /** The end of the backoff, or 0. */
  #notBefore: Millis = 0;
  /** On the leader, the reads that wait for the next round. */
  #unconfirmed: Reads | undefined;
  #isConfirming = false;
  /** Whether a reply waits on a link for its push. */
  #hasReplied = false;
  #isClosed = false;

  constructor(deps: ReadIndexDependencies) {
    this.#deps = deps;
    this.#turnEnd = new AtTurnEnd(deps.clock, () => this.#endTurn());
    this.#subscription = deps.bus.subscribe(
      nodeSubject(deps.clusterId, deps.nodeId, "r"),
      (each) => this.#receiveMessage(each),
    );
  }

  /** Whether {@link catchUp} is likely to succeed. */
  get isAvailable(): boolean {
    const { node: { raft }, applier, clock } = this.#deps;
    if (this.#notBefore > 0 && clock.now() >= this.#notBefore) this.#notBefore = 0;
    return !this.#isClosed && this.#notBefore === 0 && raft.role === "follower" && raft.leader !== "" &&
      !applier.isHeld;
  }

  /** Resolves to whether this follower has applied every entry that was committed before the call. */
  catchUp(): Promise<boolean> {
    if (this.#waiting === undefined && this.#inFlight === undefined) this.#turnEnd.schedule();
    return (this.#waiting ??= Promise.withResolvers()).promise;
  }

  /** Resolves to whether this node still led after the call, and has applied every entry that was committed before it. */
  confirm(): Promise<boolean> {
    if (this.#unconfirmed === undefined && !this.#isConfirming) this.#turnEnd.schedule();
    return (this.#unconfirmed ??= Promise.withResolvers()).promise;
  }

  /** Handles a frame from a direct link. */
  receive({ kind, number, value }: ReadFrame, from: LinkedProcess): void {
    const { node, nodeId, incarnation } = this.#deps;
    if (this.#isClosed) return;
    switch (kind) {
      case ReadKind.indexRequest:
        return this.#serve(from.nodeId, from.incarnation, value, (index) => {
          if (this.#sendFrame(from, { kind: ReadKind.indexReply, number, value: index })) return;
          this.#sendMessage(from.nodeId, { nonce: nonceOf(from.boot, number), index });
        });
      case ReadKind.indexReply:
        return number === this.#inFlight?.number ? this.#replied(value) : undefined;
      case ReadKind.roundRequest:
        if (!node.raft.mayConfirm(value) || this.#sendFrame(from, { kind: ReadKind.roundReply, number, value })) return;
        this.#sendMessage(from.nodeId, { nonce: from.boot, from: nodeId, incarnation, term: value, round: number });
        return;
      case ReadKind.roundReply:
        return node.confirmRound(from.nodeId, from.incarnation, value, number);
    }
  }

  /** All frames of one read are handled, so the replies to them need not wait for the end of the turn. */
  endBatch(): void {
    if (this.#hasReplied) this.#endTurn();
  }

  /** Fails the request in flight, because the role, the term or the leader has changed. */
  abort(): void {
    this.#end()?.resolve(false);
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription.unsubscribe();
    this.#watchdog?.();
    this.abort();
    this.#request();
    this.#unconfirmed?.resolve(false);
  }

  #endTurn(): void {
    this.#turnEnd.cancel();
    this.#hasReplied = false;
    this.#request();
    this.#startRound();
    this.#deps.transport.push();
  }

  #startRound(): void {
    const { node, applier, stopped } = this.#deps;
    const reads = this.#unconfirmed;
    if (reads === undefined || this.#isConfirming) return;
    this.#unconfirmed = undefined;
    this.#isConfirming = true;
    node.read((index) => {
      this.#isConfirming = false;
      if (this.#unconfirmed !== undefined) this.#turnEnd.schedule();
      if (index === undefined || applier.applied >= index) reads.resolve(index !== undefined && !stopped());
      else void applier.reached(index).then(() => reads.resolve(!stopped()));
    });
  }

  #request(): void {
    const { node: { raft: { leader, term } }, transport, clock, nodeId: from, incarnation, boot } = this.#deps;
    const reads = this.#waiting;
    if (reads === undefined || this.#inFlight !== undefined) return;
    this.#waiting = undefined;
    if (!this.isAvailable) return reads.resolve(false);
    const number = ++this.#requests;
    this.#inFlight = { number, sentAt: clock.now(), reads };
    if (this.#watchdog === undefined) this.#watch(this.#inFlight.sentAt + this.#timeout.value);
    if (transport.sendReadFrame(leader, { kind: ReadKind.indexRequest, number, value: term })) return;
    if (!this.#sendMessage(leader, { nonce: nonceOf(boot, number), from, incarnation, term })) this.abort();
  }

  #watch(at: Millis): void {
    this.#watchdog = this.#deps.clock.wakeAt(at, () => {
      this.#watchdog = undefined;
      const request = this.#inFlight;
      if (request === undefined) return;
      const deadline = request.sentAt + this.#timeout.value;
      if (deadline > at) return this.#watch(deadline);
      this.#end();
      this.#backOff(request.reads);
    });
  }

  /** Ends the request in flight, and returns its reads. */
  #end(): Reads | undefined {
    const request = this.#inFlight;
    this.#inFlight = undefined;
    if (request !== undefined) this.#timeout.took(this.#deps.clock.now() - request.sentAt);
    if (this.#waiting !== undefined) this.#turnEnd.schedule();
    return request?.reads;
  }

  #backOff(reads: Reads): void {
    this.#notBefore = this.#deps.clock.now() + BACKOFF;
    reads.resolve(false);
  }

  #receiveMessage({ buffer, payloadStart, payloadEnd }: Inbound): void {
    let received: ReadMessage;
    try {
      received = ReadMessage.decode(buffer, payloadStart, payloadEnd);
    } catch (error) {
      if (error instanceof Malformed) return;
      throw error;
    }
    const { node, boot } = this.#deps;
    const { nonce, from, incarnation, term, index, round } = received;
    if (round > 0) return nonce === boot ? node.confirmRound(from, incarnation, term, round) : undefined;
    if (from !== "") this.#serve(from, incarnation, term, (index) => this.#sendMessage(from, { nonce, index }));
    else if (this.#inFlight && nonce === nonceOf(boot, this.#inFlight.number)) this.#replied(index);
  }

  /** A held applier may be installing a snapshot, and the store then does not match the state. */
  #replied(index: number): void {
    const { applier, clock } = this.#deps;
    const reads = required(this.#end(), "the request in flight");
    const finish = () => reads.resolve(!this.#isClosed && !applier.isHeld && applier.applied >= index);
    if (index === 0) return reads.resolve(false);
    if (applier.applied >= index) return finish();
    const cancel = clock.wakeAt(clock.now() + APPLY_TIMEOUT, () => this.#backOff(reads));
    void applier.reached(index).then(() => (cancel(), finish()));
  }

  /** Replies to a follower's request with the read index, or with 0. */
  #serve(from: string, incarnation: string, term: number, reply: (index: number) => void): void {
    const { node, applier, prepare } = this.#deps;
    const finish = (index: number) => {
      if (this.#isClosed) return;
      if (index > 0 && node.raft.catchUp(from)) node.schedule();
      reply(index);
    };
    const decide = () => {
      const index = node.raft.leading ? node.raft.readIndexFor(from, incarnation, term) : undefined;
      if (index !== "needs round") finish(index ?? 0);
      else void this.confirm().then((leads) => finish(leads ? applier.applied : 0));
    };
    const prepared = node.raft.leading ? prepare() : undefined;
    if (isLater(prepared)) void prepared.then(decide);
    else decide();
  }

  #sendFrame({ nodeId, boot }: LinkedProcess, frame: ReadFrame): boolean {
    this.#hasReplied = true;
    this.#turnEnd.schedule();
    return this.#deps.transport.sendReadFrame(nodeId, frame, boot);
  }

  #sendMessage(to: string, content: Partial<ReadMessage>): boolean {
    const { bus, clusterId } = this.#deps;
    return bus.publish(encoder.encode(nodeSubject(clusterId, to, "r")), ReadMessage.encode(content));
  }
}

function nonceOf(boot: string, number: number): string {
  return `${boot}.${number}`;
}
