/**
 * The message bus into the embedded server. It uses the subject tree and the clients' output directly, without a
 * socket. Messages between two buses are delivered at the end of the turn, so that no handler runs inside another.
 * Every account has a bus, so none keeps a reference to its last payload.
 */
import { byteText } from "../../../protocol/bytes/byte_text.ts";
import { copyBytes, joined } from "../../../protocol/bytes/bytes.ts";
import { type Account, RecentSubject } from "../delivery/mod.ts";
import type { BusHost, BusPlacement, Suspension } from "./bus_host.ts";
import { BusRequests } from "./bus_requests.ts";
import { admits, BusSubscription } from "./bus_subscription.ts";
import { claim } from "./claims.ts";
import { peersOf, recipientsOf } from "./recipients.ts";
import { copyOf, emptyInbound, isNoResponders, noRespondersAt } from "./inbound_message.ts";
import { SubscriberWatch } from "./subscriber_watch.ts";
import { InterestWatch } from "./interest_watch.ts";
import { Message } from "../messages/message.ts";
import type {
  Audience,
  BusReply,
  BusSubscription as Listening,
  FurtherReplies,
  Handler,
  Inbound,
  MessageBus,
  NatsEndpoint,
  StoringStream,
} from "../../../ports/message_bus.ts";
import { CRLF, latin1Bytes, textOf, utf8, writeNumber } from "../../wire/frames.ts";
import { type Awaitable, type Millis, type Nanos, nanosFromMillis } from "../../../protocol/units.ts";
import {
  type Interest,
  isSingleField,
  type NatsSubscription,
  publishable,
  type Target,
  validSubject,
} from "../subjects/mod.ts";
import { caughtUp, type Consumer, isFarBehind } from "../output/mod.ts";
import type { Provenance } from "../../../protocol/provenance.ts";

const none: Uint8Array = new Uint8Array(0);

function isPattern(subject: Uint8Array): boolean {
  return validSubject(textOf(subject, 0, subject.length));
}

/** A message from another bus, or a status, that waits for the end of the turn. */
interface Waiting {
  readonly subscription: BusSubscription;
  readonly inbound: Inbound;
}

export class InProcessBus implements MessageBus, Target {
  readonly name: string;
  /** The connection id in monitoring; 0 for a bus that is not listed. */
  readonly id: number;
  readonly started: Nanos;
  /** Messages and bytes in either direction, for monitoring. */
  inMessages = 0;
  inBytes = 0;
  outMessages = 0;
  outBytes = 0;
  readonly #host: BusHost;
  readonly #startedAt: Millis;
  #activeAt: Millis;
  /** Whether a message passed since {@link #activeAt}. */
  #active = false;
  readonly #subscriptions = new Set<BusSubscription>();
  readonly #message = new Message();
  /** The publisher of the current message. */
  #publisher: object | undefined;
  /** The message whose handler is running, and the subject of that subscription. */
  #current: Message | undefined;
  #currentSubject = "";
  /** As `#current`, but also set if the handler got a copy. */
  #handled: Message | undefined;
  /** The last subject published to, which is known to be valid. */
  readonly #recent = new RecentSubject();
  /** The head of the message being published: `subject reply size CR LF`. */
  #head = none;
  readonly #inbound = emptyInbound();
  readonly #waiting: Waiting[] = [];
  readonly #requests: BusRequests;
  #lastSid = 0;
  /** Whether a message was delivered since the last batch ended. */
  #handedOut = false;
  #scheduled = false;
  #batchEnded: (() => void) | undefined;
  #topologyChanged: (() => void) | undefined;
  #interestWatch: InterestWatch | undefined;
  #subscriberWatch: SubscriberWatch | undefined;
  #open = true;
  /** Whether the last published message had a recipient. */
  #heard = false;
  #account: Account;
  #suspended: Suspension;
  /** The bus whose batches include this one's messages: itself, unless it is a branch. */
  readonly #root: InProcessBus;
  readonly #atEnd = () => this.#active || this.#handedOut ? this.#endBatch() : undefined;

