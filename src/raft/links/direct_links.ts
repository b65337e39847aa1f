/** Manages this node's direct links. It publishes an offer, dials the other members, and accepts authenticated ones. */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import { dialInsistently } from "../../ports/insistent_dial.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import { type Address, type Connection, type Listener, NetworkFailed } from "../../ports/network.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { GrowingTimeout } from "../../protocol/growing_timeout.ts";
import type { Millis } from "../../protocol/units.ts";
import { readGreeting } from "./greeting.ts";
import { IncomingLink } from "./incoming_link.ts";
import { type Authenticated, LinkGuard, type LinkGuardDependencies } from "./link_guard.ts";
import { addressesOf, LINK_VERSION, LinkOffer, readOffer } from "./link_offer.ts";
import { OutgoingLink } from "./outgoing_link.ts";

export interface DirectLinksDependencies extends LinkGuardDependencies {
  /** The listen address. Port 0 selects any free port. */
  readonly listen: Address;
  readonly clock: Clock;
  readonly log: Log;
  readonly nodeId: string;
  isMember(id: string, incarnation: string): boolean;
  /** The offer has changed and should be announced again. */
  offerChanged(): void;
  /** A message has arrived. The receiver owns `bytes`. */
  message(bytes: Uint8Array, from: Offering): void;
  batchEnded(): void;
  /** A link to that node broke, so its process may be gone. */
  broken(nodeId: string): void;
}

/** The part of another process's presence that links need. */
export interface Offering {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly boot: string;
  readonly link: Uint8Array;
}

interface Peer extends Offering {
  readonly offer: LinkOffer;
  outgoing: OutgoingLink | undefined;
  incoming: IncomingLink | undefined;
  isDialled: boolean;
  linkedAt: Millis;
  /** The time of the next dial attempt. The backoff after the next failure is kept below. */
  retryAt: Millis;
  pause: Millis;
  heardAt: Millis;
}

/** The interval at which missing links are dialled and existing ones are checked. */
const ROUND_INTERVAL: Millis = 500;
/** A link is closed after the peer has been silent for this long. */
const TIMEOUT: Millis = 1000;
const DIAL_TIMEOUT: Millis = 1000;
/** An encrypted link takes several round trips to prove itself. */
const PROOF_TIMEOUT: Millis = 1000, PROOF_TIMEOUT_MAX: Millis = 8000;
const FIRST_PAUSE: Millis = 100;
const LONGEST_PAUSE: Millis = 30_000;
/** The backoff is reset for a peer that was absent for this long, because it may be reachable now. */
const ABSENCE: Millis = 3_000;
/** A link that lasted this long is redialled without backoff. */
const GOOD_LIFE: Millis = 1000;
/** Limits the unauthenticated connections; further ones are closed. */
const MAX_UNAUTHENTICATED = 16;
const GONE = ["ECONNRESET", "ECONNABORTED", "ECLOSED", "EPIPE", "ETIMEDOUT"];
const MAX_PEERS = 100;
/** The pause after a failed accept, for example when file descriptors run out. */
const ACCEPT_PAUSE: Millis = 1000;

export class DirectLinks {
  readonly #deps: DirectLinksDependencies;
  readonly #guard: LinkGuard;
  readonly #peers = new Map<string, Peer>();
  readonly #refusals: LimitedLog;
  readonly #proofTimeout = new GrowingTimeout(PROOF_TIMEOUT, PROOF_TIMEOUT_MAX);
  #listener: Listener | undefined;
  #isOpening = false;
  #unauthenticated = 0;
  #isClosed = false;
  #cancel: Cancel = () => {};
  /** The offer that this node includes in its presence. */
  offer: Uint8Array;

  constructor(deps: DirectLinksDependencies) {
    this.#deps = deps;
    this.#guard = new LinkGuard(deps);
    this.#refusals = new LimitedLog(deps.log, deps.clock, "refused direct links");
    this.offer = this.#offering([], 0);
  }

  /** Handles another process's presence. A node starts to listen only once it has a peer. */
  heard(other: Offering): void {
    const { nodeId, boot, link } = other;
    if (nodeId === this.#deps.nodeId || this.#isClosed) return;
    const now = this.#deps.clock.now();
    const known = this.#peers.get(nodeId);
    const offer = readOffer(link);
    if (offer === undefined) return known?.boot === boot ? undefined : this.#forget(nodeId);
    this.#open();
    if (known?.boot === boot) {
      if (known.offer.port !== offer.port) this.#peers.set(nodeId, Object.assign(known, { offer }));
      if (now - known.heardAt >= ABSENCE) Object.assign(known, { retryAt: now, pause: FIRST_PAUSE });
      known.heardAt = now;
    } else {
      this.#forget(nodeId);
      if (this.#peers.size >= MAX_PEERS) this.#forget(this.#peers.keys().next().value!);
      this.#peers.set(nodeId, {
        ...{ nodeId, boot, link, offer, incarnation: other.incarnation, isDialled: false },
        ...{ outgoing: undefined, incoming: undefined },
        ...{ linkedAt: Infinity, retryAt: 0, pause: FIRST_PAUSE, heardAt: now },
      });
    }
    this.#dialMissing();
  }

