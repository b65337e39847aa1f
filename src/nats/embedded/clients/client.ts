/** A connected client: its identity, permissions and subscriptions, and the delivery of messages to it. */
import type { Cancel } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import type { Connection } from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import { type Awaitable, isLater, type Millis, type Nanos } from "../../../protocol/units.ts";
import { infoFrame, PONG, quoted, readable } from "../../wire/frames.ts";
import { refusalOfUnparsed } from "../../wire/parse_fault.ts";
import { Failure } from "../../wire/parser.ts";
import { clientVerbs } from "../../wire/verbs.ts";
import type { Account, ClientLimits, Delivery } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { slowDown } from "../output/mod.ts";
import { type Admission, closeReasonOf, type Permissions, USER_EXPIRED } from "../security/mod.ts";
import { CLIENT_BUFFERS, Session, type SessionHost } from "../sessions/mod.ts";
import { type NatsSubscription, sidKey, type Target } from "../subjects/mod.ts";
import type { TraceLoader } from "../trace_loader.ts";
import { writeMessage } from "./client_output.ts";
import type { OutputLimit } from "./output_limit.ts";
import { traceMessage, traceReply } from "./client_trace.ts";
import { ConnectRequest } from "./connect_request.ts";
import { overlap } from "../../../protocol/subjects/subjects.ts";

/** The subscriptions whose client has been told of a withheld message. */
const TOLD_OF_DENIAL = new WeakSet<NatsSubscription>();

/** The first bytes of a TLS handshake. */
const TLS_RECORD = [0x16, 0x03];

/** The connection that an INFO is sent to. */
export interface InfoReader {
  readonly id: number;
  readonly connection: Connection;
  readonly nonce: string;
  /** The client's own limits, once they are known. */
  readonly limits?: { readonly maxPayload: number };
}

/** Authenticates a client by the rules of the port that it arrived on. */
export interface ClientLogin {
  /** Whether INFO carries a nonce for nkey signatures. */
  readonly challenges: boolean;
  /** Whether a user or key of this name is configured for the client's port. */
  knowsUser(name: string, client: Client): boolean;
  /** Whether the client's port has any credentials configured, even if `no_auth_user` makes them optional. */
  hasUsers(client: Client): boolean;
  /** Returns the rights that apply before CONNECT, or `undefined` if credentials are required. */
  anonymous(client: Client): Admission | undefined;
  /** How long the client may take to send CONNECT. */
  authTimeoutOf(client: Client): Millis;
  /** Checks the credentials in CONNECT. Returns `undefined` for a refusal, and a promise if the check is slow. */
  authenticate(client: Client): Awaitable<Admission | undefined>;
  /** Returns the log text for refused credentials. */
  refusalOf(client: Client): string;
  /** Returns the current INFO for this client. */
  infoFor(client: InfoReader): object;
}

/** What a client session needs from its server. */
export interface ClientHost extends SessionHost {
  readonly clientPorts: ClientLogin;
  readonly options: {
    readonly jetstream?: boolean;
    readonly systemAccount?: string;
    readonly proxyProtocol?: boolean;
    readonly traceHeaders?: boolean;
    readonly reclaimMemory?: () => void;
  };
  /** A rate-limited log for permission violations. */
  readonly violations: LimitedLog;
  readonly delivery: Delivery;
  readonly random: Random;
  /** The account of connections without a user. */
  readonly globalAccount: Account;
  /** Whether clients may use headers. */
  readonly headers: boolean;
  /** Returns the reply to `$SYS.REQ.USER.INFO`. */
  userInfoOf(client: Client): string;
  readonly tracing: TraceLoader;
  /** Increases with every change of INFO. */
  readonly infoVersion: number;
  /** Whether the server has JetStream, but not for this account. */
  lacksJetStream(account: Account): boolean;
  readonly sessions: ReadonlyMap<number, Client>;
  readonly output: Pick<OutputLimit, "check">;
  slowConsumer(client: Client): void;
  /** Called after a successful CONNECT; `clientRefused` after a failed one. */
  clientAdmitted(client: Client): void;
  clientRefused(client: Client): void;
  /** Called once when the client is gone; its counters no longer change. */
  clientLeft(client: Client): void;
}

const PINGS = { first: 2_000, longestInterval: Infinity, roundTripAge: 3_600_000 } satisfies Record<string, Millis>;
/** Close reasons that are logged at debug level only. */
const expected = new Set(["Stale Connection", "Authentication Timeout", "Write Error"]);

