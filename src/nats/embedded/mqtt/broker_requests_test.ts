import assert from "node:assert/strict";
import { BrokerRequests } from "./broker_requests.ts";
import { Uplink } from "./uplink.ts";

Deno.test("above the total limit, only a connection with a request in flight waits, until its reply", async () => {
  const uplink = new Uplink(undefined, { node: "a", process: "1" });
  uplink.pendingLimit = 15_000;
  const [first, second, idle] = [1, 2, 3].map((id) => new BrokerRequests(uplink, { id, told() {}, stranded() {} }, {}));
  const message = { subject: "a", properties: new Uint8Array(0), payload: new Uint8Array(10_000) };
  first.request({ kind: "publish", message }, () => {});
  assert.equal(first.whenReady(), undefined);
  second.request({ kind: "publish", message }, () => {});
  const resumed = second.whenReady();
  assert.ok(resumed !== undefined);
  assert.equal(idle.whenReady(), undefined);
  second.received({ kind: "reply", connection: 2, number: 1 });
  await resumed;
  assert.equal(first.whenReady(), undefined);
  first.received({ kind: "reply", connection: 1, number: 1 });
  assert.equal(uplink.pendingBytes, 0);
});
