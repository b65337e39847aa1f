/**
 * The log entry that lists requests to which the leader replied without an operation. It is an entry of kind `facts` with
 * a protobuf field of its own, so earlier releases read it as an empty list of delivery facts.
 */
import type { RequestKey } from "../../protocol/operations/request_keys.ts";
import { message, packed } from "../../protocol/bytes/schema.ts";

const KEYS_FIELD = 15;
const ReplyRecord = message({ keys: packed(KEYS_FIELD) });

export function encodeReplies(keys: readonly RequestKey[]): Uint8Array {
  return ReplyRecord.encode({ keys: [...keys] });
}

/** Returns `undefined` if the payload holds delivery facts. */
export function decodeReplies(payload: Uint8Array): readonly RequestKey[] | undefined {
  return payload[0]! >> 3 === KEYS_FIELD ? ReplyRecord.decode(payload).keys : undefined;
}