export abstract class Client extends Session<ClientHost> implements Target {
  readonly request = new ConnectRequest();
  /** Keyed by `sidKey(sid)`. */
  readonly subscriptions = new Map<string, NatsSubscription>();
  /** The nonce for nkey signatures; empty if INFO carried none. */
  readonly nonce: string;
  /** What the log adds if the login is refused. */
  refusalReason = "";
  /** See {@link Admission.review}. */
  review: Admission["review"];
  proxyKey: Admission["proxyKey"];
  scope: Admission["scope"];
  /** Valid for the credentials in the last CONNECT. */
  matchedHash: Admission["matchedHash"];
  /** Whether a login is being checked. It becomes `outdated` if the users change meanwhile, and is then repeated. */
  login: "none" | "pending" | "outdated" = "none";
  /** Empty for a NATS client. */
  mqttClientId = "";
  /** Whether this connection's protocol lines are logged. */
  protected readonly traced: boolean;
  #account: Account;
  #until: Millis | undefined;
  #limits: ClientLimits;
  #ownLimits: Admission["limits"];
  /** Cancels the timer for the expiry of the credentials. */
  #end: Cancel | undefined = undefined;
  #permissions: Permissions | undefined;
  #user = "";
  /** Whether CONNECT has arrived, and whether the client is authenticated. */
  #connected = false;
  #admitted = false;
  #headers = false;
  #closeReason = "";
  #stopped: Nanos = 0n;
  #firstPongSent = false;
  #toldInfoVersion = 0;

  constructor(id: number, connection: Connection, server: ClientHost, nonce: string, buffers = CLIENT_BUFFERS) {
    super(id, connection, server, { verbs: clientVerbs, limits: server.limits, buffers, pings: PINGS });
    this.nonce = nonce;
    this.#account = server.globalAccount;
    this.#account.count(1);
    this.#limits = server.limits;
    this.traced = server.log.tracing;
  }

  /** Sends INFO and serves the client until it disconnects. `hasSentInfo` means that INFO was sent before TLS began. */
  async run(hasSentInfo: boolean): Promise<void> {
    const { log } = this.server;
    if (log.debugging) log.debug(`${this} - Client connection created`);
    if (!hasSentInfo) this.sendInfo();
    const { clientPorts } = this.server;
    if (clientPorts.hasUsers(this)) this.expectIdentity(clientPorts.authTimeoutOf(this));
    else this.skippedLogin();
    await this.serve();
  }

  /** A guest may act before CONNECT, within its account's limits. The authentication timeout still applies. */
  protected override skippedLogin(): void {
    const anonymous = this.server.clientPorts.anonymous(this);
    if (anonymous === undefined) this.refuse();
    else this.enter(anonymous);
  }

  /** The protocol, as monitoring names it. */
  get type(): "nats" | "websocket" | "mqtt" {
    return this.connection.isWebSocket === true ? "websocket" : "nats";
  }

  /** Checks the credentials, and passes the result to `done`. Returns a promise if that is slow. */
  protected logIn(done: (admission: Admission | undefined) => void): Promise<void> | undefined {
    this.matchedHash = undefined;
    const admission = this.server.clientPorts.authenticate(this);
    return isLater(admission) ? this.#awaitLogin(admission, done) : void done(admission);
  }

