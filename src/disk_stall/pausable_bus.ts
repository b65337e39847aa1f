/**
 * The NATS connection of the pausable part. During a stall, incoming messages are queued up to a limit and then
 * dropped, as NATS does for a slow consumer. Outgoing messages are sent after the stall.
 */
import type {
  BusReply,
  BusSubscription,
  FurtherReplies,
  Handler,
  Inbound,
  MessageBus,
  StoringStream,
  SubjectBytes,
} from "../ports/message_bus.ts";
import { BusWrapper } from "../ports/bus_wrapper.ts";
import type { Millis } from "../protocol/units.ts";
import type { DiskStall } from "./disk_stall.ts";
import type { Provenance } from "../protocol/provenance.ts";

/** The objects of one queued message. */
const MESSAGE_BYTES = 512;

export class PausableBus extends BusWrapper {
  readonly #stall: DiskStall;
  /** The bus whose queue limit and batch listener apply: this one, or the one that opened it in another account. */
  readonly #root: PausableBus;
  readonly #heldMax: number;
  #heldBytes = 0;
  #batchEnded: () => void = () => {};

  constructor(inner: MessageBus, stall: DiskStall, heldMax: number, root?: PausableBus) {
    super(inner);
    this.#heldMax = heldMax;
    this.#root = root ?? this;
    this.#stall = stall;
    const resumed = () => new Promise<void>((resolve) => stall.enter(resolve));
    this.adopt({
      publishAs: (publishAs) => (to, subject, reply, payload, start, data, end, provenance) => {
        if (!stall.isOn) return publishAs(to, subject, reply, payload, start, data, end, provenance);
        const [target, shown, replyTo, bytes] = [to.slice(), subject.slice(), reply.slice(), payload.slice(start, end)];
        stall.enter(() => void publishAs(target, shown, replyTo, bytes, 0, data - start, end - start, provenance));
        return true;
      },
      inAccount: (open) => (name) => new PausableBus(open(name), stall, heldMax, this.#root),
      // A read that has waited must not touch a disk that has stalled meanwhile.
      paced: (paced) => (audience, read) =>
        paced(audience, (maxBytes) => stall.isOn ? resumed().then(() => read(maxBytes)) : read(maxBytes)),
      onTopology: (watch) => (listener) => watch(() => stall.enter(listener)),
      onRemoteInterest: (watch) => (prefix, listener) => watch(prefix, (isSole) => stall.enter(() => listener(isSole))),
      onSubscribers: (watch) => (subject, listener) => watch(subject, () => stall.enter(listener)),
      serverId: "forward",
      way: "forward",
      isHeard: "forward",
      isHeardAfar: "forward",
      isHeardOverRoute: "forward",
      hasLiteralSubscriber: "forward",
      isMember: "forward",
      push: "forward",
      relax: "forward",
      caughtUp: "forward",
      holdBack: "forward",
      claim: "forward",
      requester: "forward",
    });
    inner.onBatchEnd(() => {
      if (!stall.isOn) this.#batchEnded();
    });
  }

  subscribe(subject: string, handler: Handler, stream?: StoringStream): BusSubscription {
    let isActive = true;
    const subscription = this.inner.subscribe(subject, (message) => {
      if (!this.#stall.isOn) return handler(message);
      this.#hold(message, (copy) => isActive && handler(copy));
    }, stream);
    return {
      unsubscribe() {
        isActive = false;
        subscription.unsubscribe();
      },
    };
  }

  #hold(message: Inbound, take: (copy: Inbound) => void): void {
    const start = message.subjectStart;
    const size = message.payloadEnd - start;
    const root = this.#root;
    if (root.#heldBytes + size > this.#heldMax) return;
    root.#heldBytes += size + MESSAGE_BYTES;
    const copy: Inbound = {
      buffer: message.buffer.slice(start, message.payloadEnd),
      subjectStart: 0,
      subjectEnd: message.subjectEnd - start,
      replyStart: message.replyStart - start,
      replyEnd: message.replyEnd - start,
      headersStart: message.headersStart - start,
      payloadStart: message.payloadStart - start,
      payloadEnd: size,
      noResponders: message.noResponders,
      ...message.destination && { destination: message.destination.slice() },
    };
    this.#stall.enter(() => {
      root.#heldBytes -= size + MESSAGE_BYTES;
      take(copy);
      root.#batchEnded();
    });
  }

  publish(
    subject: SubjectBytes,
    payload: Uint8Array,
    start = 0,
    end = payload.length,
    provenance?: Provenance,
  ): boolean {
    if (!this.#stall.isOn) return this.inner.publish(subject, payload, start, end, provenance);
    const [to, bytes] = [subject.slice(), payload.slice(start, end)];
    this.#stall.enter(() => void this.inner.publish(to, bytes, 0, bytes.length, provenance));
    return true;
  }

  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array, provenance?: Provenance): boolean {
    if (!this.#stall.isOn) return this.inner.publishRequest(subject, reply, payload, provenance);
    const [to, replyFor, bytes] = [subject.slice(), reply.slice(), payload.slice()];
    this.#stall.enter(() => void this.inner.publishRequest(to, replyFor, bytes, provenance));
    return true;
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
    const paused = further &&
      { ...further, receive: (reply: Uint8Array) => this.#stall.enter(() => further.receive(reply)) };
    return this.#stall.after(this.inner.request(subject, payload, timeout, paused, provenance, headers, replyPrefix));
  }

  override flush(): Promise<void> {
    return this.#stall.after(this.inner.flush());
  }

  override onBatchEnd(listener: () => void): void {
    this.#batchEnded = listener;
  }

  override onConnection(listener: (connected: boolean) => void): void {
    this.inner.onConnection((connected) => this.#stall.enter(() => listener(connected)));
  }
}
