/** On the leader, handles join requests and the operator's requests to add and remove nodes. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { MemberChange } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { Text } from "../../protocol/errors.ts";
import type { Millis } from "../../protocol/units.ts";
import { type ChangeResult, isNodeId, memberOf, type MembershipChange, type Raft } from "../core/mod.ts";
import { addSubject, joinSubject, removeSubject } from "../wire/mod.ts";
import { JOIN_VERSION, JoinReply, JoinRequest, sumOf } from "./join_request.ts";

export interface MembershipServiceDependencies {
  readonly bus: MessageBus;
  readonly operators: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly boot: string;
  readonly allowAddRemoveNode: boolean;
  /** Requests a change from the core. Called only while this node leads. */
  change(change: MembershipChange): ChangeResult;
  status(): ReturnType<Raft["status"]>;
  leads(): boolean;
  /** Returns the incarnation with which a non-member was recently seen. */
  contacted(nodeId: string): string | undefined;
  stopped(): boolean;
}

/** The temporary refusals. A new leader, for example, does not know yet which members are alive. */
const PASSING_REASONS = new Set(["change pending", "term not committed", "transferring", "quorum at risk"]);
/** A change waits this long for temporary refusals to end, and as long again for its commit. */
const CHANGE_TIMEOUT: Millis = 2000;
/** A member that has been silent for this long may be replaced by a waiting node with the same id. */
const SILENCE_TICKS = 200;

export class MembershipService {
  readonly #deps: MembershipServiceDependencies;
  readonly #subscriptions: BusSubscription[];
  #operators: BusSubscription[] = [];

  constructor(deps: MembershipServiceDependencies) {
    this.#deps = deps;
    this.#subscriptions = [deps.bus.subscribe(joinSubject(deps.clusterId), (inbound) => this.#join(inbound))];
  }

