import assert from "node:assert/strict";
import type { Claim, MqttMessage, NumberedRequest, Reply } from "../../../protocol/mqtt/mod.ts";
import { BrokerRequests } from "./broker_requests.ts";
import { Uplink } from "./uplink.ts";

Deno.test("above the total limit, only a connection with a request in flight waits, until its reply", async () => {
  const uplink = new Uplink(undefined, { node: "a", process: "1" });
  uplink.pendingLimit = 15_000;
  const owner = { told() {}, brokerChanged() {}, stranded() {} };
  const connect = (id: number) => new BrokerRequests(uplink, { id, ...owner }, {} as Claim);
  const [first, second, idle] = [connect(1), connect(2), connect(3)];
  const message = { subject: "a", properties: new Uint8Array(0), payload: new Uint8Array(10_000) };
  const publish = () => ({ kind: "publish", message: message as unknown as MqttMessage }) as NumberedRequest;
  const reply = { kind: "reply", number: 1 } as Reply;
  first.request(publish(), () => {});
  assert.equal(first.whenReady(), undefined);
  second.request(publish(), () => {});
  const resumed = second.whenReady();
  assert.ok(resumed !== undefined);
  assert.equal(idle.whenReady(), undefined);
  second.received(reply);
  await resumed;
  assert.equal(first.whenReady(), undefined);
  first.received(reply);
  assert.equal(uplink.pendingBytes, 0);
});
