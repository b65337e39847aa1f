/**
 * NATS in memory: buses connected by a network with delays, losses and partitions, on any clock. Delivery is as in real
 * NATS: at most once, and in order between two buses.
 */
import type { Cancel, Clock } from "../../../src/ports/clock.ts";
import type {
  BusReply,
  BusSubscription,
  Handler,
  Inbound,
  MessageBus,
  SubjectBytes,
} from "../../../src/ports/message_bus.ts";
import { decodeText, encodeText } from "../../../src/protocol/bytes/text.ts";
import { isSubject } from "../../../src/protocol/jetstream/names.ts";
import type { Millis } from "../../../src/protocol/units.ts";

interface Interest {
  readonly bus: MemoryBus;
  readonly order: number;
  readonly subject: string;
  /** The tokens of a wildcard subject; empty for a literal one. */
  readonly tokens: readonly string[];
  readonly handler: Handler;
  active: boolean;
}

interface Parcel {
  readonly subject: string;
  readonly reply: string;
  readonly payload: Uint8Array;
  /** The length of the headers at the start of the payload; absent if there are none. */
  readonly headers?: number;
  readonly noResponders: boolean;
}

/** One copy of a message in transit. */
export interface Arrival {
  readonly payload: Uint8Array;
  readonly delay: Millis;
  /** Whether it arrives after the earlier messages on the same link. */
  readonly inOrder: boolean;
}

/** A process that can be frozen or killed schedules its own incoming messages. */
interface Entered {
  enter(run: () => void): void;
}

const EMPTY = new Uint8Array(0);

/** The network between the buses. Its faults can be changed at any time. */
export class MemoryNet {
  /** The latency from one bus to another, in milliseconds. Order is preserved whatever it returns. */
  delay: (from: string, to: string) => Millis = () => 0;
  /** Whether a message is lost in transit. */
  loses: (from: string, to: string) => boolean = () => false;
  /** Whether one bus can reach the other. If not, interest does not propagate either. */
  reaches: (from: string, to: string) => boolean = () => true;
  /** Overrides the delivery of a message between two buses with any number of copies, including none. */
  fate:
    | ((from: string, to: string, subject: string, payload: Uint8Array) => readonly Arrival[] | undefined)
    | undefined;
  /** Whether "no responders" is reported when nobody subscribes. The default is `true`. */
  tellsNoResponders: (from: string, subject: string) => boolean = () => true;
  /** Whether "no responders" is reported falsely, although a subscriber gets the message. */
  liesNoResponders: (from: string, subject: string) => boolean = () => false;
  /** Called for every message that a bus sends, and for every message that one receives. */
  onSend: ((from: string, subject: string, payload: Uint8Array) => void) | undefined;
  onArrival: ((to: string, subject: string, payload: Uint8Array) => void) | undefined;
  maxPayload = 1_048_576;
  /** For {@link MemoryBus}: the number of requests so far. */
  requests = 0;
  readonly clock: Clock;
  readonly #exact = new Map<string, Set<Interest>>();
  readonly #wild = new Set<Interest>();
  /** Caches the wildcard interests that match a subject. Cleared when one is added or removed. */
  readonly #wildFound = new Map<string, readonly Interest[]>();
  readonly #lastArrivals = new Map<string, Map<string, Millis>>();
  #order = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Opens a connection. `clock` is the clock of its process: nothing arrives after that process is killed. */
  connect(name: string, clock: Clock = this.clock): MemoryBus {
    return new MemoryBus(this, name, clock);
  }

  /** Partitions the buses into groups. A bus that is in no group is isolated. */
  partition(...groups: readonly (readonly string[])[]): void {
    this.reaches = (from, to) => from === to || groups.some((group) => group.includes(from) && group.includes(to));
  }

  heal(): void {
    this.reaches = () => true;
  }

