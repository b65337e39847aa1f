/** The waiting pull requests of a consumer. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import type { Millis, Nanos } from "../../../protocol/units.ts";
import type { Consumer } from "../../../streaming/mod.ts";
import type { OutgoingMessage } from "./outgoing_message.ts";
import { type Load, type Pin, type PinChange, PriorityGroup, WRONG_PIN } from "./priority_group.ts";
import { type PullRequest, PullRequests, readPullRequest } from "./pull_requests.ts";
import type { Receivers } from "./receivers.ts";
import { heartbeatOf, sendStatus } from "../statuses.ts";

export interface PullDependencies {
  readonly bus: MessageBus;
  readonly consumer: Consumer;
  /** The number of messages after the consumer's cursor. */
  readonly undelivered: () => number;
  readonly uniqueId: () => string;
  readonly wall: () => Nanos;
  readonly pinChanged: (change: PinChange) => void;
}

export class PullReceivers implements Receivers {
  /** An inbox is usually below a wildcard subscription, which the bus does not watch. */
  readonly reportsDepartures = false;
  lastSubject: Uint8Array | undefined;
  readonly #deps: PullDependencies;
  readonly #bus: MessageBus;
  readonly #consumer: Consumer;
  readonly #requests = new PullRequests();
  readonly #priorityGroup: PriorityGroup;
  /** A client was unpinned, and no message has been offered since. */
  #mayHaveFormerPins = false;

  constructor(deps: PullDependencies) {
    this.#deps = deps;
    this.#bus = deps.bus;
    this.#consumer = deps.consumer;
    this.#priorityGroup = new PriorityGroup(() => deps.consumer.config, deps.pinChanged);
  }

