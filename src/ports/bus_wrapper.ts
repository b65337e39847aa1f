/** The base of every bus that wraps another. */
import type { BusReply, BusSubscription, MessageBus } from "./message_bus.ts";

type OptionalMember = { [Name in keyof MessageBus]-?: undefined extends MessageBus[Name] ? Name : never }[
  keyof MessageBus
];

/**
 * What a wrapper does with each optional member of {@link MessageBus}. The table must be complete, so a new member does not
 * compile until every wrapper has decided on it. A function wraps the inner bus's method, and is called only if that exists.
 */
export type OptionalMembers = {
  readonly [Name in OptionalMember]:
    | "forward"
    | "omit"
    | ((inner: NonNullable<MessageBus[Name]>) => NonNullable<MessageBus[Name]>);
};

/** `adopt` defines these members. */
export interface BusWrapper extends Pick<MessageBus, OptionalMember> {}

export abstract class BusWrapper implements MessageBus {
  protected readonly inner: MessageBus;

  constructor(inner: MessageBus) {
    this.inner = inner;
  }

  /** Each wrapper's constructor calls this once. */
  protected adopt(members: OptionalMembers): void {
    const { inner } = this;
    for (const [name, treatment] of Object.entries(members)) {
      if (treatment === "omit" || !(name in inner)) continue;
      const member: unknown = Reflect.get(inner, name);
      if (typeof member !== "function") Object.defineProperty(this, name, { get: () => Reflect.get(inner, name) });
      else Reflect.set(this, name, treatment === "forward" ? member.bind(inner) : treatment(member.bind(inner)));
    }
  }

  get connected(): boolean {
    return this.inner.connected;
  }

  get maxPayload(): number {
    return this.inner.maxPayload;
  }

  get url(): string {
    return this.inner.url;
  }

  abstract subscribe(...args: Parameters<MessageBus["subscribe"]>): BusSubscription;
  abstract publish(...args: Parameters<MessageBus["publish"]>): boolean;
  abstract publishRequest(...args: Parameters<MessageBus["publishRequest"]>): boolean;
  abstract request(...args: Parameters<MessageBus["request"]>): Promise<BusReply>;

  flush(): Promise<void> {
    return this.inner.flush();
  }

  onBatchEnd(listener: () => void): void {
    this.inner.onBatchEnd(listener);
  }

  onConnection(listener: (connected: boolean) => void): void {
    this.inner.onConnection(listener);
  }

  close(): Promise<void> {
    return this.inner.close();
  }
}
