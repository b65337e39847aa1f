/** The JetStream limits of an account in the configuration file. */
import assert from "node:assert/strict";
import { ArchiveWriter, uncompressed } from "../../../src/interop/nats_backup/mod.ts";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { account, accounts, codeOf, Tenant } from "./support.ts";

/** The streaming account `A` and the account `B` have the same limits. */
async function start(fixture: Scenario, limits: string) {
  const textOf = (limits: string) => accounts(account("A", limits), account("B", limits));
  const { server, reload } = await serverInProcess(fixture, textOf(limits));
  const tenants = await Promise.all(["A", "B"].map((name) => Tenant.connect(fixture, server.url, name)));
  return { server, tenants, setLimits: (limits: string) => reload(textOf(limits)) };
}

scenario("concurrent requests do not exceed the limits on streams and consumers", async (fixture) => {
  const { tenants } = await start(fixture, "{ max_streams: 2, max_consumers: 2 }");
  const names = ["w", "x", "y", "z"];
  for (const tenant of tenants) {
    assert.deepEqual(await Promise.all(names.map((name) => tenant.tryStream(name))), [0, 0, 10027, 10027]);
    assert.equal(await tenant.tryStream("w", { max_msgs: 5 }, "UPDATE"), 0);
    const replies = await Promise.all(names.map((name) => tenant.addConsumer("w", name)));
    assert.deepEqual(replies.map(codeOf), [0, 0, 10026, 10026]);
    assert.equal(codeOf(await tenant.addConsumer("w", "x", { description: "updated" })), 0);
    assert.equal(codeOf(await tenant.addConsumer("x", "other")), 0);
  }
});

scenario("a restore does not exceed the limit on consumers", async (fixture) => {
  const { tenants } = await start(fixture, "{ max_consumers: 1 }");
  const [config, created, zero] = [{ name: "S" }, "2024-01-01T00:00:00Z", { consumer: 0, stream: 0 }];
  const state = { delivered: zero, ackFloor: zero, pending: [], redelivered: [] };
  const writer = new ArchiveWriter("S");
  const consumers = ["a", "b"].flatMap((name) => writer.consumer(name, { durable_name: name }, created, state));
  const archive = uncompressed([...writer.begin(config, created), ...consumers, ...writer.end()], true);
  for (const tenant of tenants) {
    const { deliver_subject: subject } = await tenant.api("STREAM.RESTORE.S", { config });
    await tenant.connection.request(subject, archive, { timeout: TEST_TIMEOUT });
    assert.equal(codeOf(await tenant.request(subject, "")), 10026);
  }
});

scenario("storage limits apply to reservations and to messages, and a reload changes them", async (fixture) => {
  const { server, tenants, setLimits } = await start(fixture, "{ max_file: 10000, max_mem: 0 }");
  const payload = "x".repeat(3_000);
  for (const tenant of tenants) {
    assert.equal(await tenant.tryStream("M", { storage: "memory" }), 10028);
    await tenant.addStream("R", { max_bytes: 6_000 });
    assert.equal(await tenant.tryStream("S", { max_bytes: 6_000 }), 10047);
    await tenant.addStream("S");
    const codes: number[] = [];
    for (const subject of ["R.a", "S.a", "S.a", "S.a", "R.a"]) {
      codes.push(codeOf(await tenant.request(subject, payload)));
    }
    assert.deepEqual(codes, [0, 0, 0, 10002, 10002]);
    const { storage, reserved_storage: reserved, limits } = await tenant.api("INFO");
    assert.deepEqual([storage, reserved, limits.max_storage, limits.max_memory], [3 * 3_033, 6_000, 10_000, 0]);
    await tenant.api("STREAM.DELETE.R");
    assert.equal(codeOf(await tenant.request("S.a", payload)), 0);
  }
  const jsz = JSON.parse((await server.page("/jsz", new URLSearchParams("accounts=1&offset=1")))!.body);
  assert.deepEqual([jsz.accounts, jsz.storage, jsz.account_details.length], [2, 6 * 3_033, 1]);
  const [{ name, storage, reserved_storage: limit }] = jsz.account_details;
  assert.deepEqual([name, storage, limit], ["B", 3 * 3_033, 10_000]);
  await setLimits("{ max_file: 1000 }");
  assert.equal((await tenants[1]!.payloads("S")).length, 3);
  await setLimits("{ max_file: 1MB }");
  assert.equal(codeOf(await tenants[1]!.request("S.a", payload)), 0);
});

scenario("publishes that are in flight count towards the storage limit", async (fixture) => {
  const { tenants } = await start(fixture, "{ max_file: 10000 }");
  for (const tenant of tenants) await Promise.all([tenant.addStream("R"), tenant.addStream("S")]);
  await Promise.all(tenants.map(async (tenant) => {
    const replies = await Promise.all(
      Array.from({ length: 200 }, (_, i) => tenant.request(`${"RS"[i % 2]}.a`, "x".repeat(67))),
    );
    assert.deepEqual(replies.map(codeOf), [...Array(100).fill(0), ...Array(100).fill(10002)]);
    assert.equal((await tenant.api("INFO")).storage, 10_000);
  }));
});

scenario("an account can require and limit max_bytes, and limit max_ack_pending", async (fixture) => {
  const limits =
    "{ max_bytes_required: true, disk_max_stream_bytes: 100, mem_max_stream_bytes: 50, max_ack_pending: 7 }";
  for (const tenant of (await start(fixture, limits)).tenants) {
    assert.equal(await tenant.tryStream("S"), 10113);
    assert.equal(await tenant.tryStream("S", { max_bytes: 101 }), 10122);
    assert.equal(await tenant.tryStream("S", { max_bytes: 51, storage: "memory" }), 10122);
    await tenant.addStream("S", { max_bytes: 100 });
    assert.equal(await tenant.tryStream("S", {}, "UPDATE"), 10113);
    assert.equal((await tenant.addConsumer("S", "c")).config.max_ack_pending, 7);
    const { error } = await tenant.addConsumer("S", "d", { max_ack_pending: 8 });
    assert.deepEqual([error.err_code, error.description], [
      10121,
      "consumer max ack pending exceeds system limit of 7",
    ]);
  }
});
