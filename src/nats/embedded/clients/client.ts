/** A connected client: who it is, what it may do, what it has subscribed to, and how messages reach it. */
import type { Cancel } from "../../../ports/clock.ts";
import type { LimitedLog } from "../../../ports/limited_log.ts";
import type { Connection } from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Awaitable, Millis, Nanos } from "../../../protocol/units.ts";
import { infoFrame, PONG } from "../../wire/frames.ts";
import { parseFault } from "../../wire/parse_fault.ts";
import { Failure } from "../../wire/parser.ts";
import { clientVerbs } from "../../wire/verbs.ts";
import type { Account, ClientLimits, Delivery } from "../delivery/mod.ts";
import type { Message } from "../message.ts";
import { slowDown } from "../output/mod.ts";
import { type Admission, type Permissions, USER_EXPIRED } from "../security/mod.ts";
import { FRUGAL, Session, type SessionHost } from "../sessions/mod.ts";
import { type NatsSubscription, sidKey, type Target } from "../subjects/mod.ts";
import { writeMessage } from "./client_output.ts";
import { traceAnswer, traceMessage } from "./client_trace.ts";
import { ConnectRequest } from "./connect_request.ts";

/** Who an INFO is for. */
export interface InfoReader {
  readonly id: number;
  readonly connection: Connection;
  readonly nonce: string;
  /** Its own, where it is known already. */
  readonly limits?: { readonly maxPayload: number };
}

/** Who may come in, and how: by the port that a client came by. */
export interface Entrance {
  /** Whether INFO carries a challenge for nkey signatures. */
  readonly challenges: boolean;
  /** Whether a user or key of this name is configured for clients that come as this one did. */
  knowsUser(name: string, client: Client): boolean;
  /** The rights that commands before CONNECT are taken with; `undefined` while credentials are required. */
  anonymous(client: Client): Admission | undefined;
  /** How long a client may take to say who it is. */
  authTimeoutOf(client: Client): Millis;
  /** Checks what CONNECT said; `undefined`: no. Slow checks answer later. */
  authenticate(client: Client): Awaitable<Admission | undefined>;
  /** What the log says of credentials that are refused. */
  refusalOf(client: Client): string;
  /** The INFO for this client, as of now. */
  infoFor(client: InfoReader): object;
}

/** What a client asks of its server. */
export interface ClientHost extends SessionHost {
  readonly entrance: Entrance;
  readonly options: { readonly jetstream?: boolean };
  /** Hears of clients that do what they may not. */
  readonly violations: LimitedLog;
  readonly delivery: Delivery;
  readonly random: Random;
  /** The account of connections without a user. */
  readonly globalAccount: Account;
  /** Whether clients may use headers. */
  readonly headers: boolean;
  /** Who a client is, and what it may do, as JSON. */
  userInfoOf(client: Client): string;
  /** This server as reports on messages show it, in JSON. */
  readonly traceView: string;
  /** Counts up with each change that clients are told of. */
  readonly infoVersion: number;
  /** Whether the server has JetStream, but not for this account. */
  lacksJetStream(account: Account): boolean;
  slowConsumer(client: Client): void;
  /** Called once a client has said who it is, and is taken or refused for that. */
  clientAdmitted(client: Client): void;
  clientRefused(client: Client): void;
  /** Called once when the client is gone; its counters no longer change. */
  clientLeft(client: Client): void;
}

const PINGS = { first: 2_000, longestInterval: Infinity, roundTripAge: 3_600_000 } satisfies Record<string, Millis>;
/** Reasons for ending a session that are no errors. */
const expected = new Set(["Stale Connection", "Authentication Timeout", "Write Error"]);

export abstract class Client extends Session<ClientHost> implements Target {
  readonly request = new ConnectRequest();
  /** By what `sidKey` makes of their sids. */
  readonly subscriptions = new Map<string, NatsSubscription>();
  /** The challenge for nkey signatures, when INFO carried one. */
  readonly nonce: string;
  /** What the log adds if the login is refused. */
  refusalReason = "";
  /** Whether the log wants to see what is said here. */
  protected readonly traced: boolean;
  #account: Account;
  #until: Millis | undefined;
  #limits: ClientLimits;
  #ownLimits: Admission["limits"];
  /** Of its right to be here. */
  #end: Cancel | undefined = undefined;
  #permissions: Permissions | undefined;
  #user = "";
  /** Whether CONNECT came, and whether it may go on. */
  #connected = false;
  #admitted = false;
  #headers = false;
  #closeReason = "";
  #stopped: Nanos = 0n;
  #firstPongSent = false;
  #toldInfoVersion = 0;

  constructor(id: number, connection: Connection, server: ClientHost, nonce: string) {
    super(id, connection, server, { verbs: clientVerbs, limits: server.limits, buffers: FRUGAL, pings: PINGS });
    this.nonce = nonce;
    this.#account = server.globalAccount;
    this.#account.count(1);
    this.#limits = server.limits;
    this.traced = server.log.tracing;
    this.parser.headers = false;
  }

