/** A connection between a hub and a leaf node, on either side: the exchange of interest and messages. */
import { type ByteText, byteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { LeafDrop } from "../../../ports/leaf_links.ts";
import { beyond } from "../../../protocol/provenance.ts";
import type { Millis } from "../../../protocol/units.ts";
import { latin1Bytes, PING, PONG, quoted, readable, textOf, utf8 } from "../../wire/frames.ts";
import { refusalOfArguments } from "../../wire/parse_fault.ts";
import { Failure, type FrameLimits, type FrameParser, token } from "../../wire/parser.ts";
import { leafVerbs, Verb } from "../../wire/verbs.ts";
import type { Account, Relation, ServerLink } from "../delivery/mod.ts";
import type { LeafCompression } from "../embedded_nats_options.ts";
import { withRequesterOf } from "../imports/mod.ts";
import type { Message } from "../messages/message.ts";
import { slowDown } from "../output/mod.ts";
import { type MessageVerbs, PeerInterests, PeerMessage, writePeerMessage, writeProvenance } from "../peers/mod.ts";
import { mapped } from "../messages/readdressed.ts";
import { type Admission, refusalReply } from "../security/mod.ts";
import { LEAF_BUFFERS, Session } from "../sessions/mod.ts";
import { type Interest, NO_MEMORY_TO_SUBSCRIBE, USER_INFO, validSubject } from "../subjects/mod.ts";
import { textMessage } from "../messages/text_message.ts";
import { hasTraceHeaders, untraced } from "../messages/trace_headers.ts";
import type { Tracer } from "../trace_loader.ts";
import { compressesAt } from "./compression.ts";
import { isStoredMessageReply, largestReply } from "./large_replies.ts";
import type { LeafHost } from "./leaf_host.ts";
import { LeafKeepalive } from "./leaf_keepalive.ts";
import type { LeafLink } from "./leaf_link.ts";
import { LeafRights } from "./leaf_rights.ts";
import type { LeafView } from "./leaf_table.ts";
import { SubjectFilter } from "./subject_filter.ts";
import { AnnouncedInterest } from "./announced_interest.ts";
import { yieldToInput } from "../../../ports/time_slices.ts";

/** The interval is short, so that a dead line is detected before much is sent into it. */
const PINGS = { first: 1_000, longestInterval: 30_000, roundTripAge: 0 } satisfies Record<string, Millis>;
/** The limits before authentication. Credentials can be long. */
const UNAUTHENTICATED_LIMITS: Readonly<FrameLimits> = { maxPayload: 1 << 16, maxControlLine: 1 << 18 };
/** A line has queue group names in addition to what a client may send. */
const MAX_CONTROL_LINE = 1 << 20;
/** Below this many pending bytes, publishers are never slowed down. */
const MUCH = 65_536;
/** A write on a fast line completes within this time. */
const QUICK_WRITE: Millis = 50;
/** An estimate of the bytes that a message takes beyond its payload. */
const LINE_SIZE = 64;
const VERBS: MessageVerbs = { plain: latin1Bytes(byteText`LMSG `), withHeader: latin1Bytes(byteText`HMSG `) };
const NO_FILTER = new SubjectFilter();

/** What a leaf connection needs from the collection of all. */
export interface LeafRegistry {
  /** Returns the account's loop detection subject. */
  markOf(account: Account): ByteText;
  /** Called when the connection has joined its account. */
  joined(leaf: Leaf): void;
  /** Called for each message that exceeds a limit on its way to the peer. */
  dropped(leaf: Leaf, limit: LeafDrop["limit"]): void;
  /** Called once, whether it had joined or not. */
  closed(leaf: Leaf, reason: string): void;
}

/** The settings of a connection after the handshake. */
export interface LeafSettings {
  readonly account: Account;
  readonly relation: "leaf" | "hub";
  /** The leaf node's cluster; empty if it has none. */
  readonly cluster: ByteText;
  readonly headers: boolean;
  /** Whether the peer traces the messages that it receives. */
  readonly traces: boolean;
  readonly takesProvenance: boolean;
  /** The peer's maximum payload, in bytes. */
  readonly maxPayload: number;
  /** The limits of the user that the other side has logged in as. */
  readonly userLimits?: Admission["limits"];
  readonly rights: LeafRights;
  readonly isIsolated: boolean;
  readonly incoming: SubjectFilter;
  readonly outgoing: SubjectFilter;
}

export abstract class Leaf extends Session<LeafHost> implements ServerLink, LeafView {
  relation: Relation = "leaf";
  leafCluster = NO_BYTES;
  /** The peer's server name; empty until it is known. */
  remoteName = "";
  /** The JetStream domain that a leaf node has announced. */
  remoteDomain = "";
  protected readonly board: LeafRegistry;
  protected readonly link: LeafLink;
  protected readonly compressionOptions: LeafCompression;
  readonly #keepalive: LeafKeepalive;
  /** When the keepalive last found that bytes had arrived. */
  #heardAt: Millis = 0;
  joinedAt: Millis = 0;
  readonly #message = new PeerMessage();
  readonly #wanted: PeerInterests;
  readonly #told: AnnouncedInterest;
  #settings: LeafSettings | undefined;
  /** The limit on the payloads of the peer. */
  #maxPayload = 0;
  #incoming = NO_FILTER;
  #outgoing = NO_FILTER;
  #rights = LeafRights.ALL;
  /** The messages dropped since the line last kept up. */
  #leftOut = 0;
  /** The pending bytes when the first of them was dropped. */
  #fullAt = 0;

  constructor(link: LeafLink, server: LeafHost, board: LeafRegistry, compression: LeafCompression) {
    const kind = { verbs: leafVerbs, limits: UNAUTHENTICATED_LIMITS, buffers: LEAF_BUFFERS, pings: PINGS };
    super(server.nextConnectionId(), link, server, kind);
    this.link = link;
    this.compressionOptions = compression;
    this.#keepalive = new LeafKeepalive({
      receivedBytes: () => link.receivedBytes,
      sendPing: (isUrgent) => isUrgent ? this.#writeAhead(PING) : this.write(PING),
      heard: () => {
        this.#heardAt = server.clock.now();
        this.pings.alive();
      },
    }, server.clock);
    this.board = board;
    this.#message.origin = this;
    this.#wanted = new PeerInterests(this, (subject) => this.#outgoing.admitsSome(subject));
    this.#told = new AnnouncedInterest(this);
  }

  /** Handles CONNECT or INFO. */
  protected abstract introduced(parser: FrameParser): void;

  /** Handles `-ERR`. */
  protected abstract errorReceived(text: string): void;

  get account(): Account | undefined {
    return this.#settings?.account;
  }

  get isIsolated(): boolean {
    return this.#settings?.isIsolated === true;
  }

  get accountName(): string {
    return this.account?.name ?? "";
  }

  get host(): string {
    return this.connection.remote.host;
  }

  get port(): number {
    return this.connection.remote.port;
  }

  get interests(): readonly Interest[] {
    return [...this.#wanted];
  }

  get compression(): string {
    if (this.link.isDeflated) return "permessage-deflate";
    return !this.link.isFramed ? "" : this.link.compresses ? "s2_fast" : "s2_uncompressed";
  }

  override get roundTrip(): Millis {
    return this.#keepalive.roundTrip || super.roundTrip;
  }

  /** See {@link LeafKeepalive.silence}. */
  get silence(): Millis | undefined {
    return this.#keepalive.silence;
  }

  get heardAt(): Millis {
    return this.#heardAt;
  }

  /** A write may take long on a slow line. It counts as stalled only while the peer is silent too. */
  override get stalledSince(): Millis {
    const { writingSince, pending } = this.outbox;
    // Messages are dropped at the limit, but other lines are not: a peer that only sends must not queue them for ever.
    const isOverdue = pending > 2 * this.server.limits.maxPending;
    return writingSince === 0 || isOverdue ? writingSince : Math.max(writingSince, this.#heardAt);
  }

  override ping(): void {
    this.#keepalive.ping(true);
  }

  #writeAhead(line: Uint8Array): void {
    if (this.closed) return;
    this.outbox.writeAhead(line);
    this.server.turn.mark(this.outbox);
  }

  #ponged(): void {
    this.pings.ponged();
    this.#keepalive.ponged();
    this.link.maxWrite = this.#keepalive.spacing;
    this.link.compresses = compressesAt(this.compressionOptions, this.#keepalive.roundTrip);
  }

  /** Begins to exchange messages. */
  protected join(settings: LeafSettings): void {
    const { account, relation, cluster, incoming, outgoing } = settings;
    this.#settings = settings;
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.#rights = settings.rights;
    this.relation = relation;
    this.leafCluster = this.#message.leafCluster = relation === "leaf" ? cluster : NO_BYTES;
    // A leaf node accepts every message that its hub has accepted.
    const serverLimit = relation === "hub" ? Infinity : this.server.limits.maxPayload;
    this.#maxPayload = Math.min(serverLimit, settings.userLimits?.maxPayload ?? Infinity);
    this.parser.limits = { maxPayload: largestReply(this.#maxPayload), maxControlLine: MAX_CONTROL_LINE };
    this.outbox.countIn(this.server.peerOutput);
    account.count(1, 1);
    account.watchers.add(this.#told);
    this.board.joined(this);
    if (this.closed) return;
    this.link.maxWrite = this.#keepalive.spacing;
    this.#heardAt = this.joinedAt = this.server.clock.now();
    this.#keepalive.start();
    void this.#told.announceAll(account, this.board.markOf(account), () => this.#pause());
  }

  async #pause(): Promise<boolean> {
    await this.outbox.drained(1 << 20);
    await yieldToInput(this.server.clock);
    return !this.closed;
  }

  /** Whether messages for a subject or pattern may come from the peer. */
  mayWant(subject: ByteText): boolean {
    return subject.startsWith("$LDS.") || this.#incoming.admitsSome(subject);
  }

  permits(message: Message): boolean {
    if (!this.#outgoing.admits(message)) return false;
    if (this.#rights.mayReceive(message)) return true;
    // A mirror or source beyond the connection stops at this message, so the log must give the reason.
    this.server.violations.error(() =>
      `${this} - Subscription Violation - Subject ${readable(quoted(message.publishedText))}`
    );
    return false;
  }

  get traces(): boolean {
    return this.#settings?.traces === true && this.#settings.headers;
  }

  send(account: string, message: Message, queues: readonly string[], isTraced = false): boolean {
    if (message.headerSize > 0 && !isTraced) message = untraced(message);
    const { headers, maxPayload, takesProvenance } = this.#settings!;
    if (this.closed) return false;
    if (!this.permits(message)) {
      const refusal = this.#rights.refusalOf(message);
      if (refusal !== undefined) this.send(account, refusal, []);
      return false;
    }
    if (message.size > maxPayload) {
      this.server.violations.error(() =>
        `${this} - A message of ${message.size} bytes on ${readable(quoted(message.subjectText))} is left out: ` +
        `${JSON.stringify(this.remoteName)} takes ${maxPayload} at most`
      );
      this.board.dropped(this, "max_payload");
      return false;
    }
    const { maxPending } = this.server.limits;
    if (!this.#fits(message.size, maxPending)) return false;
    if (takesProvenance) writeProvenance(this.outbox, message, beyond(message.provenance, this.#rights.zone));
    const isShared = this.server.peerOutput.shares(this.outbox, message.size - message.headerSize);
    writePeerMessage(this.outbox, VERBS, message, queues, headers, isShared);
    this.received(message.size);
    this.#keepalive.queued(message.size + LINE_SIZE);
    if (!this.outbox.dirty) this.server.turn.mark(this.outbox);
    if (this.outbox.pending > MUCH && this.#keepsUp) slowDown(this, message, maxPending);
    return true;
  }

  /**
   * Messages that exceed the pending limit or the memory are dropped. The log reports when that begins, and their number when it
   * ends.
   */
  #fits(size: number, maxPending: number): boolean {
    const { pending } = this.outbox;
    const isAtLimit = pending + size > maxPending;
    // A slow connection with a backlog leaves room for the two messages that others hold before a publisher waits.
    const { maxPayload } = this.server.limits;
    const spared = pending > maxPayload && !this.#keepsUp ? 2 * maxPayload : 0;
    const isFull = isAtLimit || !this.server.peerOutput.admits(this.outbox, size, spared);
    if (isFull && this.#leftOut++ === 0) {
      this.#fullAt = isAtLimit ? maxPending : pending;
      const cause = isAtLimit ? `${maxPending} bytes wait` : "the memory for output to other servers is full";
      this.server.log.warn(`${this} - Slow Consumer Detected: messages are left out while ${cause}`);
    } else if (!isFull && this.#leftOut > 0 && pending <= this.#fullAt / 2) {
      this.server.log.warn(`${this} - ${this.#leftOut} messages were left out, as the line was too slow`);
      this.#leftOut = 0;
    }
    if (isFull) this.board.dropped(this, isAtLimit ? "max_pending" : "memory");
    return !isFull;
  }

  get isCrowded(): boolean {
    return this.server.peerOutput.isCrowded && this.#keepsUp;
  }

  /** Publishers are slowed down for a fast line only. A slow line must not hold up local clients. */
  get #keepsUp(): boolean {
    const { writingSince } = this.outbox;
    return writingSince === 0 || this.server.clock.now() - writingSince < QUICK_WRITE;
  }

  override frame(parser: FrameParser): boolean {
    if (this.closed) return false;
    switch (parser.verb) {
      case Verb.LeafMessage:
      case Verb.LeafHeaderMessage:
        this.#deliver(parser);
        break;
      case Verb.Provenance:
        this.#message.expect(parser);
        break;
      case Verb.LeafSubscribe:
      case Verb.LeafUnsubscribe:
        this.#change(parser);
        break;
      case Verb.Ping:
        this.#writeAhead(PONG);
        this.pings.pinged();
        break;
      case Verb.Pong:
        this.#ponged();
        break;
      case Verb.Info:
      case Verb.Connect:
        this.introduced(parser);
        break;
      case Verb.Error:
        this.errorReceived(readable(textOf(parser.buffer, parser.argumentsStart, parser.argumentsEnd)));
        break;
      case Verb.Ok:
        break;
      default:
        this.parseFailed(Failure.UnknownOperation);
    }
    return this.isReady;
  }

  #deliver(parser: FrameParser): void {
    const { account } = this;
    if (account === undefined) return this.refuse();
    const message = this.#message;
    if (!message.read(parser, 0, parser.verb === Verb.LeafHeaderMessage)) {
      return this.closeForViolation(refusalOfArguments(parser, "Bad or Missing Reply Indicator"));
    }
    // The peer's zones are not this side's.
    message.provenance = beyond(message.provenance);
    const size = message.payloadEnd - message.payloadStart;
    if (size > this.#maxPayload) {
      if (!isStoredMessageReply(message)) {
        return this.closeForViolation(`maximum payload exceeded: ${size} vs ${this.#maxPayload}`);
      }
      // No stream stores a reply.
      if (!message.isServerReply) message.provenance = { kind: "reply", sources: message.provenance?.sources ?? [] };
    }
    this.published(size);
    if (!this.mayHear(message)) return this.#violated(message.subjectText);
    const local = mapped(message, account);
    if (!this.#rights.maySend(local, local !== message)) return this.#violated(local.publishedText);
    this.#rights.restrict(local);
    let sent = this.#rights.checkDestinations(local, account.domainPrefix);
    if (typeof sent === "string") return this.#refuseDestination(account.name, local, sent);
    if (message.headerSize > 0 && !this.#speaksForOthers(account)) sent = withRequesterOf(account.name, sent);
    if (message.isMeasured) this.server.measures.expect(account, message);
    if (message.headerSize > 0 && hasTraceHeaders(message)) return this.#deliverTraced(account, sent);
    const interested = account.cache.find(sent.buffer, sent.subjectStart, sent.subjectEnd);
    this.server.delivery.fromServer(this, account.name, interested, sent, message.queues);
  }

  /** Whether the peer may name a requester of another account. */
  #speaksForOthers({ name }: Account): boolean {
    return this.relation === "hub" || name === this.server.options.systemAccount;
  }

  #deliverTraced(account: Account, sent: Message): void {
    const received = this.#message;
    const arrival = { link: this, from: this, account, received, mapped: sent, queues: received.queues };
    const mayPublish = (subject: ByteText) => this.mayHear(textMessage(subject, NO_BYTES));
    const deliver = (tracer: Tracer) => this.closed || tracer.fromServer({ ...arrival, mayPublish });
    const { tracing } = this.server;
    if (tracing.tracer === undefined) this.waitFor(tracing.load(this, deliver));
    else deliver(tracing.tracer);
  }

  #refuseDestination(account: string, request: Message, refusal: ByteText): void {
    this.server.violations.error(() => `${this} - Publish Violation - ${readable(refusal)}`);
    if (request.awaitsServer) this.send(account, refusalReply(request.replyText, refusal), []);
  }

  #violated(subject: ByteText): void {
    this.server.violations.error(() => `${this} - Publish Violation - Subject ${readable(quoted(subject))}`);
  }

  /** Whether the peer may send this message. */
  protected mayHear(message: Message): boolean {
    return this.#incoming.admits(message);
  }

  /** Handles LS+ and LS-. */
  #change(parser: FrameParser): void {
    const { account } = this;
    if (account === undefined) return this.refuse();
    this.acted();
    const subject = token(parser, 0);
    const queue = parser.tokenCount > 1 ? token(parser, 1) : undefined;
    // Each server replies to its own clients' user info requests.
    if (subject === USER_INFO) return;
    if (parser.verb === Verb.LeafUnsubscribe) this.#wanted.remove(account, subject, queue);
    else {
      // A group without its weight is malformed.
      if (parser.tokenCount === 2) return this.closeForViolation(refusalOfArguments(parser, "Parse Error"));
      if (subject === this.board.markOf(account)) return this.foundLoop(account);
      if (!validSubject(subject)) return this.sendError("Invalid Subscription");
      const weight = queue === undefined ? 1 : Number.parseInt(token(parser, 2), 10) || 0;
      if (!this.#hasMemoryFor(account, subject, queue)) return;
      this.#wanted.add(account, subject, queue, Math.max(weight, 0));
      if (this.#wanted.size > (this.#settings!.userLimits?.maxSubscriptions ?? Infinity)) {
        this.#wanted.remove(account, subject, queue);
        this.sendError("maximum subscriptions exceeded");
      }
    }
  }

  /** A hub is trusted: its own limit has admitted the interest. */
  #hasMemoryFor(account: Account, subject: ByteText, queue: ByteText | undefined): boolean {
    if (this.relation === "hub" || account.tree.hasSpaceFor(subject, this.server.accountMemory)) return true;
    if (this.#wanted.has(account, subject, queue)) return true;
    this.server.violations.error(() => `${this} - ${NO_MEMORY_TO_SUBSCRIBE}`);
    this.sendError("maximum subscriptions exceeded");
    return false;
  }

  /** This server's own interest has come back, so messages would circulate for ever. */
  protected foundLoop(account: Account): void {
    this.fail(
      `Loop detected for leafnode account=${quoted(utf8(account.name))}. Delaying attempt to reconnect for 30s`,
      "Protocol Violation",
    );
  }

  protected override parseFailed(failure: Failure): void {
    // The log names the configured limit.
    if (this.#settings !== undefined) this.parser.limits = { ...this.parser.limits, maxPayload: this.#maxPayload };
    super.parseFailed(failure);
  }

  override refuse(): void {
    this.fail("Authorization Violation", "Authentication Failure");
  }

  protected override left(reason: string): void {
    const { account } = this;
    this.logClose(`${this} - Leafnode connection closed: ${reason} account: ${this.accountName}${this.peerText}`);
    if (account !== undefined) {
      account.count(-1, -1);
      account.watchers.delete(this.#told);
    }
    this.#keepalive.stop();
    this.#wanted.clear(this.server.clock);
    this.board.closed(this, reason);
  }

  /** Ends a line of the log. A server without a name has a random one, so its domain says more. */
  protected get peerText(): string {
    const names = Object.entries({ remote: this.remoteName, domain: this.remoteDomain }).filter(([, name]) =>
      name !== ""
    );
    return names.map(([key, name]) => `, ${key}: ${JSON.stringify(name.slice(0, 128))}`).join("");
  }

  protected logClose(text: string): void {
    this.server.log.notice(text);
  }

  protected override release(): void {
    super.release();
    this.#message.buffer = this.#message.payload = new Uint8Array(0);
  }

  override toString(): string {
    return `${hostPort(this.host, this.port)} - lid:${this.id}`;
  }
}
