/**
 * A stream is offline if its index did not fit into the memory when a standalone server started. Its messages are intact.
 * Every request that names it is refused, except a deletion and a purge of all messages.
 */
import type { ApiError } from "../../../protocol/jetstream/mod.ts";
import type { Machine } from "../../../streaming/mod.ts";
import type { ApiOperation, ApiOperations } from "../api/api.ts";

export const STREAM_OFFLINE: ApiError = {
  code: 500,
  err_code: 10118,
  description: "stream is offline: its index did not fit into the memory at the start; " +
    "restart the server with more memory or after deleting other streams, delete it, " +
    "or purge it by an empty request to $JS.API.STREAM.PURGE.<stream>",
};

export const OFFLINE_STATUS = "500 Stream Offline";

const ALLOWED = new Set(["STREAM.DELETE", "STREAM.PURGE"]);

/** Returns the operations, with the refusal. `sendStatus` refuses those that reply with messages. */
export function refusingOffline(
  machine: Pick<Machine, "state">,
  operations: ApiOperations,
  sendStatus: (reply: Uint8Array, status: string) => void,
): ApiOperations {
  const guarded = (operation: ApiOperation): ApiOperation => ({
    ...operation,
    handle(request) {
      if (machine.state.streams.get(request.names[0] ?? "")?.stream.isOffline !== true) {
        return operation.handle(request);
      }
      return operation.replyType === "" ? void sendStatus(request.reply, OFFLINE_STATUS) : STREAM_OFFLINE;
    },
  });
  return Object.fromEntries(
    Object.entries(operations).map(([name, operation]) => [name, ALLOWED.has(name) ? operation : guarded(operation)]),
  );
}
