/** Writes client changes to the database in batches, because many clients connect at once after a restart. */
import type { Database } from "../../ports/database.ts";
import { StoreFailed } from "../../ports/store.ts";
import { ClientInfo } from "../../protocol/messages/stored_records.ts";
import { refusalOfNameColumn, refusalOfRecordColumn } from "./column_limits.ts";
import { REPLY_TIMEOUT, storeFailure } from "./context.ts";
import type { Dialect } from "./dialect.ts";

const CLIENTS_AT_ONCE = 200;

export class ClientWriter {
  readonly #database: Database;
  readonly #dialect: Dialect;
  /** Unwritten changes by client id; `undefined` means deleted. */
  #changed = new Map<string, ClientInfo | undefined>();
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;

  constructor(database: Database, dialect: Dialect) {
    this.#database = database;
    this.#dialect = dialect;
  }

  /**
   * Resolves when the client is stored. Rejects with StoreFailed: `refused` if it does not fit the columns; after other
   * failures the write is retried with the next change.
   */
  async put(client: ClientInfo): Promise<void> {
    const refusal = refusalOfNameColumn("client", client.id) ??
      refusalOfNameColumn("heartbeat inbox", client.heartbeatInbox, Infinity) ??
      refusalOfRecordColumn("client", ClientInfo.encode(client));
    if (refusal !== undefined) throw new StoreFailed("refused", refusal);
    this.#changed.set(client.id, client);
    await this.#flush();
  }

  delete(id: string): Promise<void> {
    this.#changed.set(id, undefined);
    return this.#flush();
  }

  async whenIdle(): Promise<void> {
    if (this.#changed.size > 0) await this.#flush();
    await this.#running;
  }

  #flush(): Promise<void> {
    const before = this.#running ?? Promise.resolve();
    return this.#next ??= before.catch(() => {}).then(() => {
      this.#next = undefined;
      return this.#running = this.#write().finally(() => this.#running = undefined);
    });
  }

  async #write(): Promise<void> {
    while (this.#changed.size > 0) {
      const part = [...this.#changed].slice(0, CLIENTS_AT_ONCE);
      for (const [id] of part) this.#changed.delete(id);
      const statements = part.map(([id, client]) =>
        client === undefined
          ? this.#dialect.deleteClient(id)
          : this.#dialect.putClient(id, client.heartbeatInbox, ClientInfo.encode(client))
      );
      try {
        await this.#database.apply(statements, REPLY_TIMEOUT);
      } catch (error) {
        for (const [id, client] of part) if (!this.#changed.has(id)) this.#changed.set(id, client);
        throw storeFailure(error);
      }
    }
  }
}
