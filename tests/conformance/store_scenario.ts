/** The fixture types of the store conformance suites. */
import type { Store } from "../../src/ports/store.ts";
import type { StoreLimits } from "../../src/store/mod.ts";
import { limitsWith } from "../support/store/store_messages.ts";

/** A location for stores, and the guarantees that they give beyond the port. */
export interface StorePlace {
  /** Opens a store at this location, with the data that an earlier store persisted. */
  open(limits: StoreLimits): Store;
  /** Whether messages outlive the store. */
  readonly persistent: boolean;
  /** Whether clients and subscriptions outlive the store. */
  readonly keepsClients: boolean;
  /** Whether sequences that were never stored are filled with empty messages. */
  readonly fillsGaps: boolean;
  /** Accounting bytes of a message beyond its MsgProto. */
  readonly overhead: number;
}

/** Declares a test that gets an open store. */
export type Scenario = (
  title: string,
  run: (place: StorePlace, store: Store) => Promise<void>,
  limits?: StoreLimits,
) => void;

export const NO_LIMITS = limitsWith({});
