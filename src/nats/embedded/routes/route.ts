/** A route to another server: its identity, its interest, and the delivery of messages to it. */
import { GrowingTimeout } from "../../../protocol/growing_timeout.ts";
import { accountOnRoute } from "./account_names.ts";
import { type ByteText, byteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { Connection } from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import { routeVerbs } from "../../wire/verbs.ts";
import type { Account, OwnInterest, ServerLink } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { slowDown } from "../output/mod.ts";
import { type MessageVerbs, PeerInterests, writePeerMessage, writeProvenance } from "../peers/mod.ts";
import { ROUTE_BUFFERS, Session } from "../sessions/mod.ts";
import type { Interest } from "../subjects/mod.ts";
import { untraced } from "../messages/trace_headers.ts";
import type { RouteHost } from "./route_host.ts";
import { type PeerConnect, type PeerInfo, receivedLine, UNKNOWN_ROUTE } from "./route_info.ts";
import { announceAll, interestLine } from "./route_interest.ts";
import type { RoutePermissions } from "./route_permissions.ts";
import { RouteStream } from "./route_stream.ts";
import type { RouteView } from "./route_table.ts";
import type { RouteUrl } from "./route_urls.ts";
import { yieldToInput } from "../../../ports/time_slices.ts";

const PINGS = { first: 1_000, longestInterval: 30_000, roundTripAge: 0 } satisfies Record<string, Millis>;
const PROBE_TIMEOUT: Millis = 500, PROBE_TIMEOUT_MAX: Millis = 2_000;
/** A working route has a probe or its reply in each direction well within this time. */
const SILENCE_MAX: Millis = 2 * PROBE_TIMEOUT_MAX;
/** The pending bytes at which a route is closed. It is then dialed again, and all interest is sent again. */
const MAX_PENDING = 512 * 1024 * 1024;

/** The limits of a connection until it is registered as a route. */
const UNAUTHENTICATED_LIMITS = { maxPayload: 1 << 20, maxControlLine: 1 << 20 };
/** The limits of a registered route. Payloads are unlimited, because the peer has applied its own limit. */
const PEER_LIMITS = { maxPayload: Infinity, maxControlLine: 16 << 20 };

/** What a route needs from its mesh. */
export interface RouteMesh {
  readonly permissions: RoutePermissions;
  /** The authentication timeout for dialing servers; `undefined` if they need no credentials. */
  readonly authTimeout: Millis | undefined;
  /** Returns this server's first lines, once it knows the peer or has waited for it in vain. */
  hello(session: Route): Uint8Array;
  admits(session: Route, connect: PeerConnect): Awaitable<boolean>;
  /** Compares cluster names after CONNECT. Returns `false` if the route was closed for a mismatch. */
  named(session: Route, connect: PeerConnect): boolean;
  /** Resumes the route to this server on the session's connection. The peer has received `received` bytes. */
  resume(session: Route, serverId: string, received: number): Promise<void> | void;
  informed(session: Route, info: PeerInfo): void;
  closed(session: Route, reason: string): void;
}

export abstract class Route extends Session<RouteHost> implements ServerLink, RouteView {
  readonly relation = "member";
  readonly leafCluster = NO_BYTES;
  readonly mesh: RouteMesh;
  readonly stream: RouteStream;
  /** Where it was dialed; `undefined` when the other server did. */
  readonly dialed: RouteUrl | undefined;
  /** The configured routes that this connection serves. They are dialed again when it is lost. */
  readonly configured = new Set<RouteUrl>();
  /** The peer's INFO; `undefined` until it arrives. */
  peer: PeerInfo | undefined = undefined;
  /** Whether it is the route to its peer. */
  registered = false;
  /** When it was registered, on the monotonic clock. */
  registeredAt: Millis = 0;
  /** When the unanswered probe was sent, and when the last reply arrived, on the monotonic clock. */
  askedAt: Millis | undefined = undefined;
  repliedAt: Millis;
  /** After this time without a reply, another connection is tried. */
  readonly probeTimeout = new GrowingTimeout(PROBE_TIMEOUT, PROBE_TIMEOUT_MAX);
  protected readonly wanted: PeerInterests;
  readonly #verbs = new Map<string, MessageVerbs>();
  #hasSentInfo = false;
  #mustSayWho: boolean;

  constructor(connection: Connection, server: RouteHost, mesh: RouteMesh, dialed: RouteUrl | undefined) {
    const kind = { verbs: routeVerbs, limits: UNAUTHENTICATED_LIMITS, buffers: ROUTE_BUFFERS, pings: PINGS };
    const stream = new RouteStream(connection, server);
    super(server.nextConnectionId(), stream, server, kind);
    this.outbox.countIn(server.peerOutput);
    this.mesh = mesh;
    this.stream = stream;
    this.repliedAt = server.clock.now();
    this.dialed = dialed;
    if (dialed?.configured === true) this.configured.add(dialed);
    this.wanted = new PeerInterests(this, (subject) => mesh.permissions.mayHonour(subject));
    this.#mustSayWho = dialed === undefined && mesh.authTimeout !== undefined;
  }

  get remoteId(): string {
    return this.peer?.serverId ?? "";
  }

  get remoteName(): string {
    return this.peer?.serverName ?? "";
  }

  get didSolicit(): boolean {
    return this.dialed !== undefined;
  }

  get isConfigured(): boolean {
    return this.configured.size > 0;
  }

  get host(): string {
    return this.connection.remote.host;
  }

  get port(): number {
    return this.connection.remote.port;
  }

  /** Whether the probes have stopped arriving. Only a resumable route has them. */
  get isInterrupted(): boolean {
    return this.stream.isResumable && this.stream.silence > SILENCE_MAX;
  }

  get isCrowded(): boolean {
    return this.server.peerOutput.isCrowded;
  }

  get pendingBytes(): number {
    return this.outbox.pending;
  }

  get interests(): readonly Interest[] {
    return [...this.wanted];
  }

  /** Serves the peer until the connection closes. With `sendsInfoFirst`, this server does not wait for the peer's INFO. */
  async run(sendsInfoFirst: boolean): Promise<void> {
    this.server.log.notice(`${this} - Route connection created`);
    if (sendsInfoFirst) this.sendInfo();
    if (this.#mustSayWho) this.expectIdentity(this.mesh.authTimeout!);
    await this.serve();
  }

  /** Sends this server's first lines. Idempotent. */
  sendInfo(): void {
    if (this.#hasSentInfo) return;
    this.#hasSentInfo = true;
    this.write(this.mesh.hello(this));
  }

  get accountName(): string {
    return "";
  }

  override get pingable(): boolean {
    return !this.#mustSayWho;
  }

  override ping(): void {
    this.sendInfo();
    super.ping();
  }

  /** Makes this connection the route to its peer. */
  register(): void {
    this.registered = true;
    this.registeredAt = this.server.clock.now();
    this.parser.limits = PEER_LIMITS;
    // The prefixes depend on the peer's INFO.
    this.#verbs.clear();
  }

  /** Probes the peer. */
  ask(): void {
    this.askedAt = this.server.clock.now();
    this.ping();
  }

  /** Called when the peer confirms received bytes. */
  protected replied(): void {
    this.repliedAt = this.server.clock.now();
    const delay = this.repliedAt - (this.askedAt ?? -Infinity);
    // A longer delay was an outage, and says nothing about the line.
    if (delay < PROBE_TIMEOUT_MAX) this.probeTimeout.took(delay);
    this.askedAt = undefined;
  }

  /** Resumes on another connection; see {@link RouteStream.resume}. If that is impossible, the route is closed. */
  resume(connection: Connection, from: number, ahead?: Uint8Array): void {
    if (this.stream.canResume(from)) {
      this.stream.resume(connection, from, ahead);
      this.replied();
      this.server.log.notice(`${this} - Route goes on over another connection`);
    } else {
      void connection.close();
      this.close("Stale Connection");
    }
  }

  /** Resumes this route on the connection of a new session, as the peer has requested there. */
  async takeOver(session: Route, from: number): Promise<void> {
    // That session's output must be written first.
    await session.outbox.drained(1);
    if (session.closed) return;
    const connection = session.stream.detach();
    session.close("Route Resumed");
    // The peer gets no confirmations only because this side lags with reading.
    if (!this.stream.isWaiting) return void connection.close();
    try {
      await connection.write(receivedLine(this.stream.canResume(from) ? this.stream.hold() : UNKNOWN_ROUTE));
    } catch {
      // The peer will try again.
      void connection.close();
      return this.stream.release();
    }
    this.resume(connection, from);
  }

  /** Called when the peer is authenticated. */
  protected admitted(): void {
    this.#mustSayWho = false;
  }

  /** Sends all local interest to the peer. */
  announceInterest(): void {
    const { clock, accounts } = this.server;
    const pause = async () => {
      await this.outbox.drained(1 << 20);
      await yieldToInput(clock);
      return !this.closed;
    };
    void announceAll(
      accounts.values(),
      { ...this.peer!, permissions: this.mesh.permissions },
      (bytes) => this.write(bytes),
      pause,
    );
  }

  /** Sends one change of interest to the peer. */
  announceChange(account: Account, interest: OwnInterest): void {
    if (!this.mesh.permissions.mayTell(interest.subject)) return;
    const line = interestLine(account, interest, this.peer!);
    if (line !== "") this.write(latin1Bytes(line));
  }

  permits(message: Message): boolean {
    return this.mesh.permissions.mayExport(message);
  }

  get traces(): boolean {
    return this.peer?.traces === true && this.peer.headers;
  }

  send(account: string, message: Message, queues: readonly string[], isTraced = false): boolean {
    if (message.headerSize > 0 && !isTraced) message = untraced(message);
    if (this.closed || !this.permits(message)) return false;
    const overflow = this.#overflowBy(message);
    if (overflow !== undefined) {
      this.server.log.warn(`${this} - Slow Consumer Detected: ${overflow}`);
      this.close("Slow Consumer (Pending Bytes)");
      return false;
    }
    if (this.peer?.takesProvenance === true) writeProvenance(this.outbox, message, message.provenance);
    writePeerMessage(
      this.outbox,
      this.#verbsFor(account, message.leafCluster),
      message,
      queues,
      this.peer?.headers === true,
    );
    this.received(message.size);
    if (!this.outbox.dirty) this.server.turn.mark(this.outbox);
    slowDown(this, message, this.server.limits.maxPending);
    return true;
  }

  /** A route cannot skip a message. Unless it is stalled or far behind, it goes on although others have taken the memory. */
  #overflowBy({ size }: Message): string | undefined {
    const { outbox, server: { peerOutput, clock, limits } } = this;
    if (outbox.pending > MAX_PENDING) return `MaxPending of ${MAX_PENDING} Exceeded`;
    if (peerOutput.admits(outbox, size)) return undefined;
    const isSlow = outbox.isStalled(clock.now()) || outbox.memory > limits.maxPending / 2;
    return isSlow ? `${outbox.pending} bytes wait, and the memory for output to other servers is full` : undefined;
  }

  override refuse(): void {
    this.fail("Authorization Violation", "Authentication Failure");
  }

  protected override left(reason: string): void {
    this.wanted.clear(this.server.clock);
    this.server.log.notice(`${this} - Router connection closed: ${reason}`);
    this.mesh.closed(this, reason);
  }

  protected override get isUnauthenticated(): boolean {
    return this.#mustSayWho;
  }

  #verbsFor(account: string, leafCluster: ByteText): MessageVerbs {
    const isNamed = leafCluster !== "" && this.peer?.knowsLeafClusters === true;
    const key = isNamed ? `${leafCluster} ${account}` : account;
    let verbs = this.#verbs.get(key);
    if (verbs === undefined) {
      const name = accountOnRoute(account, this.peer?.sameKind === true);
      const plain = latin1Bytes(isNamed ? byteText`LMSG ${leafCluster} ${name} ` : byteText`RMSG ${name} `);
      const withHeader = isNamed ? plain : latin1Bytes(byteText`HMSG ${name} `);
      this.#verbs.set(key, verbs = { plain, withHeader, isExplicit: isNamed });
    }
    return verbs;
  }

  override toString(): string {
    return `${hostPort(this.host, this.port)} - rid:${this.id}`;
  }
}
