/** Options → a store in memory. */
import type { StorePlugin } from "../registry.ts";
import { openMemoryStore } from "../../store/memory/mod.ts";
import { storeLimits } from "../wiring/store_limits.ts";

export const memoryStore: StorePlugin = {
  open: (options) => openMemoryStore({ limits: storeLimits(options) }),
};
