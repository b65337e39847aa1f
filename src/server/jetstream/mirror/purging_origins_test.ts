import assert from "node:assert/strict";
import { JETSTREAM_NATS_VERSION } from "../../../protocol/nats_version.ts";
import { mustStartEarly } from "./purging_origins.ts";

Deno.test("a consumer starts early only on a nats-server stream that may retain by interest and ends too soon", () => {
  const origin = { last: 5, version: "2.14.3" };
  assert.equal(mustStartEarly(origin, 6), true);
  assert.equal(mustStartEarly({ ...origin, version: "2.15.3", retention: "interest" }, 6), true);
  assert.equal(mustStartEarly(origin, 5), false);
  assert.equal(mustStartEarly({ ...origin, retention: "workqueue" }, 6), false);
  assert.equal(mustStartEarly({ ...origin, version: JETSTREAM_NATS_VERSION }, 6), false);
  assert.equal(mustStartEarly({ ...origin, version: undefined }, 6), false);
});
