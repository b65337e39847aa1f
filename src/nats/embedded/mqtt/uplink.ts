/**
 * This node's link to the broker with the highest term, in this process or on another node. On each new link the
 * connections attach again.
 */
import type { Cancel } from "../../../ports/clock.ts";
import { NODE_TIMEOUT, type NodeLink, type NodeListener } from "../../../ports/mqtt.ts";
import { type BrokerEvent, type NodeEvent, type NodeRequest, textOf } from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type NodeChannel, TICK } from "./node_channel.ts";

/** A link is kept for this silence. After it, another broker is accepted whatever its term. */
const SUSPECT_TIME: Millis = 2_000;
/** The node closes its connections before the broker would publish their wills. */
const GIVE_UP_TIME: Millis = NODE_TIMEOUT - 2 * TICK;

/** A connection, as its node's link sees it. */
export interface Attachment {
  /** Whether a DISCONNECT has cancelled a will, and the broker has yet to record that. */
  readonly isCancellingWill: boolean;
  /** Whether its CONNECT has a will and has not been sent. Such a request cannot be repeated to another broker. */
  readonly hasUnsentWill: boolean;
  /** Claims the session again, and repeats the requests that have no reply. */
  attach(): void;
  /** Sends what it has held during a pause. */
  resume(): void;
  received(event: BrokerEvent): void;
  /** The broker of a new term has appeared. It is not to blame for the time that requests have waited so far. */
  brokerChanged(): void;
  /** No broker has been reachable for too long. */
  stranded(): void;
}

interface LocalBroker {
  readonly term: number;
  readonly listener: NodeListener;
}

interface Current {
  readonly broker: LocalBroker | string;
  readonly term: number;
  send(request: NodeRequest): void;
  heartbeat(): void;
  close(): void;
}

export class Uplink {
  /** By connection id. A closed connection stays until the broker knows how it has ended. */
  readonly attachments = new Map<number, Attachment>();
  /** The size of the requests without a reply, of all connections. */
  pendingBytes = 0;
  /** Above this {@link pendingBytes}, a connection is not read while it has such a request. */
  pendingLimit = Infinity;
  readonly #channel: NodeChannel | undefined;
  readonly #identity: { readonly node: string; readonly process: string };
  #local: LocalBroker | undefined;
  #current: Current | undefined;
  /** Set while the current link is paused, and until the next one: the nodes that the next broker must wait for. */
  #pausedWith: readonly string[] | undefined;
  #attempts = 0;
  #highestTerm = -Infinity;
  /** Since the last frame of any broker. */
  #silentTicks = 0;
  /** Since the last frame of the current link, or since it was opened. */
  #linkSilentTicks = 0;

  /** `channel` is absent on a server without routes. */
  constructor(channel: NodeChannel | undefined, identity: { readonly node: string; readonly process: string }) {
    this.#channel = channel;
    this.#identity = identity;
    channel?.listen((term, from) => this.#consider(from, Number(textOf(term))), channel.beacons);
  }

  /** Whether a broker takes numbered requests and messages with QoS 0. Otherwise the connections hold them. */
  get isOpen(): boolean {
    return this.#current !== undefined && this.#pausedWith === undefined;
  }

  /** Returns `false` if there is no link. Even otherwise the request may be lost with its link. */
  send(request: NodeRequest): boolean {
    this.#current?.send(request);
    return this.#current !== undefined;
  }

  /** Offers the broker of this process until it is cancelled. */
  offerLocal(term: number, listener: NodeListener): Cancel {
    const local = this.#local = { term, listener };
    this.#consider(local, term);
    return () => {
      if (this.#local === local) this.#local = undefined;
      if (this.#current?.broker === local) this.#drop();
    };
  }

  tick(): void {
    if (this.#local !== undefined) this.#consider(this.#local, this.#local.term);
    this.#silentTicks++;
    this.#linkSilentTicks++;
    this.#current?.heartbeat();
    if (this.#silentTicks * TICK < GIVE_UP_TIME) return;
    if (this.#isSuspect) this.#drop();
    for (const attachment of [...this.attachments.values()]) attachment.stranded();
  }

  get #isSuspect(): boolean {
    return this.#linkSilentTicks * TICK >= SUSPECT_TIME;
  }

  #heard(): void {
    this.#silentTicks = this.#linkSilentTicks = 0;
  }

  #consider(broker: LocalBroker | string, term: number): void {
    const current = this.#current;
    if (current?.broker === broker) return;
    if (current !== undefined && term <= current.term && !this.#isSuspect) return;
    this.#drop();
    this.#linkSilentTicks = 0;
    const isNewTerm = term > this.#highestTerm;
    // Once per term, so that links that never work do not keep a client from trying another node.
    if (isNewTerm) { for (const attachment of this.attachments.values()) attachment.brokerChanged(); }
    this.#highestTerm = Math.max(this.#highestTerm, term);
    this.#current = typeof broker === "string" ? this.#openRemote(broker, term) : this.#openLocal(broker);
    const awaited = this.#pausedWith ?? [];
    this.#pausedWith = undefined;
    this.send({ kind: "hello", ...this.#identity, attempt: ++this.#attempts, awaited });
    // After a partition, beacons of a known term may be those of a broker that has stopped. Wills wait for its reply.
    const holdsWills = typeof broker === "string" && !isNewTerm;
    for (const attachment of [...this.attachments.values()]) {
      if (!holdsWills || !attachment.hasUnsentWill) attachment.attach();
    }
    this.send({ kind: "attached" });
  }

  #drop(): void {
    const current = this.#current;
    this.#current = undefined;
    current?.close();
  }

  #openLocal(broker: LocalBroker): Current {
    const link: NodeLink = {
      node: this.#identity.node,
      backlog: 0,
      send: (event) => this.#current === current && this.#dispatch(event),
    };
    const current: Current = {
      ...{ broker, term: broker.term },
      send: (request) => broker.listener.received(link, request),
      heartbeat: () => this.#heard(),
      close: () => broker.listener.closed(link, false),
    };
    this.#heard();
    return current;
  }

  #openRemote(broker: string, term: number): Current | undefined {
    const channel = this.#channel;
    if (channel === undefined) return undefined;
    let hasReplied = false;
    const address = channel.listen((frame) => {
      const events = end.receive(frame);
      if (events === undefined) return this.#drop();
      this.#heard();
      if (!hasReplied) this.#sendWills();
      hasReplied = true;
      for (const event of events) this.#dispatch(event);
    });
    const end = channel.open<NodeRequest, NodeEvent>(broker, address);
    // The new broker gets some time to reply, but a link that never works must not keep the connections open.
    this.#silentTicks = Math.min(this.#silentTicks, GIVE_UP_TIME / TICK - 2);
    return { broker, term, send: end.send, heartbeat: end.heartbeat, close: () => channel.stopListening(address) };
  }

  #sendWills(): void {
    for (const attachment of this.attachments.values()) if (attachment.hasUnsentWill) attachment.attach();
  }

  #dispatch(event: NodeEvent): void {
    if (event.kind === "pause") {
      this.#pausedWith = event.nodes;
      this.send({ kind: "paused", round: event.round });
    } else if (event.kind === "resume") {
      this.#pausedWith = undefined;
      for (const attachment of [...this.attachments.values()]) attachment.resume();
    } else this.attachments.get(event.connection)?.received(event);
  }
}
