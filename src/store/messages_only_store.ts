/** Wraps a store so that it keeps only messages. Clients and subscriptions live in the Raft log. */
import type { ClientInfo } from "../protocol/messages/stored_records.ts";
import type { ChannelStore, RecoveredChannel, RecoveredState, Store } from "../ports/store.ts";
import { forgetfulSubscriptions } from "./forgetful_subscriptions.ts";
import { WrappedStore } from "./wrapped_store.ts";

/** Wraps `inner`, whose name gets the prefix `RAFT_`. */
export function messagesOnly(inner: Store): Store {
  return new MessagesOnlyStore(inner);
}

class MessagesOnlyStore extends WrappedStore {
  override get name(): string {
    return `RAFT_${this.inner.name}`;
  }

  /** Drops stored subscriptions, but keeps the highest id so that it is not reused. */
  async recover(): Promise<RecoveredState | undefined> {
    const state = await this.inner.recover();
    if (state === undefined) return undefined;
    const channels = new Map<string, RecoveredChannel>();
    for (const [name, { store, highestSubscriptionId }] of state.channels) {
      channels.set(name, { store: this.wrap(store), subscriptions: [], highestSubscriptionId });
    }
    return { ...state, clients: [], channels };
  }

  protected wrap({ name, messages }: ChannelStore): ChannelStore {
    return { name, messages, subscriptions: forgetfulSubscriptions };
  }

  override addClient(_client: ClientInfo): void {}
  override deleteClient(_id: string): void {}
}