  async #awaitLogin(
    first: PromiseLike<Admission | undefined>,
    done: (admission: Admission | undefined) => void,
  ): Promise<void> {
    this.login = "pending";
    let admission = await first;
    while (this.#isLoginOutdated && !this.closed) {
      this.login = "pending";
      admission = await this.server.clientPorts.authenticate(this);
    }
    this.login = "none";
    done(admission);
  }

  get #isLoginOutdated(): boolean {
    return this.login === "outdated";
  }

  /** Called before the connection is closed because its user is no longer admitted. */
  revoked(): void {}

  /** Closes a connection that a reload no longer admits. A NATS client is not told `why`, so that it reconnects. */
  dismiss(reason: string, _why: string): void {
    this.close(reason);
  }

  /** Admits the client, or closes it if its account is full. */
  protected enter(admission: Admission): void {
    this.admit(admission);
    if (!this.account.exceedsConnectionLimit) return;
    this.fail("maximum account active connections exceeded", "Maximum Account Connections Exceeded");
  }

  /** Whether the client has rights, from a login or as a guest. */
  get isAdmitted(): boolean {
    return this.#admitted;
  }

  get account(): Account {
    return this.#account;
  }

  get limits(): ClientLimits {
    return this.#limits;
  }

  get permissions(): Permissions | undefined {
    return this.#permissions;
  }

  /** Empty for an anonymous client. */
  get user(): string {
    return this.#user;
  }

  get connected(): boolean {
    return this.#connected;
  }

  /** Whether the client accepts headers. */
  get headers(): boolean {
    return this.#headers;
  }

  get closeReason(): string {
    return this.#closeReason;
  }

  /** The time of the close; 0 while the connection is open. */
  get stopped(): Nanos {
    return this.#stopped;
  }

  sendInfo(more: object = {}): void {
    this.#toldInfoVersion = this.server.infoVersion;
    this.write(infoFrame({ ...this.server.clientPorts.infoFor(this), ...more }));
  }

  /** Sends a changed INFO. nats.go disconnects if one arrives before the first PONG. */
  sendChangedInfo(): void {
    if (this.#acceptsInfo && this.#toldInfoVersion !== this.server.infoVersion) this.sendInfo();
  }

  /** Sends an INFO that says lame duck mode to this client only. Returns whether the client accepts one. */
  announceLameDuck(): boolean {
    if (this.#acceptsInfo) this.write(infoFrame({ ...this.server.clientPorts.infoFor(this), ldm: true }));
    return this.#acceptsInfo;
  }

  get #acceptsInfo(): boolean {
    return !this.closed && this.#firstPongSent && this.request.protocol >= 1;
  }

  /** Replies to a ping. Clients send the first one right after CONNECT. */
  protected pong(): void {
    this.write(PONG);
    this.pings.pinged();
    const isFirst = !this.#firstPongSent;
    this.#firstPongSent = true;
    if (isFirst && this.#acceptsInfo && this.#learnsOfLogin) this.#sendLoginInfo();
    else this.sendChangedInfo();
  }

  /** The first INFO preceded the login. A server without JetStream and accounts behaves as version 2.9, which sends no other. */
  get #learnsOfLogin(): boolean {
    const { options, globalAccount, limits } = this.server;
    return options.jetstream === true || options.proxyProtocol === true || this.#account !== globalAccount ||
      this.#limits.maxPayload !== limits.maxPayload;
  }

  #sendLoginInfo(): void {
    const { name } = this.#account;
    const isSystem = name === this.server.options.systemAccount;
    this.sendInfo({ connect_info: true, remote_account: name, ...isSystem ? { acc_is_sys: true } : {} });
  }

  /** Called when CONNECT has been parsed into `request`. */
  protected introduced(): void {
    this.#connected = true;
    this.identified();
    this.acted();
    this.#headers = this.request.headers && this.server.headers;
  }

  /** Applies new rights, also to the subscriptions that exist. */
  admit(admission: Admission): void {
    this.#moveTo(admission.account);
    this.#ownLimits = admission.limits;
    this.#expectEnd(admission.until);
    this.applyLimits();
    this.#permissions = admission.permissions;
    this.#user = admission.user;
    this.review = admission.review;
    this.proxyKey = admission.proxyKey;
    this.scope = admission.scope;
    this.matchedHash = admission.matchedHash;
    this.#admitted = true;
    if (this.subscriptions.size > this.claimedSubscriptionLimit) {
      return this.fail("maximum subscriptions exceeded", "Maximum Subscriptions Exceeded");
    }
    for (const subscription of [...this.subscriptions.values()]) {
      const { subject, queue, sid } = subscription;
      if (this.#permissions?.maySubscribe(subject, queue) ?? true) continue;
      this.endSubscription(subscription);
      this.sendError(`Permissions Violation for Subscription to ${quoted(subject)} (sid ${quoted(sid)})`);
    }
  }

  /** Applies the current limits of the account and the server. */
  applyLimits(): void {
    const limits = this.#account.limitsWithin(this.server.limits);
    const maxPayload = this.#ownLimits?.maxPayload ?? Infinity;
    this.#limits = maxPayload < limits.maxPayload ? { ...limits, maxPayload } : limits;
  }

  /** The number of subscriptions that its JWT and its account's JWT allow. */
  get claimedSubscriptionLimit(): number {
    return this.#ownLimits?.maxSubscriptions ?? Infinity;
  }

  /** When the credentials expire, on the monotonic clock; `undefined` if they do not. */
  get until(): Millis | undefined {
    return this.#until;
  }

  #expectEnd(until: Millis | undefined): void {
    this.#until = until;
    this.#end?.();
    this.#end = until === undefined ? undefined : this.server.clock.wakeAt(until, () => this.fail(...USER_EXPIRED));
  }

  /** Moves the client to another account. Its subscriptions end. */
  #moveTo(account: Account): void {
    if (account === this.#account) return;
    this.#account.removeAll(this.subscriptions.values());
    this.subscriptions.clear();
    this.#account.count(-1);
    account.count(1);
    this.#account = account;
  }

  /** Queues a message for this client. Returns `false` if the client does not get it. */
  deliver(subscription: NatsSubscription, message: Message): boolean {
    if (this.closed || (!this.request.echo && message.origin === this)) return false;
    if (message.isInternal || this.#permissions?.mayReceive(subscription, message) === false) {
      return this.#withhold(subscription, message);
    }
    const { size } = message;
    const { outbox } = this;
    if (this.closeIfSlow(size)) return false;
    writeMessage(outbox, subscription, message, this.#headers);
    if (this.traced) traceMessage(this, subscription, message);
    this.received(size);
    this.#permissions?.received(message);
    if (!outbox.dirty) this.server.turn.mark(outbox);
    slowDown(this, message, this.server.limits.maxPending);
    subscription.delivered++;
    if (subscription.max > 0 && subscription.delivered >= subscription.max) this.endSubscription(subscription);
    return true;
  }

  /**
   * Tells the client that a stored message is withheld: by an error in place of the reply to its request, or else by one
   * `-ERR` for the subscription. A subscriber of `…>` is an observer, unless it has made the request.
   */
  #withhold(subscription: NatsSubscription, message: Message): false {
    if (!message.isRenamed && (message.provenance?.sources.length ?? 0) === 0) return false;
    const refusal = this.#permissions?.requests?.refusalOf(message);
    if (refusal === undefined && subscription.subject.endsWith(">")) return false;
    const published = message.publishedText;
    this.server.violations.error(() =>
      `${this} - Subscription Violation - a reply with ${readable(quoted(published))} is withheld`
    );
    if (refusal !== undefined) this.deliver(subscription, refusal);
    else if (!TOLD_OF_DENIAL.has(subscription)) {
      TOLD_OF_DENIAL.add(subscription);
      // The subject itself could reveal a key.
      const denied = this.#permissions?.deniedTo(subscription.queue).find((entry) => overlap(entry, published));
      this.sendError(`Permissions Violation for Subscription to ${quoted(denied ?? published)}`);
    }
    return false;
  }

  endSubscription(subscription: NatsSubscription): void {
    const key = sidKey(subscription.sid);
    if (this.subscriptions.get(key) === subscription) this.subscriptions.delete(key);
    this.#account.remove(subscription);
  }

  override write(bytes: Uint8Array): void {
    if (this.closed) return;
    if (this.traced) traceReply(this, bytes);
    if (!this.closeIfSlow(bytes.length)) super.write(bytes);
  }

  /** Closes the client as a slow consumer, and returns `true`, if these bytes would exceed the pending limit. */
  protected closeIfSlow(bytes: number): boolean {
    this.server.output.check();
    if (this.closed) return true;
    if (this.outbox.queued + this.outbox.length + bytes <= this.server.limits.maxPending) return false;
    this.server.slowConsumer(this);
    this.close("Slow Consumer (Pending Bytes)");
    return true;
  }

  override refuse(): void {
    if (!this.closed) this.server.clientRefused(this);
    const reason = this.refusalReason === "" ? "" : `: ${this.refusalReason}`;
    const logged = this.server.clientPorts.refusalOf(this) + reason;
    this.fail("Authorization Violation", closeReasonOf(this.refusalReason), logged);
  }

  protected override logFailure(reason: string, logged: string): void {
    if (expected.has(reason)) this.server.log.debug(`${this} - ${logged}`);
    else super.logFailure(reason, logged);
  }

  protected override left(reason: string): void {
    const { clock, log } = this.server;
    this.#closeReason = reason;
    this.#end?.();
    this.#stopped = clock.wall();
    this.#account.count(-1);
    this.#account.removeGradually(this.subscriptions.values(), clock);
    this.server.clientLeft(this);
    if (log.debugging) log.debug(`${this} - Client connection closed: ${reason}`);
  }

  protected override get isUnauthenticated(): boolean {
    return !this.#admitted && !this.#connected;
  }

  protected override parseFailed(failure: Failure): void {
    const refusal = refusalOfUnparsed(this.parser, failure);
    const { buffer, failedAt } = this.parser;
    if (!this.#connected && TLS_RECORD.every((byte, i) => buffer[failedAt + i] === byte)) {
      // A client that waits for INFO during a start tries this too, so it is no error.
      this.server.log.notice(`${this} - The client began with TLS, which this port does not use`);
      this.close("Protocol Violation", true);
    } else if (failure === Failure.MaxPayload) {
      this.fail("Maximum Payload Violation", "Maximum Message Payload Exceeded", refusal);
    } else if (failure === Failure.MaxControlLine) {
      this.fail("maximum control line exceeded", "Maximum Control Line Exceeded", refusal);
    } else super.parseFailed(failure);
  }

  /** No ping may precede the reply to CONNECT. */
  get accountName(): string {
    return this.#account.name;
  }

  override get pingable(): boolean {
    return super.pingable && !this.isUnauthenticated;
  }

  override toString(): string {
    const { host, port } = this.connection.remote;
    return `${hostPort(host, port)} - ${this.connection.isWebSocket === true ? "wid" : "cid"}:${this.id}`;
  }
}
