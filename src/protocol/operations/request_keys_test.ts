import assert from "node:assert/strict";
import { streamPublishKey } from "./request_keys.ts";

Deno.test("request keys equal those that release 1.4.0 writes to the log", () => {
  const buffer = Uint8Array.from({ length: 400 }, (_, i) => 7 * i);
  const message = { buffer, replyStart: 3, replyEnd: 12, headersStart: 12, payloadStart: 30 };
  const keys = [30, 101, 400].map((payloadEnd) =>
    streamPublishKey(5, buffer.subarray(0, 3), { ...message, payloadEnd })
  );
  assert.deepEqual(keys, [2632155268697176, 953428291536480, 1533995474236132]);
});
