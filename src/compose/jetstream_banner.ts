/** The start-up lines that say that JetStream is enabled, where it stores streams, and which limits apply. */
import type { Options } from "../config/mod.ts";
import { formatBytes } from "../protocol/measures.ts";

/** `account`: the one that has JetStream. */
export function jetStreamLines({ nats, streaming }: Options, account: string): string[] {
  const { file = -1, memory = -1 } = nats.jetstreamLimits ?? {};
  const limit = (bytes: number) => bytes < 0 ? "unlimited" : formatBytes(bytes);
  const place = streaming.store === "FILE" ? streaming.dir : `the ${streaming.store} store`;
  return [
    `JetStream is enabled for account ${JSON.stringify(account)}`,
    ...(nats.jetstreamDomain === "" ? [] : [`  Domain:           ${nats.jetstreamDomain}`]),
    `  Store:            ${place}${streaming.encrypt ? ", encrypted" : ""}`,
    `  Replication:      ${streaming.cluster.clustered ? "every stream on every node" : "none"}`,
    `  Max file store:   ${limit(file)}`,
    `  Max memory store: ${limit(memory)}`,
    "  Each stream has its own limits; the message, byte and age limits above apply to channels only",
  ];
}
