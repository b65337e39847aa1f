/** The base class of store decorators: it delegates to the inner store and wraps its channels. */
import type { ChannelLimits, ChannelStore, RecoveredState, SpaceReserve, Store } from "../ports/store.ts";
import type { ClientInfo, ServerInfo } from "../protocol/messages/stored_records.ts";
import { type Awaitable, isLater, type Millis } from "../protocol/units.ts";

export abstract class WrappedStore implements Store {
  protected readonly inner: Store;
  readonly confirmLock?: () => Awaitable<void>;
  readonly reach?: () => Awaitable<void>;

  constructor(inner: Store) {
    this.inner = inner;
    if (inner.confirmLock !== undefined) this.confirmLock = () => inner.confirmLock!();
    if (inner.reach !== undefined) this.reach = () => inner.reach!();
  }

  protected abstract wrap(channel: ChannelStore): ChannelStore;

  abstract recover(): Awaitable<RecoveredState | undefined>;

  get name(): string {
    return this.inner.name;
  }

  get reserve(): SpaceReserve | undefined {
    return this.inner.reserve;
  }

  tryLock(): Awaitable<boolean> {
    return this.inner.tryLock();
  }

  get keepsMetadata(): boolean | undefined {
    return this.inner.keepsMetadata;
  }

  init(info: ServerInfo, mayWait?: boolean): Awaitable<void> {
    return this.inner.init(info, mayWait);
  }

  limitsOf(channel: string): ChannelLimits {
    return this.inner.limitsOf(channel);
  }

  obstacleTo(channel: string): string | undefined {
    return this.inner.obstacleTo?.(channel);
  }

  createChannel(name: string): Awaitable<ChannelStore> {
    const created = this.inner.createChannel(name);
    return isLater(created) ? created.then((channel) => this.wrap(channel)) : this.wrap(created);
  }

  deleteChannel(name: string): Awaitable<void> {
    return this.inner.deleteChannel(name);
  }

  persistDeletion(name: string): Awaitable<void> {
    return this.inner.persistDeletion?.(name);
  }

  addClient(client: ClientInfo): Awaitable<void> {
    return this.inner.addClient(client);
  }

  deleteClient(id: string): Awaitable<void> {
    return this.inner.deleteClient(id);
  }

  maintain(now: Millis): Awaitable<void> {
    return this.inner.maintain(now);
  }

  settle(): Awaitable<void> {
    return this.inner.settle?.();
  }

  close(): Awaitable<void> {
    return this.inner.close();
  }
}