  /** Queues a message for the next {@link push}. Returns false if there is no link. */
  send(to: string, message: readonly Uint8Array[]): boolean {
    return this.#peers.get(to)?.outgoing?.send(message) ?? false;
  }

  /** Returns the process that {@link send} reaches, and its offer. */
  processAt(nodeId: string): (Offering & { readonly offer: LinkOffer }) | undefined {
    const peer = this.#peers.get(nodeId);
    return peer?.outgoing === undefined ? undefined : peer;
  }

  push(): void {
    for (const peer of this.#peers.values()) peer.outgoing?.push();
  }

  /** Pings the peer. */
  ask(nodeId: string): void {
    this.#peers.get(nodeId)?.outgoing?.ask();
  }

  /** Returns how long a ping to the peer has been unanswered, or 0. */
  silence(nodeId: string): Millis {
    return this.#peers.get(nodeId)?.outgoing?.silence ?? 0;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel();
    this.#refusals.close();
    this.#listener?.close();
    for (const nodeId of [...this.#peers.keys()]) this.#forget(nodeId);
  }

  #forget(nodeId: string): void {
    const peer = this.#peers.get(nodeId);
    this.#peers.delete(nodeId);
    peer?.outgoing?.close();
    peer?.incoming?.close();
  }

  #offering(hosts: readonly string[], port: number): Uint8Array {
    const { offered } = this.#guard;
    return LinkOffer.encode({
      ...offered,
      version: LINK_VERSION,
      port,
      hosts: hosts.join(","),
      reads: true,
      appends: true,
    });
  }

  /** Starts to listen, unless it already does. */
  #open(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    this.#round();
    void this.#listen();
  }

  async #listen(): Promise<void> {
    const { network, listen, log } = this.#deps;
    try {
      const listener = await network.listen(listen);
      if (this.#isClosed) return listener.close();
      this.#listener = listener;
      const { host, port } = listener.address;
      const own = network.addresses();
      const isAny = host === "0.0.0.0" || host === "::";
      this.offer = this.#offering(!isAny ? [host] : own.length > 0 ? own : ["127.0.0.1"], port);
      this.#deps.offerChanged();
      await this.#accept(listener);
    } catch (error) {
      const where = hostPort(listen.host, listen.port);
      log.warn(`no direct links from other nodes to this one, they use NATS: ${where}: ${(error as Error).message}`);
    }
  }

  async #accept(listener: Listener): Promise<void> {
    while (!this.#isClosed) {
      let connection: Connection | undefined;
      try {
        connection = await listener.accept();
      } catch {
        await sleep(this.#deps.clock, ACCEPT_PAUSE);
        continue;
      }
      if (connection === undefined) return;
      if (this.#unauthenticated >= MAX_UNAUTHENTICATED) {
        this.#refuse(connection, "too many connections that have proved nothing yet");
        void connection.close();
      } else void this.#admit(connection);
    }
  }

  /** Never rejects. */
  async #admit(raw: Connection): Promise<void> {
    const { clock, message, batchEnded } = this.#deps;
    this.#unauthenticated++;
    const proved = await this.#inTime(raw, this.#authenticate(raw));
    this.#unauthenticated--;
    if (proved === undefined) return void raw.close();
    const { peer, connection, seal } = proved;
    if (this.#peers.get(peer.nodeId) !== peer) return void connection.close();
    peer.incoming?.close();
    const link = peer.incoming = new IncomingLink({
      connection,
      clock,
      seal,
      batchEnded,
      message: (bytes) => message(bytes, peer),
      broken: (fault) => {
        if (peer.incoming === link) peer.incoming = undefined;
        if (fault !== undefined) {
          this.#deps.log.error(`direct link from node ${JSON.stringify(peer.nodeId)} closed: ${fault}`);
        }
        this.#deps.broken(peer.nodeId);
      },
    });
  }

