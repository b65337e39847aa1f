/** Distinguishes files that were written for a `nats-server` in operator mode from those that ask for streaming. */
import { defaultOptions } from "./defaults.ts";
import type { Options } from "./options.ts";
import { same } from "./same.ts";

/**
 * Whether the server is in operator mode with no streaming or JetStream settings. Streaming then has neither a user nor
 * an account that clients could share.
 */
export function isNatsOnly({ streaming, nats }: Options): boolean {
  if (nats.operators.keys.length === 0 || nats.jetstream) return false;
  // The store is filled in at the start.
  const isFilledIn = streaming.store === "" || streaming.store === "MEMORY";
  return isFilledIn && same({ ...streaming, store: "" }, defaultOptions().streaming);
}