  /** Queues a request, or sends the status that refuses it to `inbox`. */
  add(inbox: Uint8Array, text: string, now: Millis): void {
    const { config } = this.#consumer;
    const request = readPullRequest(inbox, text, config, now);
    if (typeof request === "string") return sendStatus(this.#bus, inbox, request);
    const refusal = this.#priorityGroup.refusalOf(request, now) ?? this.#refusalOfNoWait(request);
    if (refusal !== undefined) return sendStatus(this.#bus, inbox, refusal);
    const { max_waiting: limit = Infinity } = config;
    if (this.#requests.count < limit || this.waiting < limit) this.#requests.add(request);
    // A client with heartbeats would ask again at once, in a loop. It notices the missing heartbeats instead.
    else if (request.heartbeat === Infinity) sendStatus(this.#bus, inbox, "409 Exceeded MaxWaiting");
  }

  /** A request that does not wait is refused if no message is there, or if earlier requests will take all. */
  #refusalOfNoWait({ isNoWait, until }: PullRequest): string | undefined {
    if (!isNoWait) return undefined;
    const available = this.#deps.undelivered() + this.#consumer.dispatch.redeliveryQueue.size;
    if (available === 0) return until === Infinity ? "404 No Messages" : undefined;
    this.#dropAbandoned();
    return available < this.#requests.left ? "408 Requests Pending" : undefined;
  }

  get demand(): number {
    if (!this.#priorityGroup.areThere) return this.#requests.left;
    const { all } = this.#requests;
    const wanted = this.#priorityGroup.wanted(all, this.#load);
    // The next message ends a request with a former pin, even if no other request takes the message.
    return wanted === 0 && all.some((request) => this.#priorityGroup.hasFormerPin(request)) ? 1 : wanted;
  }

  get nextSubject(): Uint8Array | undefined {
    return this.#requests.next?.inbox;
  }

  subjects(): Uint8Array[] {
    return this.#requests.all.map(({ inbox }) => inbox);
  }

  send(message: OutgoingMessage, now: Millis): boolean {
    const { size } = message;
    if (this.#mayHaveFormerPins) this.#finishFormerPins();
    for (let request = this.#nextRequest(); request !== undefined; request = this.#nextRequest()) {
      const pin = this.#priorityGroup.isPinning ? this.#priorityGroup.pin?.id ?? this.#deps.uniqueId() : "";
      if (request.until <= now) this.#finish(request, "408 Request Timeout");
      else if (size > request.bytesLeft) this.#finish(request, "409 Message Size Exceeds MaxBytes");
      else if (message.sendTo(request.inbox, pin === "" ? "" : `Nats-Pin-Id: ${pin}`)) {
        if (pin !== "") this.#priorityGroup.served(request, pin, this.#deps.wall(), now);
        this.#requests.served(size, now);
        this.lastSubject = request.inbox;
        const { left, bytesLeft } = request;
        if (left === 0 && bytesLeft > 0 && bytesLeft < Infinity) this.#finish(request, "409 Batch Completed");
        return true;
      }
      this.#requests.drop();
    }
    return false;
  }

  /** Ends the no-wait requests for which there is nothing more. One with an expiry waits for its first message. */
  passEnded(isDrained: boolean): void {
    const load = this.#priorityGroup.areThere ? this.#load : undefined;
    if (!isDrained && load === undefined) return;
    this.#finishNoWait((request) => isDrained || !this.#priorityGroup.admits(request, load!));
  }

  get wakeAt(): Millis {
    return Math.min(this.#requests.wakeAt, this.#priorityGroup.until);
  }

  wake(now: Millis): void {
    for (const request of this.#requests.takeOver(({ until }) => until <= now)) {
      this.#finish(request, "408 Request Timeout");
    }
    if (now >= this.#priorityGroup.until) this.#unpin("timeout");
    // A no-wait request that `max_ack_pending` holds up ends instead of getting a heartbeat.
    this.#finishNoWait(({ heartbeatAt }) => heartbeatAt <= now);
    for (const { inbox } of this.#requests.takeQuiet(now)) {
      sendStatus(this.#bus, inbox, "100 Idle Heartbeat", heartbeatOf(this.#consumer));
    }
  }

  get hasClients(): boolean {
    return this.#requests.count > 0;
  }

  isActive(): boolean {
    return this.waiting > 0;
  }

  /** The number of requests whose clients still listen. */
  get waiting(): number {
    this.#dropAbandoned();
    return this.#requests.count;
  }

  get requests(): readonly PullRequest[] {
    return this.#requests.all;
  }

  #dropAbandoned(): void {
    this.#requests.takeOver(({ inbox }) => !this.#bus.isHeard!(inbox));
  }

  get pin(): Pin | undefined {
    return this.#priorityGroup.pin;
  }

  unpin(): void {
    this.#unpin("admin");
  }

  end(reason: "deleted" | "shutdown"): void {
    for (const request of this.#requests.takeOver(() => true)) {
      if (reason === "shutdown") this.#finish(request, "409 Server Shutdown");
      else sendStatus(this.#bus, request.inbox, "409 Consumer Deleted");
    }
  }

  #unpin(reason: "admin" | "timeout"): void {
    if (this.#priorityGroup.unpin(reason) !== undefined) this.#mayHaveFormerPins = true;
  }

  /** Runs only when a message is ready. An unpinned client that pulled again earlier could be pinned again. */
  #finishFormerPins(): void {
    this.#mayHaveFormerPins = false;
    for (const request of this.#requests.takeOver((request) => this.#priorityGroup.hasFormerPin(request))) {
      this.#finish(request, WRONG_PIN);
    }
  }

  get #load(): Load {
    const { sub, dispatch } = this.#consumer;
    const waiting = this.#deps.undelivered() + dispatch.redeliveryQueue.size;
    return { waiting, unacknowledged: sub.pending.size };
  }

  #nextRequest(): PullRequest | undefined {
    if (!this.#priorityGroup.areThere) return this.#requests.next;
    const request = this.#priorityGroup.choose(this.#requests.all, this.#load);
    if (request !== undefined) this.#requests.prefer(request);
    return request;
  }

  #finishNoWait(isOver: (request: PullRequest) => boolean): void {
    const mayEnd = ({ isNoWait, hasSome, until }: PullRequest) => isNoWait && (hasSome || until === Infinity);
    for (const { inbox } of this.#requests.takeOver((request) => mayEnd(request) && isOver(request))) {
      sendStatus(this.#bus, inbox, "404 No Messages");
    }
  }

  /** Sends a final status with what is left of the request. */
  #finish({ inbox, left, bytesLeft }: PullRequest, status: string): void {
    const bytes = bytesLeft === Infinity ? 0 : bytesLeft;
    sendStatus(this.#bus, inbox, status, { "Nats-Pending-Messages": left, "Nats-Pending-Bytes": bytes });
  }
}