  /** For {@link MemoryBus}. */
  interest(bus: MemoryBus, subject: string, handler: Handler): Interest {
    const tokens = subject.includes("*") || subject.includes(">") ? subject.split(".") : [];
    return { bus, order: this.#order++, subject, tokens, handler, active: true };
  }

  /** For {@link MemoryBus}. */
  add(interest: Interest): void {
    if (interest.tokens.length > 0) {
      this.#wildFound.clear();
      return void this.#wild.add(interest);
    }
    const same = this.#exact.get(interest.subject);
    if (same === undefined) this.#exact.set(interest.subject, new Set([interest]));
    else same.add(interest);
  }

  /** For {@link MemoryBus}. */
  remove(interest: Interest): void {
    if (interest.tokens.length > 0) {
      this.#wildFound.clear();
      return void this.#wild.delete(interest);
    }
    const same = this.#exact.get(interest.subject);
    if (same?.delete(interest) && same.size === 0) this.#exact.delete(interest.subject);
  }

  /** For {@link MemoryBus}: whether any reachable bus subscribes to the subject. */
  isHeard(from: MemoryBus, subject: string): boolean {
    for (const { bus } of this.#interested(subject)) {
      if (bus.connected && this.reaches(from.name, bus.name)) return true;
    }
    return false;
  }

  /** For {@link MemoryBus}: whether a bus that it reaches subscribes to exactly this subject. */
  hasLiteralSubscriber(from: MemoryBus, subject: string): boolean {
    for (const { bus, subject: pattern } of this.#interested(subject)) {
      if (pattern === subject && bus.connected && this.reaches(from.name, bus.name)) return true;
    }
    return false;
  }

  /** For {@link MemoryBus}: sends to every subscriber of `to`, and returns whether there was one. */
  route(from: MemoryBus, parcel: Parcel, to = parcel.subject): boolean {
    let anybody = false;
    for (const interest of this.#interested(to)) {
      if (!interest.bus.connected || !this.reaches(from.name, interest.bus.name)) continue;
      anybody = true;
      if (!this.loses(from.name, interest.bus.name)) this.#send(from.name, interest, parcel);
    }
    return anybody;
  }

  /** Returns the matching interests in order of creation. */
  #interested(subject: string): Iterable<Interest> {
    const exact = this.#exact.get(subject) ?? NOBODY;
    const wild = this.#wildFor(subject);
    if (wild.length === 0) return exact.size > 1 ? [...exact] : exact;
    return [...exact, ...wild].sort((a, b) => a.order - b.order);
  }

  #wildFor(subject: string): readonly Interest[] {
    if (this.#wild.size === 0) return [];
    let found = this.#wildFound.get(subject);
    if (found === undefined) {
      if (this.#wildFound.size > 10_000) this.#wildFound.clear();
      const tokens = subject.split(".");
      found = [...this.#wild].filter((interest) => matches(interest.tokens, tokens));
      this.#wildFound.set(subject, found);
    }
    return found;
  }

  #send(from: string, interest: Interest, parcel: Parcel): void {
    const { bus } = interest;
    const fate = this.fate?.(from, bus.name, parcel.subject, parcel.payload);
    if (fate === undefined) {
      return bus.arriveAt(this.#inOrder(from, bus.name, this.delay(from, bus.name)), interest, parcel);
    }
    for (const { payload, delay, inOrder } of fate) {
      const time = inOrder ? this.#inOrder(from, bus.name, delay) : this.clock.now() + delay;
      bus.arriveAt(time, interest, payload === parcel.payload ? parcel : { ...parcel, payload });
    }
  }

  #inOrder(from: string, to: string, delay: Millis): Millis {
    let last = this.#lastArrivals.get(from);
    if (last === undefined) this.#lastArrivals.set(from, last = new Map());
    const arrival = Math.max(this.clock.now() + delay, last.get(to) ?? 0);
    last.set(to, arrival);
    return arrival;
  }
}

/** How long a relaxed bus delays incoming messages. */
const READ_PAUSE: Millis = 20;
const NOBODY: ReadonlySet<Interest> = new Set();

export class MemoryBus implements MessageBus {
  readonly name: string;
  readonly #net: MemoryNet;
  readonly #clock: Clock;
  readonly #entered: Entered | undefined;
  readonly #own = new Set<Interest>();
  /** Requests in flight, by their reply subject. */
  readonly #requests = new Map<string, (response: BusReply) => void>();
  readonly #connectionListeners: ((connected: boolean) => void)[] = [];
  #onBatchEnd: () => void = () => {};
  #batchEndIsSet = false;
  #connected = true;
  #closed = false;
  /** Incremented on each disconnect, so that messages that were in transit do not arrive. */
  #life = 0;
  #relaxed = false;
  /** What arrived while relaxed and was not read yet. */
  #unread: (() => void)[] = [];

