import assert from "node:assert/strict";
import type { ConsumerConfig } from "./consumers/consumer_config.ts";
import { withinBatchLimit, withinWindowLimit } from "./server_limits.ts";
import type { StreamConfig } from "./streams/stream_config.ts";

Deno.test("the server's duplicate window lowers the default and refuses a larger request", () => {
  const config = { duplicate_window: 120e9 } as StreamConfig;
  assert.equal(withinWindowLimit({}, config, false), config);
  assert.deepEqual(withinWindowLimit({ duplicate_window: 30e9 }, config, true), { duplicate_window: 30e9 });
  assert.match(JSON.stringify(withinWindowLimit({ duplicate_window: 30e9 }, config, false)), /10052.*limit of 30s/);
});

Deno.test("the server's batch limit is the default and the maximum of pull consumers", () => {
  const limited = (config: object) => withinBatchLimit({ max_request_batch: 10 }, config as ConsumerConfig);
  assert.deepEqual([limited({}), limited({ max_batch: 3 })], [{ max_batch: 10 }, { max_batch: 3 }]);
  assert.deepEqual(limited({ deliver_subject: "push" }), { deliver_subject: "push" });
  assert.match(JSON.stringify(limited({ max_batch: 11 })), /10125/);
});
