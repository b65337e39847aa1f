/** The findings about STAN subscriptions and about the server. `jetstream_api/diagnosis_test.ts` causes the others. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { monitoredServer } from "../../../tests/support/monitoring/monitored_server.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { diagnose } from "./diagnosis.ts";
import type { Monitored } from "./pages.ts";
import { kindOf } from "./status_streams.ts";

async function findingsOf(change: Partial<Monitored>): Promise<string[]> {
  const scope = { name: "", consumer: "", isSystem: false };
  const result = await diagnose(monitoredServer(change), scope, new VirtualClock());
  assert.ok("findings" in result);
  return result.findings.map(({ level, code, about, cause }) => `${level} ${code} ${about}: ${cause}`);
}

Deno.test("what the health check and the start report becomes findings, errors first", async () => {
  assert.deepEqual(
    await findingsOf({
      problems: { failure: "publishes are refused", warnings: ["1 MB are left"] },
      losses: ["message 5 is corrupt"],
      files: { open: 95, max: 100 },
      startupProblems: [{ level: "error", text: "x.conf:2:1: security setting is ignored" }],
    }),
    [
      "error not_serving server: Publishes are refused.",
      "warning alarm server: 1 MB are left.",
      "warning data_lost server: The store has lost data: message 5 is corrupt.",
      "warning limit_near server: 95 of 100 files are open.",
      "warning configuration server: x.conf:2:1: security setting is ignored.",
    ],
  );
});

Deno.test("a STAN subscription is full, cannot be sent to, has a silent client, and is offline", async () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.publish(3);
  driver.sub({ position: StartPosition.first, inFlight: 1, durable: "d" });
  const streaming = driver.machine.state;
  const [subscription] = streaming.channels.get("foo")?.subscriptions.values() ?? [];
  assert.ok(subscription);
  const found = async () => (await findingsOf({ streaming })).join("\n");
  assert.equal(await found(), "");
  subscription.redeliveries.set(1, 1);
  assert.match(await found(), /^warning max_ack_pending subscription 1 \(client "\w+"\) of channel "foo": .*\(1\)/);
  subscription.unsent.add(1);
  assert.match(await found(), /^warning send_failed /);
  subscription.suspect = true;
  assert.match(await found(), /^warning client_silent /);
  driver.disconnect();
  assert.match(await found(), /^notice offline .*: The client is offline; 3 messages pending\.$/);
});

Deno.test("a stream is a bucket only if it has a bucket's subjects too", () => {
  const kind = (name: string, ...subjects: string[]) => kindOf({ name, subjects } as never);
  assert.deepEqual(
    [kind("KV_a", "$KV.a.>"), kind("KV_mirror"), kind("KV_a", "a.>"), kind("OBJ_a", "$O.a.C.>"), kind("OBJ_a", "a")],
    ["buckets", "buckets", "streams", "objects", "streams"],
  );
});