  constructor(net: MemoryNet, name: string, clock: Clock) {
    this.#net = net;
    this.name = name;
    this.#clock = clock;
    this.#entered = "enter" in clock ? clock as Clock & Entered : undefined;
  }

  get connected(): boolean {
    return this.#connected;
  }

  get maxPayload(): number {
    return this.#net.maxPayload;
  }

  get url(): string {
    return `memory://${this.name}`;
  }

  subscribe(subject: string, handler: Handler): BusSubscription {
    const interest = this.#net.interest(this, subject, handler);
    interest.active = !this.#closed;
    if (!this.#closed) {
      this.#own.add(interest);
      this.#net.add(interest);
    }
    return {
      unsubscribe: () => {
        interest.active = false;
        this.#own.delete(interest);
        this.#net.remove(interest);
      },
    };
  }

  publish(subject: SubjectBytes, payload: Uint8Array, start = 0, end = payload.length): boolean {
    return this.#send(textOf(subject), "", payload.slice(start, end));
  }

  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array): boolean {
    const to = textOf(reply);
    return publishable(to) && this.#send(textOf(subject), to, payload.slice());
  }

  request(subject: string, payload: Uint8Array, timeout: Millis): Promise<BusReply> {
    if (!this.#connected) return Promise.resolve({ kind: "disconnected" });
    // Reply subjects are unique even across connections of the same name, because a reply may be late.
    const reply = `_INBOX.${this.name}.${++this.#net.requests}`;
    return new Promise((resolve) => {
      let cancel: Cancel = () => {};
      const settle = (response: BusReply) => {
        this.#requests.delete(reply);
        inbox.unsubscribe();
        cancel();
        resolve(response);
      };
      const inbox = this.subscribe(reply, (message) => {
        if (message.noResponders) settle({ kind: "no responders" });
        else settle({ kind: "reply", payload: message.buffer.slice(message.payloadStart, message.payloadEnd) });
      });
      this.#requests.set(reply, settle);
      cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => settle({ kind: "timeout" }));
      if (!this.#send(subject, reply, payload.slice(), isSubject)) settle({ kind: "disconnected" });
    });
  }

  flush(): Promise<void> {
    if (!this.#connected) return Promise.reject(new Error("the connection to NATS is down"));
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  onBatchEnd(listener: () => void): void {
    this.#onBatchEnd = listener;
  }

  onConnection(listener: (connected: boolean) => void): void {
    this.#connectionListeners.push(listener);
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#lose();
    for (const interest of this.#own) this.#net.remove(interest);
    this.#own.clear();
    return Promise.resolve();
  }

  /**
   * Breaks the connection to NATS. Incoming messages in transit are lost; {@link reconnect} restores the subscriptions.
   */
  disconnect(): void {
    if (!this.#connected) return;
    this.#lose();
    for (const listener of this.#connectionListeners) listener(false);
  }

  reconnect(): void {
    if (this.#connected || this.#closed) return;
    this.#connected = true;
    for (const listener of this.#connectionListeners) listener(true);
  }

  /** For {@link MemoryNet}. */
  arriveAt(time: Millis, interest: Interest, parcel: Parcel): void {
    const life = this.#life;
    const arrive = () => {
      if (this.#life !== life || !interest.active) return;
      const message = inbound(parcel);
      this.#net.onArrival?.(this.name, parcel.subject, parcel.payload);
      interest.handler(message);
      // Real buses reuse their buffers. Overwriting exposes a handler that kept a view instead of a copy.
      message.buffer.fill(0xaa, 0, message.payloadEnd);
      this.#endBatch();
    };
    // The process's clock may run at another speed than that of the net.
    const { clock } = this.#net;
    const enter = () => {
      if (this.#relaxed || this.#unread.length > 0) return this.#readLater(arrive);
      if (this.#entered === undefined) arrive();
      else this.#entered.enter(arrive);
    };
    if (time <= clock.now()) clock.soon(enter);
    else clock.wakeAt(time, enter);
  }

  relax(relaxed: boolean): void {
    this.#relaxed = relaxed;
    if (!relaxed && this.#unread.length > 0) this.#clock.soon(() => this.#read());
  }

  #readLater(arrive: () => void): void {
    this.#unread.push(arrive);
    if (this.#unread.length === 1) this.#clock.wakeAt(this.#clock.now() + READ_PAUSE, () => this.#read());
  }

  #read(): void {
    const unread = this.#unread;
    this.#unread = [];
    for (const arrive of unread) arrive();
  }

  #send(subject: string, reply: string, payload: Uint8Array, isAllowed = publishable): boolean {
    if (!this.#connected || payload.length > this.maxPayload || !isAllowed(subject)) return false;
    const net = this.#net;
    net.onSend?.(this.name, subject, payload);
    const anybody = net.route(this, { subject, reply, payload, noResponders: false });
    if (reply === "") return true;
    const tells = anybody ? net.liesNoResponders(this.name, subject) : net.tellsNoResponders(this.name, subject);
    if (tells) net.route(this, { subject: reply, reply: "", payload: EMPTY, noResponders: true });
    return true;
  }

  publishAs(
    to: Uint8Array,
    subject: Uint8Array,
    reply: Uint8Array,
    payload: Uint8Array,
    start: number,
    data: number,
    end: number,
  ): boolean {
    if (!this.#connected) return false;
    const parcel = { subject: textOf(subject), reply: textOf(reply), payload: payload.slice(start, end) };
    return this.#net.route(this, { ...parcel, headers: data - start, noResponders: false }, textOf(to));
  }

  isHeard(subject: Uint8Array): boolean {
    return this.#net.isHeard(this, textOf(subject));
  }

  /** This network has no queue groups. */
  hasLiteralSubscriber(subject: Uint8Array, queue: string): boolean {
    return queue === "" && this.#net.hasLiteralSubscriber(this, textOf(subject));
  }

  /** Polls, because tests can replace {@link MemoryNet.reaches} at any time. */
  onSubscribers(subject: Uint8Array, listener: () => void): Cancel {
    let [known, pause] = [this.hasLiteralSubscriber(subject, ""), 1];
    const poll = () => {
      const before = known;
      known = this.hasLiteralSubscriber(subject, "");
      pause = known === before ? Math.min(2 * pause, 100) : 1;
      cancel = this.#clock.wakeAt(this.#clock.now() + pause, poll);
      if (known !== before) listener();
    };
    let cancel = this.#clock.wakeAt(this.#clock.now() + pause, poll);
    return () => cancel();
  }

  #lose(): void {
    this.#connected = false;
    this.#life++;
    for (const settle of [...this.#requests.values()]) settle({ kind: "disconnected" });
  }

  #endBatch(): void {
    if (this.#batchEndIsSet) return;
    this.#batchEndIsSet = true;
    this.#clock.soon(() => {
      this.#batchEndIsSet = false;
      this.#onBatchEnd();
    });
  }
}

/** The buffer for incoming messages, one at a time. */
let arriving = new Uint8Array(4096);

function inbound(parcel: Parcel): Inbound {
  const { subject, reply, payload } = parcel;
  const most = 3 * (subject.length + reply.length) + payload.length;
  if (most > arriving.length) arriving = new Uint8Array(2 * most);
  const buffer = arriving;
  const replyStart = encodeText(subject, buffer, 0);
  const replyEnd = encodeText(reply, buffer, replyStart);
  buffer.set(payload, replyEnd);
  return {
    buffer,
    subjectStart: 0,
    subjectEnd: replyStart,
    replyStart,
    replyEnd,
    headersStart: replyEnd,
    payloadStart: replyEnd + (parcel.headers ?? 0),
    payloadEnd: replyEnd + payload.length,
    noResponders: parcel.noResponders,
  };
}

function textOf(bytes: Uint8Array): string {
  return decodeText(bytes, 0, bytes.length);
}

/** Caches the results of {@link publishable}, because subjects repeat. */
const known = new Map<string, boolean>();

function publishable(subject: string): boolean {
  const before = known.get(subject);
  if (before !== undefined) return before;
  if (known.size > 10_000) known.clear();
  const response = subject !== "" && !/\s/.test(subject) &&
    subject.split(".").every((token) => token !== "" && token !== "*" && token !== ">");
  known.set(subject, response);
  return response;
}

function matches(pattern: readonly string[], tokens: readonly string[]): boolean {
  for (let i = 0; i < pattern.length; i++) {
    if (pattern[i] === ">") return tokens.length > i;
    if (i >= tokens.length || (pattern[i] !== "*" && pattern[i] !== tokens[i])) return false;
  }
  return pattern.length === tokens.length;
}
