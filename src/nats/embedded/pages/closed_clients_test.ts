import { utf8 } from "../../wire/frames.ts";
import assert from "node:assert/strict";
import { ClosedClients } from "./closed_clients.ts";
import type { ConnectionView } from "./connection_view.ts";

function closed(id: number, name = "ü"): ConnectionView {
  const subscriptions = [
    { subject: utf8("a.>"), queue: undefined, sid: utf8("1"), delivered: 2, max: 0 },
    { subject: utf8("ü"), queue: utf8("q"), sid: utf8("2"), delivered: 0, max: 3 },
  ];
  return {
    ...{
      id,
      ip: "::1",
      port: 4,
      type: "websocket" as const,
      mqttClientId: "device",
      reason: "Client Closed",
      roundTrip: 0.25,
      pending: 5,
    },
    ...{ started: 2n ** 61n + 1n, lastActivity: 2n ** 61n + 2n, stopped: 2n ** 61n + 3n },
    ...{ inMessages: 6, outMessages: 7, inBytes: 8, outBytes: 9, subscriptionCount: 70 },
    ...{ name, lang: "go", version: "1", user: "u", account: "A", jwt: "j", tlsVersion: "1.3", tlsCipher: "c" },
    subscriptions: () => subscriptions,
  };
}

Deno.test("the newest closed connections keep all their values", () => {
  const clients = new ClosedClients();
  for (const id of [1, 2, 3]) clients.add(closed(id), 2);
  const whole = (view: ConnectionView) => ({ ...view, subscriptions: view.subscriptions() });
  assert.deepEqual(clients.list().map(({ view }) => whole(view)), [closed(2), closed(3)].map(whole));
  assert.equal(clients.total, 3);
});

Deno.test("closed connections with long texts are evicted before the limit", () => {
  const clients = new ClosedClients();
  for (let id = 1; id <= 100; id++) clients.add(closed(id, "x".repeat(100_000)), 100);
  assert.deepEqual(clients.list().map(({ id }) => id), [91, 92, 93, 94, 95, 96, 97, 98, 99, 100]);
});

Deno.test("with a limit of 0, closed connections are only counted", () => {
  const clients = new ClosedClients();
  clients.add(closed(1), 0);
  assert.deepEqual([clients.list(), clients.total], [[], 1]);
});