  /** Only the leader subscribes to the operator's requests, so that they fail at once if there is no leader. */
  serve(leading: boolean): void {
    const { operators, clusterId, allowAddRemoveNode } = this.#deps;
    if (!allowAddRemoveNode || leading === this.#operators.length > 0) return;
    if (!leading) {
      for (const subscription of this.#operators.splice(0)) subscription.unsubscribe();
      return;
    }
    this.#operators = [
      operators.subscribe(addSubject(clusterId), (inbound) => this.#operator(inbound, "adding")),
      operators.subscribe(removeSubject(clusterId), (inbound) => this.#operator(inbound, "removing")),
    ];
  }

  close(): void {
    for (const subscription of [...this.#subscriptions, ...this.#operators]) subscription.unsubscribe();
  }

  #join(inbound: Inbound): void {
    if (!this.#deps.leads()) return;
    const reply = inbound.buffer.slice(inbound.replyStart, inbound.replyEnd);
    let request;
    try {
      request = JoinRequest.decode(inbound.buffer, inbound.payloadStart, inbound.payloadEnd);
    } catch {
      return;
    }
    // This node sent the request before it became leader.
    if (request.boot === this.#deps.boot) return;
    // The request was corrupted in transit; the node will repeat it.
    if ((request.version !== 0 || request.sum !== 0) && request.sum !== sumOf(request)) return;
    void this.#takeIn(request, reply);
  }

  async #takeIn(request: JoinRequest, reply: Uint8Array): Promise<void> {
    const { bus, nodeId, log } = this.#deps;
    const respond = (error: string, code: string) =>
      bus.publish(reply, JoinReply.encode({ error, code, identity: this.#deps.status().identity }));
    if (request.version !== JOIN_VERSION || request.incarnation === "") {
      respond(
        "this cluster does not speak the protocol of the joining server: Go and Deno nodes cannot be mixed",
        "refused",
      );
      return;
    }
    const { identity } = this.#deps.status();
    if (request.nodeId === nodeId) {
      return void respond(`node ID ${JSON.stringify(nodeId)} is in use by the leader`, "refused");
    }
    if (request.identity !== "" && request.identity !== identity) {
      return void respond(
        `the joining node belongs to cluster ${request.identity}, this one is ${identity}`,
        "refused",
      );
    }
    const error = await this.#change({ kind: "add", id: request.nodeId, incarnation: request.incarnation });
    if (error === undefined) log.notice(`Added node ${JSON.stringify(request.nodeId)}`);
    respond(error ?? "", error === undefined ? "" : "retry");
  }

  #operator(inbound: Inbound, what: MemberChange): void {
    const reply = inbound.buffer.slice(inbound.replyStart, inbound.replyEnd);
    const text = new TextDecoder().decode(inbound.buffer.subarray(inbound.payloadStart, inbound.payloadEnd));
    const force = text.endsWith(" force");
    const id = force ? text.slice(0, -6) : text;
    void this.order(what, id, force).then((error) => {
      const response = error === undefined ? "+OK" : `-ERR ${what} node ${JSON.stringify(id)}: ${error}`;
      if (reply.length > 0) this.#deps.operators.publish(reply, new TextEncoder().encode(response));
    });
  }

  /** Executes an operator's request. Returns the reason for a refusal. */
  async order(what: MemberChange, id: string, force: boolean): Promise<string | undefined> {
    const error = await this.#serveOperator(what, id, force);
    if (error !== undefined) this.#deps.log.error(`Error ${what} node ${JSON.stringify(id)}: ${error}`);
    else this.#deps.log.notice(`${what === "adding" ? "Added" : "Removed"} node ${JSON.stringify(id)}`);
    return error;
  }

  #serveOperator(what: MemberChange, id: string, force: boolean): Promise<string | undefined> {
    const { membership, peers } = this.#deps.status();
    const member = memberOf(membership.membership, id);
    if (what === "removing") {
      return member === undefined ? Promise.resolve(undefined) : this.#change({ kind: "remove", id, force });
    }
    if (!isNodeId(id)) return Promise.resolve("invalid node ID");
    const incarnation = this.#deps.contacted(id);
    // If the member is silent and another incarnation is waiting, the operator means that one.
    const isSilent = peers.some((peer) => peer.id === id && peer.silentTicks > SILENCE_TICKS);
    const another = incarnation !== undefined && incarnation !== member?.incarnation;
    if (member !== undefined && !(isSilent && another)) return Promise.resolve(undefined);
    if (incarnation === undefined && !force) {
      return Promise.resolve('no such node has contacted this cluster; start it first, or append " force"');
    }
    return this.#change({ kind: "add", id, incarnation: incarnation ?? "" });
  }

  /** Resolves with `undefined` when the change is committed, or with the reason why it is not. */
  async #change(change: MembershipChange): Promise<string | undefined> {
    const { clock } = this.#deps;
    const end = clock.now() + CHANGE_TIMEOUT;
    for (;;) {
      const result = this.#deps.change(change);
      if (result.kind === "unchanged") {
        // A repeated request may find its change appended but not yet committed.
        const { membership, hardState } = this.#deps.status();
        return await this.#committed(membership.index, hardState.term, end + CHANGE_TIMEOUT);
      }
      if (result.kind === "appended") return await this.#committed(result.index, result.term, end + CHANGE_TIMEOUT);
      if (!PASSING_REASONS.has(result.reason) || clock.now() >= end) return reasonText(result.reason);
      await sleep(clock, 20);
    }
  }

  async #committed(index: number, term: number, end: Millis): Promise<string | undefined> {
    for (;;) {
      const status = this.#deps.status();
      if (status.hardState.term === term && status.commit >= index) return undefined;
      const lost = status.hardState.term !== term || !this.#deps.leads() || this.#deps.stopped();
      if (lost) return Text.leadershipLost;
      if (this.#deps.clock.now() >= end) return "timed out waiting for a majority";
      await sleep(this.#deps.clock, 10);
    }
  }
}

function reasonText(reason: string): string {
  if (reason === "quorum at risk") {
    return 'too few of the remaining voters are alive and have disk space; append " force" to do it nevertheless';
  }
  return reason;
}
