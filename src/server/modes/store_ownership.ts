/**
 * Fencing for a shared store. An owner record next to the lock holds the store's identity and an epoch that grows with
 * each activation. A server that finds another server's record has lost the store, whatever the lock says.
 */
import { type Store, StoreFailed } from "../../ports/store.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";

interface OwnerRecord {
  /** The store's identity, assigned when a group first uses it. */
  readonly store: string;
  readonly epoch: number;
  readonly group: string;
  readonly server: string;
}

export interface StoreOwnershipDependencies {
  readonly store: Pick<Store, "readOwner" | "writeOwner">;
  readonly group: string;
  readonly serverId: string;
  readonly nuid: Nuid;
}

export class StoreOwnership {
  readonly #deps: StoreOwnershipDependencies;
  #own = "";
  #identity = "";

  constructor(deps: StoreOwnershipDependencies) {
    this.#deps = deps;
  }

  /** The store's identity; empty before {@link claim}, and for stores without an owner record. */
  get identity(): string {
    return this.#identity;
  }

  /**
   * Writes this server's owner record; the caller must hold the lock. `expected` is the identity of the last active
   * server's store, or empty if unknown. Throws StartFailed if this is another store, and StoreFailed if the write
   * fails.
   */
  claim(expected: string): void {
    const { store, group, serverId, nuid } = this.#deps;
    if (store.readOwner === undefined || store.writeOwner === undefined) return;
    const last = decoded(store.readOwner());
    if (expected !== "" && last?.store !== expected) {
      throw new StartFailed(
        `ft: this server's store is not the one that the active server of group "${group}" had; ` +
          "let the directory (-dir) of all servers of a group be the same shared one",
      );
    }
    const owner = { store: last?.store ?? nuid.next(), epoch: (last?.epoch ?? 0) + 1, group, server: serverId };
    this.#own = `${JSON.stringify(owner)}\n`;
    this.#identity = owner.store;
    store.writeOwner(this.#own);
  }

  /** Throws StoreFailed `io` if another server has claimed the store since, or the owner record cannot be read. */
  check(): void {
    const { store } = this.#deps;
    if (this.#own === "" || store.readOwner === undefined) return;
    const found = store.readOwner();
    if (found === this.#own) return;
    const other = decoded(found)?.server;
    const who = other === undefined ? "its owner file is gone" : `server "${other}" has taken it`;
    throw new StoreFailed("io", `ft: the store is no longer this server's: ${who}`);
  }
}

/** Returns `undefined` if the record is malformed. */
function decoded(text: string): OwnerRecord | undefined {
  try {
    const { store, epoch, group, server } = JSON.parse(text);
    const isRecord = typeof store === "string" && store !== "" && Number.isSafeInteger(epoch) &&
      typeof group === "string" && typeof server === "string";
    return isRecord ? { store, epoch, group, server } : undefined;
  } catch {
    return undefined;
  }
}