  constructor(name: string, id: number, host: BusHost, { branch, inboxes = "_INBOX." }: BusPlacement = {}) {
    this.name = name;
    this.id = id;
    this.started = host.clock.wall();
    this.#startedAt = this.#activeAt = host.clock.now();
    this.#host = host;
    this.#root = branch?.root ?? this;
    this.#account = branch?.account ?? host.own.account;
    this.#suspended = host.suspension(branch?.account);
    this.#message.origin = this;
    this.#requests = new BusRequests(this, host.clock, inboxes, host.uniqueId());
    if (branch === undefined) host.turn.onEnd(this.#atEnd);
  }

  get connected(): boolean {
    return this.#open;
  }
  get maxPayload(): number {
    return this.#host.limits.maxPayload;
  }
  get url(): string {
    return this.#host.url;
  }
  get way(): NatsEndpoint {
    return this.#host.way;
  }
  /** When a message last passed, wall time. */
  get lastActivity(): Nanos {
    this.#recordActivity();
    return this.started + nanosFromMillis(this.#activeAt - this.#startedAt);
  }
  get accountName(): string {
    return this.#account.name;
  }
  get user(): string {
    return this.#host.own.user;
  }
  get subscriptionCount(): number {
    return this.#subscriptions.size;
  }
  /** Calls `visit` for each subscription; for monitoring. */
  forEachSubscription(visit: (subscription: NatsSubscription) => void): void {
    for (const subscription of this.#subscriptions) visit(subscription);
  }

  subscribe(subject: string, handler: Handler, stream?: StoringStream): Listening {
    const bytes = utf8(subject);
    const isValid = validSubject(bytes);
    // The subject may come from stored data, so throwing would end the server at every start.
    if (!isValid) this.#host.violations.error(() => `Cannot subscribe to ${JSON.stringify(subject)}: invalid subject`);
    if (!this.#open || !isValid) return { unsubscribe() {} };
    const subscription = new BusSubscription(this, bytes, byteText`${++this.#lastSid}`, handler, stream);
    this.#subscriptions.add(subscription);
    this.#register(subscription);
    return {
      unsubscribe: () => {
        if (this.#subscriptions.delete(subscription)) this.#account.remove(subscription);
      },
    };
  }

  publishAs(
    to: Uint8Array,
    subject: Uint8Array,
    reply: Uint8Array,
    payload: Uint8Array,
    start: number,
    data: number,
    end: number,
    provenance?: Provenance,
  ): boolean {
    if (!isSingleField(subject) || (reply.length > 0 && !isSingleField(reply))) return false;
    return this.#send(provenance, to, reply, payload, start, end, data - start, subject) && this.#heard;
  }

  inAccount(name: string): MessageBus {
    return this.#host.openBranch(this, name);
  }

  isHeard(subject: Uint8Array): boolean {
    return this.#account.isHeard(subject);
  }

  hasLiteralSubscriber(subject: Uint8Array, queue: string): boolean {
    const { locals, remotes, groups } = this.#account.cache.find(subject, 0, subject.length);
    const text = textOf(subject, 0, subject.length);
    const isLiteral = (interest: Interest) => interest.subject === text;
    if (queue === "") return locals.some(isLiteral) || remotes.some(isLiteral);
    const name = utf8(queue);
    const group = groups.find((each) => each.name === name);
    return group !== undefined && [group.locals, group.remotes, group.far ?? []].some((each) => each.some(isLiteral));
  }

  isHeardOverRoute(subject: Uint8Array): boolean {
    const { remotes } = this.#account.cache.find(subject, 0, subject.length);
    const text = textOf(subject, 0, subject.length);
    return remotes.some((interest) => interest.route.relation === "member" && interest.subject === text);
  }

  isMember(serverId: string): boolean {
    return this.#host.isMember?.(serverId) === true;
  }

  isHeardAfar(subject: Uint8Array): boolean {
    const { remotes } = this.#account.cache.find(subject, 0, subject.length);
    return remotes.some(({ route }) => route.relation !== "member");
  }

  publish(subject: Uint8Array, payload: Uint8Array, start = 0, end = payload.length, provenance?: Provenance): boolean {
    return this.#send(provenance, subject, none, payload, start, end);
  }

  publishRequest(subject: Uint8Array, reply: Uint8Array, payload: Uint8Array, provenance?: Provenance): boolean {
    return publishable(reply) && this.#send(provenance, subject, reply, payload, 0, payload.length);
  }

  /** For {@link BusRequests}. A JetStream API subject can end with a filter, so it may have wildcard tokens. */
  sendRequest(
    subject: Uint8Array,
    reply: Uint8Array,
    payload: Uint8Array,
    provenance?: Provenance,
    headers = "",
  ): boolean {
    const all = headers === "" ? payload : joined([latin1Bytes(utf8(headers)), payload]);
    return this.#send(provenance, subject, reply, all, 0, all.length, all.length - payload.length, none, isPattern);
  }

  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance?: Provenance,
    headers?: string,
    replyPrefix?: string,
  ): Promise<BusReply> {
    return this.#requests.request(subject, payload, timeout, further, provenance, headers, replyPrefix);
  }

  caughtUp(subject: Uint8Array): Promise<void> | undefined {
    const { clock, limits: { maxPending } } = this.#host;
    const { locals, remotes } = this.#account.cache.find(subject, 0, subject.length);
    const recipients: object[] = [...locals.map(({ target }) => target), ...remotes.map(({ route }) => route)];
    const slow = recipients.find((each): each is Consumer =>
      "outbox" in each && isFarBehind(each as Consumer, maxPending)
    );
    return slow && caughtUp(slow, clock, maxPending);
  }

  paced<T>(audience: Audience, read: (maxBytes: number) => Awaitable<T>): Awaitable<T> {
    const reads = this.#host.storedReads?.();
    if (reads === undefined) return read(Infinity);
    const recipients = audience.isSingleReply
      ? peersOf(audience, this.#account, reads.repliesWaitForPeers)
      : recipientsOf(audience, this.#account);
    return reads.run(recipients, read, audience.isSmall);
  }

  /** Only a client is held back. A connection to another server carries the messages of many. */
  holdBack(ready: Promise<void>, isImmediate = false): void {
    const publisher = this.#root.#publisher;
    if (publisher === undefined || !("heldBack" in publisher)) return;
    const { source } = this.#host.turn;
    if (isImmediate && Object.is(source, publisher)) source?.holdNextFrame(ready);
    else publisher.heldBack = ready;
  }

  claim(): (() => void) | undefined {
    return this.#current && claim(this.#current, this.#currentSubject, this.#account, this.#host.delivery);
  }

  requester(): object | undefined {
    return this.#handled && this.#host.requesterOf?.(this.#handled, this.accountName);
  }

  flush(): Promise<void> {
    if (!this.#open) return Promise.reject(new Error("the bus is closed"));
    return new Promise((resolve) => this.#host.clock.soon(resolve));
  }

  onBatchEnd(listener: () => void): void {
    this.#batchEnded = listener;
  }

  /** An in-process connection is never lost. */
  onConnection(_listener: (connected: boolean) => void): void {}

  onTopology(listener: () => void): void {
    this.#topologyChanged = listener;
  }

  onRemoteInterest(prefix: string, listener: (isSole: boolean) => void): () => void {
    this.#interestWatch ??= new InterestWatch(this.#host.clock);
    if (this.#open) this.#account.remoteWatchers.add(this.#interestWatch);
    return this.#interestWatch.add(utf8(prefix), listener);
  }

  onSubscribers(subject: Uint8Array, listener: () => void): () => void {
    this.#subscriberWatch ??= new SubscriberWatch(this.#host.clock);
    if (this.#open) this.#account.watchers.add(this.#subscriberWatch);
    return this.#subscriberWatch.add(textOf(subject, 0, subject.length), listener);
  }

  /** Moves the subscriptions to the host's current account, unless this is a branch, and suspends or resumes them. */
  enterAccount(): void {
    const isBranch = this.#root !== this;
    const account = isBranch ? this.#account : this.#host.own.account;
    const suspended = this.#host.suspension(isBranch ? account : undefined);
    if (!this.#open || (account === this.#account && suspended === this.#suspended)) return;
    this.#suspended = suspended;
    this.#account.removeAll(this.#subscriptions);
    const watch = this.#interestWatch;
    if (watch !== undefined && this.#account.remoteWatchers.delete(watch)) account.remoteWatchers.add(watch);
    const subscribers = this.#subscriberWatch;
    if (subscribers !== undefined && this.#account.watchers.delete(subscribers)) account.watchers.add(subscribers);
    subscribers?.allChanged();
    this.#account = account;
    for (const subscription of this.#subscriptions) this.#register(subscription);
  }

  #register(subscription: BusSubscription): void {
    const isSuspended = this.#suspended === "all" ||
      (this.#suspended === "api" && subscription.subject.startsWith("$JS."));
    if (!isSuspended) this.#account.add(subscription);
  }

  /** Called when a route or a leaf connection has been added. */
  topologyGrew(): void {
    this.#topologyChanged?.();
  }

  close(): Promise<void> {
    if (!this.#open) return Promise.resolve();
    this.#open = false;
    this.#account.removeAll(this.#subscriptions);
    this.#subscriptions.clear();
    if (this.#interestWatch !== undefined) this.#account.remoteWatchers.delete(this.#interestWatch);
    if (this.#subscriberWatch !== undefined) this.#account.watchers.delete(this.#subscriberWatch);
    this.#waiting.length = 0;
    this.#requests.abandon();
    if (this.#root === this) this.#host.turn.offEnd(this.#atEnd);
    this.#host.busClosed(this);
    return Promise.resolve();
  }

  /** Delivers a message to one of this bus's subscriptions. */
  deliver(subscription: NatsSubscription, message: Message): boolean {
    if (!this.#open || !admits(subscription as BusSubscription, message, this.#host, this.#account)) return false;
    this.#active = true;
    this.outMessages++;
    this.outBytes += message.size;
    subscription.delivered++;
    if (message.origin instanceof InProcessBus) {
      this.#wait(subscription as BusSubscription, copyOf(message));
      return true;
    }
    const root = this.#root;
    root.#publisher = message.origin;
    if (!root.#handedOut) this.#host.turn.touch();
    root.#handedOut = true;
    this.#handled = message;
    if (message.payload !== message.buffer || message.shownEnd > message.shownStart) {
      // The message comes from another account, or its parts are not contiguous.
      (subscription as BusSubscription).handler(copyOf(message));
      this.#handled = undefined;
      return true;
    }
    const inbound = this.#inbound;
    inbound.buffer = message.buffer;
    inbound.subjectStart = message.subjectStart;
    inbound.subjectEnd = message.subjectEnd;
    inbound.replyStart = message.replyStart;
    inbound.replyEnd = message.awaitsServer ? message.replyEnd : message.replyStart;
    inbound.headersStart = message.payloadStart;
    inbound.payloadStart = message.payloadStart + message.headerSize;
    inbound.payloadEnd = message.payloadEnd;
    inbound.noResponders = message.headerSize > 0 && isNoResponders(message);
    this.#current = message;
    this.#currentSubject = subscription.subject;
    (subscription as BusSubscription).handler(inbound);
    inbound.buffer = none;
    this.#current = this.#handled = undefined;
    return true;
  }

  /** `shown` is the subject that recipients see, if it differs from `to`. */
  #send(
    provenance: Provenance | undefined,
    to: Uint8Array,
    reply: Uint8Array,
    payload: Uint8Array,
    start: number,
    end: number,
    headerSize = 0,
    shown = none,
    isAllowed = publishable,
  ): boolean {
    const size = end - start;
    const { map } = this.#account;
    const subject = map === undefined || shown.length > 0 ? to : latin1Bytes(map(textOf(to, 0, to.length)));
    const { length } = subject;
    if (!this.#open || this.#suspended === "all" || (size > this.maxPayload && shown.length === 0)) return false;
    if (!this.#recent.is(subject, 0, length) && !isAllowed(subject)) return false;
    const message = this.#message;
    const needed = subject.length + reply.length + shown.length + 36;
    if (this.#head.length < needed) this.#head = new Uint8Array(2 * needed);
    const head = this.#head;
    message.buffer = head;
    message.subjectStart = 0;
    message.subjectEnd = message.replyStart = copyBytes(subject, 0, subject.length, head, 0);
    message.replyEnd = message.sizeStart = copyBytes(reply, 0, reply.length, head, message.replyStart);
    message.sizeEnd = writeNumber(size, head, message.sizeStart);
    copyBytes(CRLF, 0, 2, head, message.sizeEnd);
    message.headerSize = headerSize;
    message.headerSizeStart =
      message.headerSizeEnd =
      message.shownStart =
      message.shownEnd =
        message.sizeEnd + 2;
    if (headerSize > 0) message.headerSizeEnd = writeNumber(headerSize, head, message.headerSizeStart);
    if (shown.length > 0) {
      message.shownStart = message.headerSizeEnd;
      message.shownEnd = copyBytes(shown, 0, shown.length, head, message.shownStart);
    }
    message.provenance = provenance?.kind === "publish" && provenance.sender === undefined ? undefined : provenance;
    message.payload = payload;
    message.payloadStart = start;
    message.payloadEnd = end;
    this.#active = true;
    this.inMessages++;
    this.inBytes += size;
    const account = this.#account;
    const interested = this.#recent.find(account, head, 0, length);
    const delivered = this.#heard = this.#host.delivery.fromClient(account.name, interested, message);
    message.payload = none;
    if (!delivered && reply.length > 0 && shown.length === 0) this.#nobodyListens(reply);
    return true;
  }

  /** Sends the "no responders" status to this bus's subscription on the reply subject. */
  #nobodyListens(reply: Uint8Array): void {
    const { locals } = this.#account.cache.find(reply, 0, reply.length);
    for (const subscription of locals) {
      if (subscription.target !== this) continue;
      this.#wait(subscription as BusSubscription, noRespondersAt(reply));
      return;
    }
  }

  #wait(subscription: BusSubscription, inbound: Inbound): void {
    this.#waiting.push({ subscription, inbound });
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#host.clock.soon(() => {
      this.#scheduled = false;
      this.#handOutWaiting();
    });
  }

  #handOutWaiting(): void {
    for (const { subscription, inbound } of this.#waiting.splice(0)) {
      if (!subscription.active) continue;
      this.#root.#handedOut = true;
      subscription.handler(inbound);
    }
    this.#host.turn.touch();
  }

  /** Called once per batch, because reading the clock costs more than delivering a message. */
  #recordActivity(): void {
    if (this.#active) this.#activeAt = this.#host.clock.now();
    this.#active = false;
  }

  #endBatch(): void {
    this.#recordActivity();
    if (!this.#handedOut) return;
    this.#handedOut = false;
    this.#batchEnded?.();
  }
}