  /** A timeout, or a peer that leaves or is not known yet, is not logged: a busy node does that, and dials again. */
  async #authenticate(raw: Connection): Promise<(Authenticated & { readonly peer: Peer }) | undefined> {
    const refusal = "it did not prove to be a node of this cluster";
    const greeting = await readGreeting(raw);
    if (greeting === undefined) return void this.#refuse(raw, refusal);
    const peer = [...this.#peers.values()].find(({ boot }) => boot === greeting.boot);
    if (peer === undefined || this.#deps.identity() === "") return undefined;
    try {
      const proved = await this.#guard.accept(raw, peer, greeting.handshake);
      return proved === undefined ? void this.#refuse(raw, refusal) : { ...proved, peer };
    } catch (error) {
      const isGone = error instanceof NetworkFailed && GONE.includes(error.code);
      return isGone ? undefined : void this.#refuse(raw, `${refusal}: ${(error as Error).message}`);
    }
  }

  #refuse({ remote }: Connection, reason: string): void {
    if (!this.#isClosed) {
      this.#refusals.error(() => `${hostPort(remote.host, remote.port)} - no direct link: ${reason}`);
    }
  }

  /** Returns `undefined` if the handshake fails or times out, which makes the connection unusable. */
  async #inTime<T>(connection: Connection, proof: Promise<T | undefined>): Promise<T | undefined> {
    const { clock } = this.#deps;
    const begunAt = clock.now();
    const cancel = clock.wakeAt(begunAt + this.#proofTimeout.value, () => void connection.close());
    try {
      return await proof;
    } catch {
      return undefined;
    } finally {
      cancel();
      this.#proofTimeout.took(clock.now() - begunAt);
    }
  }

  #round(): void {
    const { clock } = this.#deps;
    for (const { outgoing } of this.#peers.values()) {
      if (outgoing === undefined) continue;
      if (outgoing.silence >= TIMEOUT) this.#drop(outgoing);
      else outgoing.ask();
    }
    this.#dialMissing();
    this.#cancel = clock.wakeAt(clock.now() + ROUND_INTERVAL, () => this.#round());
  }

  #drop(silent: OutgoingLink): void {
    silent.close();
    for (const peer of this.#peers.values()) {
      if (peer.outgoing !== silent) continue;
      this.#deps.log.notice(`direct link to node ${JSON.stringify(peer.nodeId)} closed: the node does not respond`);
      this.#unlinked(peer);
    }
  }

  #dialMissing(): void {
    const { clock, identity, isMember } = this.#deps;
    if (identity() === "") return;
    for (const peer of this.#peers.values()) {
      const isDue = !peer.isDialled && clock.now() >= peer.retryAt && peer.offer.port > 0;
      if (isDue && isMember(peer.nodeId, peer.incarnation)) void this.#dial(peer);
    }
  }

  /** Never rejects. */
  async #dial(peer: Peer): Promise<void> {
    const { clock, log } = this.#deps;
    peer.isDialled = true;
    for (const address of addressesOf(peer.offer)) {
      if (this.#peers.get(peer.nodeId) !== peer) return;
      const found = await this.#reach(peer, address);
      if (found === undefined) continue;
      const { connection, seal } = found;
      if (this.#peers.get(peer.nodeId) !== peer) return void connection.close();
      peer.linkedAt = clock.now();
      log.debug(`direct link to node ${JSON.stringify(peer.nodeId)} at ${hostPort(address.host, address.port)}`);
      const link = peer.outgoing = new OutgoingLink({
        connection,
        clock,
        seal,
        broken: () => {
          if (peer.outgoing === link) this.#unlinked(peer);
          this.#deps.broken(peer.nodeId);
        },
      });
      return;
    }
    this.#unlinked(peer);
  }

  async #reach(peer: Peer, address: Address): Promise<Authenticated | undefined> {
    const { network, clock } = this.#deps;
    try {
      const connection = await dialInsistently({ network, clock }, address, { timeout: DIAL_TIMEOUT });
      const proved = await this.#inTime(connection, this.#guard.dial(connection, peer));
      if (proved !== undefined) return proved;
      void connection.close();
    } catch {
      // The peer is unreachable at this address.
    }
    return undefined;
  }

  /** Schedules the next dial attempt, with growing backoff. */
  #unlinked(peer: Peer): void {
    const now = this.#deps.clock.now();
    if (now - peer.linkedAt > GOOD_LIFE) peer.pause = FIRST_PAUSE;
    Object.assign(peer, { outgoing: undefined, isDialled: false, linkedAt: Infinity, retryAt: now + peer.pause });
    peer.pause = Math.min(2 * peer.pause, LONGEST_PAUSE);
  }
}
