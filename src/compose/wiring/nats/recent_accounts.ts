/** A cache of recently used account JWTs, for a server that fetches the others on demand. */
import type { AccountStore } from "../../../nats/embedded/mod.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/**
 * At most `limit` JWTs are kept. One that is unused for `lifetime` is removed at the next access. 0 means unlimited.
 */
export function recentAccounts(
  store: AccountStore,
  clock: Clock,
  { limit, lifetime }: { readonly limit: number; readonly lifetime: Millis },
): AccountStore {
  /** The time of each last use, least recent first. */
  const uses = new Map<string, Millis>(store.keys().map((key) => [key, clock.now()]));
  const recordUse = (key: string) => {
    uses.delete(key);
    uses.set(key, clock.now());
  };
  const remove = (key: string) => {
    uses.delete(key);
    store.remove(key);
  };
  const removeOutdated = () => {
    if (lifetime === 0) return;
    for (const [key, usedAt] of uses) {
      if (clock.now() - usedAt < lifetime) return;
      remove(key);
    }
  };
  return {
    ...store,
    keys() {
      removeOutdated();
      return store.keys();
    },
    get(key) {
      removeOutdated();
      const jwt = store.get(key);
      if (jwt !== undefined) recordUse(key);
      return jwt;
    },
    put(key, jwt) {
      removeOutdated();
      if (limit > 0 && !uses.has(key)) { for (const oldest of uses.keys()) if (uses.size >= limit) remove(oldest); }
      store.put(key, jwt);
      recordUse(key);
    },
    remove,
  };
}
