/** Checks that MQTT state passes from one server process to another on the same store. */
import assert from "node:assert/strict";
import { connectDevice } from "./mqtt_clients.ts";
import { PERSISTENT } from "./mqtt_wire.ts";
import type { Scenario } from "../scenario.ts";

/** `replace` ends the server at `url`, and returns the URL of its successor. */
export async function checkHandover(fixture: Scenario, url: string, replace: () => Promise<string>): Promise<void> {
  const session = { clientId: "reader", ...PERSISTENT };
  const before = await connectDevice(fixture, url, session);
  await before.client.subscribeAsync("a/#", { qos: 2 });
  await before.client.endAsync();
  const publisher = await connectDevice(fixture, url);
  await publisher.client.publishAsync("state", "on", { qos: 1, retain: true });
  for (const qos of [1, 2] as const) await publisher.client.publishAsync("a/b", `${qos}`, { qos });

  const after = await connectDevice(fixture, await replace(), session);
  await after.client.subscribeAsync("state", { qos: 1 });
  assert.ok(after.sessionPresent);
  assert.deepEqual((await after.take(3)).sort(), ["a/b 1", "a/b 2", "state on"]);
}
