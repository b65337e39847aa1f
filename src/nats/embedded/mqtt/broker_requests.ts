/**
 * One connection's requests to the broker. It keeps each until its reply, repeats it to a new broker, and hands out the
 * replies in the order of the requests. It outlives the connection until the broker has recorded the close. While no broker
 * takes requests, it holds the messages with QoS 0 among them, and sends each once.
 */
import type {
  BrokerEvent,
  Claim,
  ConnectionRequest,
  ConnectRequest,
  MqttMessage,
  NodeRequest,
  NumberedRequest,
  Reply,
} from "../../../protocol/mqtt/mod.ts";
import type { Attachment, Uplink } from "./uplink.ts";

/** The connection is not read while its requests without a reply have this size. */
const WINDOW_BYTES = 2 * 1024 * 1024;
/** What a request, and each of its filters, counts for besides its text and message. */
const REQUEST_BYTES = 1_024;

export interface RequestOwner {
  readonly id: number;
  /** Receives the events that are not replies. */
  told(event: Exclude<BrokerEvent, { kind: "reply" | "detached" }>): void;
  brokerChanged(): void;
  stranded(): void;
}

interface Pending {
  readonly request: NodeRequest & NumberedRequest & { readonly number: number };
  readonly done: (reply: Reply) => void;
  readonly size: number;
  /** A message with QoS 0 that precedes the request, until it is sent. */
  held: MqttMessage | undefined;
  wasSent: boolean;
  reply: Reply | undefined;
}

export class BrokerRequests implements Attachment {
  readonly #uplink: Uplink;
  readonly #owner: RequestOwner;
  readonly #claim: Claim;
  /** By number. */
  readonly #pending = new Map<number, Pending>();
  #lastNumber = 0;
  #firstNumber = 1;
  #bytes = 0;
  /** The size of the messages with QoS 0 since the last request. */
  #castBytes = 0;
  /** Whether any broker may know of the connection. */
  #isKnown = false;
  /** Whether the broker has forgotten the connection during a pause. */
  #isDetached = false;
  #isClosing = false;
  #hasWill = false;
  /** The number of the first request with a final refusal. */
  #refusedAt = Infinity;
  #onSpace: (() => void) | undefined;
  #onEnd: (() => void) | undefined;

  constructor(uplink: Uplink, owner: RequestOwner, claim: Claim) {
    this.#uplink = uplink;
    this.#owner = owner;
    this.#claim = claim;
    uplink.attachments.set(owner.id, this);
  }

