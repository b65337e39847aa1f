/** The start-up lines that say that JetStream is enabled, where it stores streams, and which limits apply. */
import type { Options } from "../config/mod.ts";
import { formatBytes } from "../protocol/measures.ts";

/** The banner names this many accounts. */
const NAMED_MAX = 10;

/** `accounts`: those that have JetStream. */
export function jetStreamLines({ nats, streaming }: Options, accounts: readonly string[]): string[] {
  const { file = -1, memory = -1 } = nats.jetstreamLimits ?? {};
  const limit = (bytes: number) => bytes < 0 ? "unlimited" : formatBytes(bytes);
  const place = streaming.store === "FILE" ? streaming.dir : `the ${streaming.store} store`;
  return [
    `JetStream is enabled for ${nats.operators.keys.length > 0 ? "the accounts whose JWT grants it" : named(accounts)}`,
    ...(nats.jetstreamDomain === "" ? [] : [`  Domain:           ${nats.jetstreamDomain}`]),
    `  Store:            ${place}${streaming.encrypt ? ", encrypted" : ""}`,
    `  Replication:      ${streaming.cluster.clustered ? "every stream on every node" : "none"}`,
    `  Max file store:   ${limit(file)}`,
    `  Max memory store: ${limit(memory)}`,
    "  Each stream has its own limits; those below apply to STAN channels only",
  ];
}

function named(accounts: readonly string[]): string {
  if (accounts.length === 0) return "no account";
  const names = accounts.slice(0, NAMED_MAX).map((name) => JSON.stringify(name)).join(", ");
  const more = accounts.length > NAMED_MAX ? ` and ${accounts.length - NAMED_MAX} more` : "";
  return `${accounts.length === 1 ? "account" : "accounts"} ${names}${more}`;
}