  /** Greets the client and serves it until it is gone. `greeted`: INFO was sent before TLS began. */
  async run(greeted: boolean): Promise<void> {
    const { log } = this.server;
    if (log.debugging) log.debug(`${this} - Client connection created`);
    if (!greeted) this.greet();
    const anonymous = this.server.entrance.anonymous(this);
    if (anonymous !== undefined) this.admit(anonymous);
    else this.expectIdentity(this.server.entrance.authTimeoutOf(this));
    await this.serve();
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

  /** Its name; empty when it has none. */
  get user(): string {
    return this.#user;
  }

  get connected(): boolean {
    return this.#connected;
  }

  /** Whether headers may be sent to it. */
  get headers(): boolean {
    return this.#headers;
  }

  get closeReason(): string {
    return this.#closeReason;
  }

  /** When it was closed; 0 before. */
  get stopped(): Nanos {
    return this.#stopped;
  }

  greet(): void {
    this.#toldInfoVersion = this.server.infoVersion;
    this.write(infoFrame(this.server.entrance.infoFor(this)));
  }

  /** Tells a client that can take it what has changed. Not before its first PONG: nats.go would hang up. */
  tellInfo(): void {
    if (this.#acceptsInfo && this.#toldInfoVersion !== this.server.infoVersion) this.greet();
  }

  /** Sends an INFO that says lame duck mode to this client only. Returns whether the client accepts one. */
  announceLameDuck(): boolean {
    if (this.#acceptsInfo) this.write(infoFrame({ ...this.server.entrance.infoFor(this), ldm: true }));
    return this.#acceptsInfo;
  }

  get #acceptsInfo(): boolean {
    return !this.closed && this.#firstPongSent && this.request.protocol >= 1;
  }

  /** Answers a ping. Clients send the first one right after CONNECT. */
  protected pong(): void {
    this.write(PONG);
    this.pings.pinged();
    this.#firstPongSent = true;
    this.tellInfo();
  }

  /** CONNECT came, and stands in `request`. */
  protected introduced(): void {
    this.#connected = true;
    this.acted();
    this.#headers = this.parser.headers = this.request.headers && this.server.headers;
  }

  admit(admission: Admission): void {
    this.#enter(admission.account);
    this.#ownLimits = admission.limits;
    this.#expectEnd(admission.until);
    this.applyLimits();
    this.#permissions = admission.permissions;
    this.#user = admission.user;
    this.#admitted = true;
    this.identified();
  }

  /** Takes over the limits of its account and its server as they are now. */
  applyLimits(): void {
    const limits = this.#account.limitsWithin(this.server.limits);
    const maxPayload = this.#ownLimits?.maxPayload ?? Infinity;
    this.#limits = this.parser.limits = maxPayload < limits.maxPayload ? { ...limits, maxPayload } : limits;
  }

  /** The number of subscriptions that its JWT and its account's JWT allow. */
  get claimedSubscriptionLimit(): number {
    return this.#ownLimits?.maxSubscriptions ?? Infinity;
  }

  /** When it has to go, on the monotonic clock; `undefined`: never. */
  get until(): Millis | undefined {
    return this.#until;
  }

  #expectEnd(until: Millis | undefined): void {
    this.#until = until;
    this.#end?.();
    this.#end = until === undefined ? undefined : this.server.clock.wakeAt(until, () => this.fail(...USER_EXPIRED));
  }

  /** What was subscribed to before comes along into another account. */
  #enter(account: Account): void {
    if (account === this.#account) return;
    this.#account.removeAll(this.subscriptions.values());
    this.#account.count(-1);
    account.count(1);
    this.#account = account;
    for (const subscription of this.subscriptions.values()) account.add(subscription);
  }

  /** Queues a message for this client. `false` when it does not get it. */
  deliver(subscription: NatsSubscription, message: Message): boolean {
    if (this.closed || (!this.request.echo && message.origin === this)) return false;
    if (this.#permissions !== undefined && !this.#permissions.mayReceive(subscription, message)) return false;
    const { size } = message;
    const { outbox } = this;
    if (this.swamped(size)) return false;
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

  endSubscription(subscription: NatsSubscription): void {
    const key = sidKey(subscription.sid);
    if (this.subscriptions.get(key) === subscription) this.subscriptions.delete(key);
    this.#account.remove(subscription);
  }

  override write(bytes: Uint8Array): void {
    if (this.closed) return;
    if (this.traced) traceAnswer(this, bytes);
    if (!this.swamped(bytes.length)) super.write(bytes);
  }

  /** Whether so many bytes more are too many for it: it is dropped then, as it does not read what it is sent. */
  protected swamped(bytes: number): boolean {
    if (this.outbox.queued + this.outbox.length + bytes <= this.server.limits.maxPending) return false;
    this.server.slowConsumer(this);
    this.close("Slow Consumer (Pending Bytes)");
    return true;
  }

  /** Its credentials are not taken. */
  override refuse(): void {
    if (!this.closed) this.server.clientRefused(this);
    const reason = this.refusalReason === "" ? "" : `: ${this.refusalReason}`;
    this.fail("Authorization Violation", "Authentication Failure", this.server.entrance.refusalOf(this) + reason);
  }

  protected override noteFailure(reason: string, logged: string): void {
    if (expected.has(reason)) this.server.log.debug(`${this} - ${logged}`);
    else super.noteFailure(reason, logged);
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

  protected override get isStranger(): boolean {
    return !this.#admitted && !this.#connected;
  }

  protected override misspoke(failure: Failure): void {
    const fault = parseFault(this.parser, failure);
    if (failure === Failure.MaxPayload) {
      this.fail("Maximum Payload Violation", "Maximum Message Payload Exceeded", fault);
    } else if (failure === Failure.MaxControlLine) {
      this.fail("maximum control line exceeded", "Maximum Control Line Exceeded", fault);
    } else super.misspoke(failure);
  }

  /** While CONNECT is being checked, nothing may come before its answer. */
  override get pingable(): boolean {
    return !this.isWaiting && !this.isStranger;
  }

  override toString(): string {
    const { host, port } = this.connection.remote;
    return `${hostPort(host, port)} - ${this.connection.isWebSocket === true ? "wid" : "cid"}:${this.id}`;
  }
}
