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
  NatsEndpoint,
  StoringStream,
  SubjectBytes,
} from "../ports/message_bus.ts";
import type { Millis } from "../protocol/units.ts";
import type { DiskStall } from "./disk_stall.ts";
import type { Provenance } from "../protocol/provenance.ts";

/** The objects of one queued message. */
const MESSAGE_BYTES = 512;

export class PausableBus implements MessageBus {
  readonly #inner: MessageBus;
  readonly #stall: DiskStall;
  /** The bus whose queue limit and batch listener apply: this one, or the one that opened it in another account. */
  readonly #root: PausableBus;
  readonly #heldMax: number;
  #heldBytes = 0;
  #batchEnded: () => void = () => {};
  readonly publishAs?: NonNullable<MessageBus["publishAs"]>;
  readonly isHeard?: NonNullable<MessageBus["isHeard"]>;
  readonly hasLiteralSubscriber?: NonNullable<MessageBus["hasLiteralSubscriber"]>;
  readonly isHeardAfar?: NonNullable<MessageBus["isHeardAfar"]>;
  readonly isMember?: NonNullable<MessageBus["isMember"]>;
  readonly push?: NonNullable<MessageBus["push"]>;
  readonly relax?: NonNullable<MessageBus["relax"]>;
  readonly caughtUp?: NonNullable<MessageBus["caughtUp"]>;
  readonly paced?: NonNullable<MessageBus["paced"]>;
  readonly holdBack?: NonNullable<MessageBus["holdBack"]>;
  readonly claim?: NonNullable<MessageBus["claim"]>;
  readonly onTopology?: NonNullable<MessageBus["onTopology"]>;
  readonly onRemoteInterest?: NonNullable<MessageBus["onRemoteInterest"]>;
  readonly onSubscribers?: NonNullable<MessageBus["onSubscribers"]>;
  readonly inAccount?: NonNullable<MessageBus["inAccount"]>;

  constructor(inner: MessageBus, stall: DiskStall, heldMax: number, root?: PausableBus) {
    this.#heldMax = heldMax;
    this.#root = root ?? this;
    if (inner.inAccount !== undefined) {
      this.inAccount = (name) => new PausableBus(inner.inAccount!(name), stall, heldMax, this.#root);
    }
    this.#inner = inner;
    this.#stall = stall;
    if (inner.publishAs !== undefined) this.publishAs = this.#publishAs;
    if (inner.isHeard !== undefined) this.isHeard = (subject) => inner.isHeard!(subject);
    if (inner.hasLiteralSubscriber !== undefined) {
      this.hasLiteralSubscriber = (subject, queue) => inner.hasLiteralSubscriber!(subject, queue);
    }
    if (inner.isHeardAfar !== undefined) this.isHeardAfar = (subject) => inner.isHeardAfar!(subject);
    if (inner.isMember !== undefined) this.isMember = inner.isMember.bind(inner);
    if (inner.push !== undefined) this.push = () => inner.push!();
    if (inner.relax !== undefined) this.relax = (relaxed) => inner.relax!(relaxed);
    if (inner.caughtUp !== undefined) this.caughtUp = (subject) => inner.caughtUp!(subject);
    const paced = inner.paced?.bind(inner);
    if (paced !== undefined) {
      // A read that has waited must not touch a disk that has stalled meanwhile.
      const resumed = () => new Promise<void>((resolve) => stall.enter(resolve));
      this.paced = (audience, read) =>
        paced(audience, (maxBytes) => stall.isOn ? resumed().then(() => read(maxBytes)) : read(maxBytes));
    }
    if (inner.holdBack !== undefined) this.holdBack = inner.holdBack.bind(inner);
    if (inner.claim !== undefined) this.claim = () => inner.claim!();
    if (inner.onTopology !== undefined) {
      this.onTopology = (listener) => inner.onTopology!(() => stall.enter(listener));
    }
    const watch = inner.onRemoteInterest?.bind(inner);
    if (watch !== undefined) {
      this.onRemoteInterest = (prefix, listener) => watch(prefix, (isSole) => stall.enter(() => listener(isSole)));
    }
    const watchSubscribers = inner.onSubscribers?.bind(inner);
    if (watchSubscribers !== undefined) {
      this.onSubscribers = (subject, listener) => watchSubscribers(subject, () => stall.enter(listener));
    }
    inner.onBatchEnd(() => {
      if (!stall.isOn) this.#batchEnded();
    });
  }

  get connected(): boolean {
    return this.#inner.connected;
  }

  get maxPayload(): number {
    return this.#inner.maxPayload;
  }

  get url(): string {
    return this.#inner.url;
  }

  get way(): NatsEndpoint | undefined {
    return this.#inner.way;
  }

  subscribe(subject: string, handler: Handler, stream?: StoringStream): BusSubscription {
    let isActive = true;
    const subscription = this.#inner.subscribe(subject, (message) => {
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
    if (!this.#stall.isOn) return this.#inner.publish(subject, payload, start, end, provenance);
    const [to, bytes] = [subject.slice(), payload.slice(start, end)];
    this.#stall.enter(() => void this.#inner.publish(to, bytes, 0, bytes.length, provenance));
    return true;
  }

  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array, provenance?: Provenance): boolean {
    if (!this.#stall.isOn) return this.#inner.publishRequest(subject, reply, payload, provenance);
    const [to, replyFor, bytes] = [subject.slice(), reply.slice(), payload.slice()];
    this.#stall.enter(() => void this.#inner.publishRequest(to, replyFor, bytes, provenance));
    return true;
  }

  readonly #publishAs: NonNullable<MessageBus["publishAs"]> = (
    to,
    subject,
    reply,
    payload,
    start,
    data,
    end,
    provenance,
  ) => {
    if (!this.#stall.isOn) return this.#inner.publishAs!(to, subject, reply, payload, start, data, end, provenance);
    const [listener, shown, replyFor, bytes] = [to.slice(), subject.slice(), reply.slice(), payload.slice(start, end)];
    this.#stall.enter(() =>
      void this.#inner.publishAs!(listener, shown, replyFor, bytes, 0, data - start, end - start, provenance)
    );
    return true;
  };

  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance?: Provenance,
    headers?: string,
  ): Promise<BusReply> {
    const paused = further &&
      { ...further, receive: (reply: Uint8Array) => this.#stall.enter(() => further.receive(reply)) };
    return this.#stall.after(this.#inner.request(subject, payload, timeout, paused, provenance, headers));
  }

  flush(): Promise<void> {
    return this.#stall.after(this.#inner.flush());
  }

  onBatchEnd(listener: () => void): void {
    this.#batchEnded = listener;
  }

  onConnection(listener: (connected: boolean) => void): void {
    this.#inner.onConnection((connected) => this.#stall.enter(() => listener(connected)));
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}