  connect(request: Omit<ConnectRequest, keyof Claim | "kind">, done: (reply: Reply) => void): void {
    this.#hasWill = request.message !== undefined;
    this.request({ kind: "connect", ...this.#claim, ...request }, done);
  }

  request(request: NumberedRequest, done: (reply: Reply) => void, held?: MqttMessage): void {
    if (this.#isClosing) return;
    const number = ++this.#lastNumber;
    const numbered = Object.assign(request, { number, connection: this.#owner.id });
    const size = this.#castBytes + weightOf(request);
    this.#castBytes = 0;
    this.#count(size);
    const pending: Pending = { request: numbered, done, size, held, wasSent: false, reply: undefined };
    this.#pending.set(number, pending);
    this.#isClosing = request.kind === "close";
    if (this.#uplink.isOpen) this.#send(pending);
  }

  /** Sends a message with QoS 0, which is lost if its broker or its link fails. */
  cast(message: MqttMessage): void {
    this.#castBytes += sizeOf(message);
    if (!this.#uplink.isOpen) return this.request({ kind: "barrier" }, () => {}, message);
    this.#uplink.send({ kind: "cast", connection: this.#owner.id, message });
    // Only a request counts towards the node's limit, so each connection may leave no more than its share uncounted.
    const { pendingLimit, attachments } = this.#uplink;
    if (this.#castBytes >= Math.min(WINDOW_BYTES / 4, pendingLimit / attachments.size)) {
      this.request({ kind: "barrier" }, () => {});
    }
  }

  acknowledge(kind: Extract<ConnectionRequest["kind"], "received" | "completed">, sequence: number): void {
    this.#uplink.send({ kind, connection: this.#owner.id, sequence });
  }

  drained(): void {
    this.#uplink.send({ kind: "drained", connection: this.#owner.id });
  }

  decline(sequence: number): void {
    this.#uplink.send({ kind: "completed", connection: this.#owner.id, sequence, isDeclined: true });
  }

  /** Returns a promise if the connection must not be read now. */
  whenReady(): Promise<void> | undefined {
    const { pendingBytes, pendingLimit } = this.#uplink;
    const isReady = this.#bytes === 0 || (this.#bytes < WINDOW_BYTES && pendingBytes <= pendingLimit);
    return isReady ? undefined : new Promise((resolve) => this.#onSpace = resolve);
  }

  /** Only the first call counts. `done` runs when the broker has recorded the close, or never will. */
  close(keepsWill: boolean, expiry?: number, done?: () => void): void {
    this.#onSpace?.();
    if (this.#isClosing) return;
    this.#onEnd = done;
    if (!this.#isKnown) return this.#end();
    // A client that has got no CONNACK must not take a session over later, and has no will.
    const isAccepted = !this.#isConnecting;
    if (!isAccepted) this.#pending.delete(this.#firstNumber++);
    this.request({ kind: "close", keepsWill: keepsWill && isAccepted, expiry }, () => this.#end());
  }

  attach(): void {
    this.#isDetached = !this.#uplink.isOpen;
    if (this.#isDetached) return;
    this.#isKnown = true;
    if (!this.#isConnecting) this.#uplink.send({ kind: "attach", connection: this.#owner.id, ...this.#claim });
    for (const pending of [...this.#pending.values()]) this.#send(pending);
  }

  resume(): void {
    if (this.#isDetached) return this.attach();
    for (const pending of [...this.#pending.values()]) if (!pending.wasSent) this.#send(pending);
  }

  received(event: BrokerEvent): void {
    if (event.kind === "reply") return this.#replied(event);
    if (event.kind === "detached") return this.attach();
    if (event.kind === "evicted" && event.text !== undefined) this.#end();
    this.#owner.told(event);
  }

  brokerChanged(): void {
    this.#owner.brokerChanged();
  }

  stranded(): void {
    // The outage may last for hours, and a message with QoS 0 is not expected that late.
    for (const pending of this.#pending.values()) pending.held = undefined;
    this.#owner.stranded();
  }

  get hasUnsentWill(): boolean {
    return this.#hasWill && !this.#isKnown;
  }

  get isCancellingWill(): boolean {
    const last = this.#pending.get(this.#lastNumber)?.request;
    return this.#hasWill && last?.kind === "close" && !last.keepsWill;
  }

  get #isConnecting(): boolean {
    return this.#pending.get(this.#firstNumber)?.request.kind === "connect";
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#uplink.pendingBytes += bytes;
  }

  #send(pending: Pending): void {
    const { request, reply, held: message, wasSent: isRepeated } = pending;
    if (reply !== undefined || (request.kind === "publish" && request.number >= this.#refusedAt)) return;
    this.#isKnown = pending.wasSent = true;
    pending.held = undefined;
    if (message !== undefined) this.#uplink.send({ kind: "cast", connection: this.#owner.id, message });
    const isMarked = isRepeated && (request.kind === "connect" || request.kind === "publish");
    this.#uplink.send(isMarked ? { ...request, isRepeated } : request);
  }

  #replied(reply: Reply): void {
    const pending = this.#pending.get(reply.number);
    if (pending === undefined) return;
    pending.reply = reply;
    if (reply.isFinal === true) this.#refusedAt = Math.min(this.#refusedAt, reply.number);
    // The broker does not reply to the requests of a connection that has lost its session.
    if (pending.request.kind === "close") return this.#end();
    for (let first; (first = this.#pending.get(this.#firstNumber)) && first.reply !== undefined;) {
      this.#pending.delete(this.#firstNumber++);
      this.#count(-first.size);
      first.done(first.reply);
    }
    if (this.#bytes > WINDOW_BYTES / 2) return;
    this.#onSpace?.();
    this.#onSpace = undefined;
  }

  #end(): void {
    this.#isClosing = true;
    this.#pending.clear();
    this.#count(-this.#bytes);
    if (this.#uplink.attachments.delete(this.#owner.id)) {
      this.#uplink.send({ kind: "forget", connection: this.#owner.id });
    }
    this.#onEnd?.();
  }
}

function weightOf(request: NumberedRequest): number {
  if (request.kind === "publish") return sizeOf(request.message);
  const filters = request.kind === "subscribe"
    ? request.subscriptions.map(({ filter }) => filter)
    : request.kind === "unsubscribe"
    ? request.filters
    : [];
  return filters.reduce((sum, { length }) => sum + REQUEST_BYTES + length, REQUEST_BYTES);
}

function sizeOf({ subject, properties, payload }: MqttMessage): number {
  return REQUEST_BYTES + subject.length + properties.length + payload.length;
}
