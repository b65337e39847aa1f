/**
 * Linearizable reads on followers. A follower asks the leader for its commit index, with one request for all reads that
 * are waiting, and applies the log up to that index.
 *
 * - A read joins only a request that is sent after the read has arrived.
 * - The leader replies only if a quorum was in its term after that. The request itself proves this for its sender, so in
 *   a cluster of three the leader needs no heartbeat round.
 * - A reply counts only for the request whose nonce it repeats. No clock is involved.
 */
import { AtTurnEnd, type Cancel, type Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { type Message, message, string, uint64 } from "../../protocol/schema.ts";
import type { Millis } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/varint.ts";
import type { Raft } from "../core/mod.ts";
import { nodeSubject } from "../wire/mod.ts";

const REPLY_TIMEOUT: Millis = 250;
/** The leader sends the missing entries with its reply, so a follower that takes longer is lagging. */
const APPLY_TIMEOUT: Millis = 50;
/** After a timeout, reads are left to the leader for this long. */
const BACKOFF: Millis = 1_000;

/** A request names its sender. A reply does not, and its index is 0 if the leader refuses. */
const ReadMessage = message({
  nonce: string(1),
  from: string(2),
  incarnation: string(3),
  term: uint64(4),
  index: uint64(5),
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
  readonly node: {
    readonly raft: Pick<Raft, "role" | "leader" | "term" | "leading" | "readIndexFor" | "catchUp">;
    /** Confirms the leadership with a heartbeat round, and returns the commit index. */
    read(): Promise<number | undefined>;
    schedule(): void;
  };
  readonly applier: { readonly applied: number; readonly isHeld: boolean; reached(index: number): Promise<void> };
  /** On the leader, commits what it has accepted and not yet proposed. */
  prepare(): Promise<void>;
}

export class ReadIndex {
  readonly #deps: ReadIndexDependencies;
  readonly #subscription: BusSubscription;
  readonly #nextRequest: AtTurnEnd;
  /** The reads that wait for the next request. */
  #waiting: PromiseWithResolvers<boolean> | undefined;
  #inFlight: { readonly nonce: string; readonly cancel: Cancel; resolve(isCurrent: boolean): void } | undefined;
  #requests = 0;
  #notBefore: Millis = -Infinity;
  #isClosed = false;

  constructor(deps: ReadIndexDependencies) {
    this.#deps = deps;
    this.#nextRequest = new AtTurnEnd(deps.clock, () => this.#request());
    this.#subscription = deps.bus.subscribe(
      nodeSubject(deps.clusterId, deps.nodeId, "r"),
      (each) => this.#receive(each),
    );
  }

  /** Whether {@link catchUp} is likely to succeed. */
  get isAvailable(): boolean {
    const { node: { raft }, applier, clock } = this.#deps;
    return !this.#isClosed && raft.role === "follower" && raft.leader !== "" && !applier.isHeld &&
      clock.now() >= this.#notBefore;
  }

  /** Resolves to whether this follower has applied every entry that was committed before the call. */
  catchUp(): Promise<boolean> {
    if (this.#inFlight === undefined) this.#nextRequest.schedule();
    return (this.#waiting ??= Promise.withResolvers()).promise;
  }

  /** Fails the request in flight, because the role, the term or the leader has changed. */
  abort(): void {
    this.#end()?.(false);
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription.unsubscribe();
    this.abort();
    this.#request();
  }

  #request(): void {
    const { node: { raft }, clock, nodeId: from, incarnation, boot } = this.#deps;
    const reads = this.#waiting;
    if (reads === undefined || this.#inFlight !== undefined) return;
    this.#waiting = undefined;
    if (!this.isAvailable) return reads.resolve(false);
    const nonce = `${boot}.${++this.#requests}`;
    const cancel = clock.wakeAt(clock.now() + REPLY_TIMEOUT, () => this.#backOff(this.#end()!));
    this.#inFlight = { nonce, cancel, resolve: reads.resolve };
    if (!this.#send(raft.leader, { nonce, from, incarnation, term: raft.term })) this.abort();
  }

  /** Ends the request in flight, and returns the function that resolves its reads. */
  #end(): ((isCurrent: boolean) => void) | undefined {
    const request = this.#inFlight;
    this.#inFlight = undefined;
    request?.cancel();
    if (this.#waiting !== undefined) this.#nextRequest.schedule();
    return request?.resolve;
  }

  #backOff(resolve: (isCurrent: boolean) => void): void {
    this.#notBefore = this.#deps.clock.now() + BACKOFF;
    resolve(false);
  }

  #receive({ buffer, payloadStart, payloadEnd }: Inbound): void {
    let received: ReadMessage;
    try {
      received = ReadMessage.decode(buffer, payloadStart, payloadEnd);
    } catch (error) {
      if (error instanceof Malformed) return;
      throw error;
    }
    if (received.from !== "") void this.#reply(received);
    else if (received.nonce === this.#inFlight?.nonce) this.#applyThrough(received.index, this.#end()!);
  }

  /** A held applier may be installing a snapshot, and the store then does not match the state. */
  #applyThrough(index: number, resolve: (isCurrent: boolean) => void): void {
    const { applier, clock } = this.#deps;
    const finish = () => resolve(!this.#isClosed && !applier.isHeld && applier.applied >= index);
    if (index === 0) return resolve(false);
    if (applier.applied >= index) return finish();
    const cancel = clock.wakeAt(clock.now() + APPLY_TIMEOUT, () => this.#backOff(resolve));
    void applier.reached(index).then(() => (cancel(), finish()));
  }

  async #reply({ nonce, from, incarnation, term }: ReadMessage): Promise<void> {
    const { node, prepare } = this.#deps;
    if (node.raft.leading) await prepare();
    if (this.#isClosed) return;
    const index = node.raft.leading ? node.raft.readIndexFor(from, incarnation, term) : undefined;
    const confirmed = (index === "needs round" ? await node.read() : index) ?? 0;
    if (this.#isClosed) return;
    if (confirmed > 0 && node.raft.catchUp(from)) node.schedule();
    this.#send(from, { nonce, index: confirmed });
  }

  #send(to: string, content: Partial<ReadMessage>): boolean {
    const { bus, clusterId } = this.#deps;
    return bus.publish(encoder.encode(nodeSubject(clusterId, to, "r")), ReadMessage.encode(content));
  }
}
