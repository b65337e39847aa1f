/** Clients delete keys and objects by publishing. A full disk must admit these publishes, or nobody could free it. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { readPublishConditions } from "../../../protocol/jetstream/mod.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import type { Stream } from "../../../streaming/mod.ts";

const KEY_DELETION = /\r\nKV-Operation: *(?:DEL|PURGE)\r\n/;

/**
 * Returns at least how many bytes a rollup or a key's deletion removes at once. Returns `undefined` for any other message,
 * and if there is nothing to delete. `subject` is the stored one.
 */
export function bytesDeletedBy(
  { buffer, headersStart, payloadStart, payloadEnd }: Inbound,
  subject: Uint8Array,
  { config, contents }: Stream,
): number | undefined {
  if (!contents.isComplete) return undefined;
  const headers = config.allow_rollup_hdrs ? readPublishConditions(buffer, headersStart, payloadStart) : undefined;
  const rollup = headers?.rollup?.toLowerCase();
  if (rollup === "all") return contents.size === 0 ? undefined : contents.bytes;
  const earlier = contents.subject({ bytes: subject, start: 0, end: subject.length });
  if (earlier === undefined) return undefined;
  const { count, first, last } = earlier;
  if (rollup === "sub") return contents.sizeAt(first) + (count > 1 ? contents.sizeAt(last) : 0);
  if (payloadEnd > payloadStart || !KEY_DELETION.test(decodeText(buffer, headersStart, payloadStart))) return undefined;
  const history = config.max_msgs_per_subject;
  return history > 0 && count >= history ? contents.sizeAt(first) : 0;
}
