/**
 * Finds the consumer that an earlier stream of the same name has left on a work queue. After the loss of its disk, a server
 * creates its streams again, and their consumers have new names. The old one would exclude them for ever.
 */
import { type ApiError, ApiErrors } from "../../../protocol/jetstream/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type ConsumerRequest, objectIn, type Reply } from "./mirror_protocol.ts";

/** Longer than a live stream waits between two attempts to connect. */
export const TAKEOVER_DELAY: Millis = 12_000;

export function isQueueConflict({ err_code: code }: ApiError): boolean {
  return code === ApiErrors.consumerWorkQueueUnfiltered.err_code ||
    code === ApiErrors.consumerWorkQueueNotUnique.err_code;
}

/**
 * Returns the name of the consumer, if it was made for this stream name, domain and filters, and nothing reads from it.
 * `info` is an entry of the origin's consumer list.
 */
export function predecessorIn(
  info: Reply,
  metadata: ConsumerRequest["metadata"],
  filters: readonly string[],
): string | undefined {
  const config = objectIn(info.config);
  const theirs = objectIn(config.metadata);
  const keys = Object.keys(theirs).filter((key) => /^_nats\.(src|mirror)\.(stream|domain)$/.test(key));
  const isSameStream = keys.length === Object.keys(metadata).length &&
    keys.every((key) => theirs[key] === metadata[key]);
  const theirFilters = config.filter_subjects ?? (config.filter_subject ? [config.filter_subject] : []);
  const isMatch = isSameStream && JSON.stringify(theirFilters) === JSON.stringify(filters) &&
    config.sourcing === true && info.push_bound !== true;
  // The name becomes a token of a subject.
  return isMatch && typeof info.name === "string" && /^JS_[\w-]+$/.test(info.name) ? info.name : undefined;
}
