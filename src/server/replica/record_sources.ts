/** The records that a standalone server flushes after it has applied their changes. */
import { type ChannelStore, type Store, StoreFailed } from "../../ports/store.ts";
import type { ClientInfo } from "../../protocol/messages/stored_records.ts";
import { type Awaitable, isLater } from "../../protocol/units.ts";
import type { RecordSource } from "./write_policy.ts";

export class ChannelRecords implements RecordSource {
  readonly name: string;
  readonly #store: ChannelStore;
  /** The channel was purged, and only the store's messages can tell that after a restart. */
  hasEviction = false;

  /** The writes that the store has not taken, and all later ones. Only a plugin's store refuses to buffer a record. */
  readonly #waiting: (() => void)[] = [];

  constructor(store: ChannelStore) {
    this.name = store.name;
    this.#store = store;
  }

  /** Calls `write`, which must be idempotent, now or before the next flush. Throws StoreFailed `refused`. */
  add(write: () => void): void {
    try {
      if (this.#waiting.length === 0) return write();
    } catch (error) {
      if (!(error instanceof StoreFailed) || error.code === "refused") throw error;
    }
    this.#waiting.push(write);
  }

  /** Metadata follows the subscriptions, so that a move's intent record is deleted only after the original's ack is durable. */
  flush(): Awaitable<void> {
    for (let write; (write = this.#waiting[0]) !== undefined; this.#waiting.shift()) write();
    const flushed = this.#store.subscriptions.flush();
    return isLater(flushed) ? flushed.then(() => this.#flushRest()) : this.#flushRest();
  }

  #flushRest(): Awaitable<void> {
    const flushed = this.#store.notes?.flush();
    return this.hasEviction ? this.#persistEviction(flushed) : flushed;
  }

  async #persistEviction(before: Awaitable<void>): Promise<void> {
    this.hasEviction = false;
    try {
      await before;
      await this.#store.messages.persistEvictions?.();
    } catch (error) {
      this.hasEviction = true;
      throw error;
    }
  }
}

interface ClientChange {
  readonly id: string;
  /** `undefined` deletes the record. */
  readonly client: ClientInfo | undefined;
  isInFlight: boolean;
}

/** No reply waits for a client's record: a client that a restart has forgotten connects again. */
export class ClientRecords implements RecordSource {
  readonly name = "";
  readonly isBackground = true;
  readonly #store: Store;
  readonly #refused: (failure: StoreFailed, id: string) => void;
  /** The latest change of each client, until it is written. */
  readonly #changes = new Map<string, ClientChange>();

  /** `refused` is called for a record that the store will never take. */
  constructor(store: Store, refused: (failure: StoreFailed, id: string) => void) {
    this.#store = store;
    this.#refused = refused;
  }

  set(id: string, client: ClientInfo | undefined): void {
    this.#changes.set(id, { id, client, isInFlight: false });
  }

  flush(): Awaitable<void> {
    const writes = [...this.#changes.values()].filter(({ isInFlight }) => !isInFlight).map((change) =>
      this.#write(change)
    )
      .filter(isLater);
    if (writes.length > 0) return Promise.all(writes).then(() => undefined);
  }

  #write(change: ClientChange): Awaitable<void> {
    const { id, client } = change;
    change.isInFlight = true;
    const done = () => void (this.#changes.get(id) === change && this.#changes.delete(id));
    const failed = (error: unknown) => {
      change.isInFlight = false;
      if (!(error instanceof StoreFailed) || error.code !== "refused") throw error;
      this.#refused(error, id);
      done();
    };
    try {
      const written = client === undefined ? this.#store.deleteClient(id) : this.#store.addClient(client);
      return isLater(written) ? written.then(done, failed) : done();
    } catch (error) {
      failed(error);
    }
  }
}
