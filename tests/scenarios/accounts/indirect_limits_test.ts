/** An account's limits also apply to what the server stores for it: restores, copies, dead letters and scheduled messages. */
import assert from "node:assert/strict";
import { headers } from "@nats-io/transport-node";
import { ArchiveWriter, uncompressed } from "../../../src/interop/nats_backup/mod.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import type { Json } from "../jetstream_api/virtual_jetstream.ts";
import { account, accounts, codeOf, Tenant } from "./support.ts";

const CREATED = "2024-01-01T00:00:00Z";
const NONE = new Uint8Array(0);

/** `B` has the limits, and is not the streaming account. */
async function start(fixture: Scenario, limits: string) {
  const textOf = (limits: string) => accounts(account("A"), account("B", limits));
  const { server, reload, log } = await serverInProcess(fixture, textOf(limits));
  const tenant = await Tenant.connect(fixture, server.url, "B");
  return { tenant, log, setLimits: (limits: string) => reload(textOf(limits)) };
}

/** Begins to restore a stream with one message. Returns a function that sends the archive and returns the error code. */
async function beginRestore(tenant: Tenant, name: string, bytes: number, consumers: readonly object[] = []) {
  const config = { name, subjects: [`${name}.*`] };
  const writer = new ArchiveWriter(name);
  const subject = new TextEncoder().encode(`${name}.a`);
  const unused = { delivered: { consumer: 0, stream: 0 }, ackFloor: { consumer: 0, stream: 0 } };
  const archive = uncompressed([
    ...writer.begin(config, CREATED),
    ...writer.add({ sequence: 1, timestamp: 1n, subject, headers: NONE, payload: new Uint8Array(bytes) }),
    ...writer.endMessages(),
    ...consumers.flatMap((each, i) => {
      const config = { durable_name: `c${i}`, ack_policy: "explicit", ...each };
      return writer.consumer(`c${i}`, config, CREATED, { ...unused, pending: [], redelivered: [] });
    }),
    ...writer.end(),
  ], true);
  const { deliver_subject: to } = await tenant.api(`STREAM.RESTORE.${name}`, { config });
  return async () => {
    const send = (chunk: Uint8Array) => tenant.connection.request(to, chunk, { timeout: TEST_TIMEOUT });
    const first = await send(archive);
    return codeOf((first.data.length > 0 ? first : await send(NONE)).json());
  };
}

scenario("concurrent restores do not exceed the limit on streams", async (fixture) => {
  const { tenant } = await start(fixture, "{ max_streams: 2 }");
  const uploads = await Promise.all(["w", "x", "y", "z"].map((name) => beginRestore(tenant, name, 1)));
  assert.deepEqual((await Promise.all(uploads.map((upload) => upload()))).sort(), [0, 0, 10027, 10027]);
  assert.equal((await tenant.streamNames()).length, 2);
});

scenario("a restore is refused if its messages or consumers exceed the limits", async (fixture) => {
  const { tenant } = await start(fixture, "{ max_file: 10000, max_consumers: 2, max_ack_pending: 7 }");
  const restore = async (bytes: number, ...pending: number[]) =>
    (await beginRestore(tenant, "S", bytes, pending.map((max_ack_pending) => ({ max_ack_pending }))))();
  assert.deepEqual([await restore(9_968), await restore(1, 7, 7, 7), await restore(1, 8)], [10002, 10026, 10121]);
  assert.deepEqual([await tenant.streamNames(), (await tenant.api("INFO")).storage], [[], 0]);
  assert.equal(await restore(9_967, 7, 7), 0);
});

scenario("a dead letter waits for room in the account, unless it leaves a work queue", async (fixture) => {
  const { tenant, log } = await start(fixture, "{ max_file: 10000 }");
  await tenant.addStream("DEAD");
  for (const [name, retention] of [["LOG", "limits"], ["JOBS", "workqueue"]] as const) {
    await tenant.addStream(name, { retention });
    assert.equal(codeOf(await tenant.request(`${name}.a`, "x".repeat(4_000))), 0);
    await tenant.addConsumer(name, "c", { max_deliver: 1, metadata: { "nss.dead_letter": `DEAD.${name}` } });
  }
  for (const name of ["LOG", "JOBS"]) {
    tenant.connection.subscribe(`in.${name}`, { callback: (_, message) => void message.respond("-NAK") });
    tenant.connection.publish(`$JS.API.CONSUMER.MSG.NEXT.${name}.c`, "1", { reply: `in.${name}` });
  }
  await eventually(async () => (await tenant.payloads("JOBS")).length === 0 || undefined, "an empty work queue");
  assert.equal((await tenant.payloads("DEAD")).length, 1);
  assert.equal((await tenant.api("CONSUMER.INFO.LOG.c")).num_ack_pending, 1);
  assert.equal(log.count(/cannot become a dead letter .* resource limits exceeded for account/), 1);
});

scenario("schedules that fire once do not copy their source beyond the storage limit", async (fixture) => {
  const { tenant, log, setLimits } = await start(fixture, "{ max_file: 10000 }");
  await tenant.addStream("S", { allow_msg_schedules: true });
  await tenant.request("S.source", "x".repeat(3_000));
  const at = new Date(Date.now() + 200).toISOString();
  await Promise.all(["a", "b", "c", "d"].map(async (name) => {
    const lines = headers();
    lines.set("Nats-Schedule", `@at ${at}`);
    lines.set("Nats-Schedule-Target", "S.copy");
    lines.set("Nats-Schedule-Source", "S.source");
    const reply = await tenant.connection.request(`S.${name}`, "", { headers: lines, timeout: TEST_TIMEOUT });
    assert.equal(codeOf(reply.json()), 0);
  }));
  const copies = async () => (await tenant.payloads("S")).filter((payload) => payload !== "").length - 1;
  await eventually(
    async () => log.count(/is delayed: resource limits/) > 0 || await copies() === 4 || undefined,
    "a round",
  );
  assert.ok((await tenant.api("INFO")).storage <= 10_000);
  await setLimits("{ max_file: 1MB }");
  await eventually(async () => await copies() === 4 || undefined, "all copies");
});

scenario("sources that copy at the same time share the account's free space", async (fixture) => {
  const { tenant } = await start(fixture, "{ max_file: 10000 }");
  const names = Array.from({ length: 8 }, (_, i) => `C${i}`);
  await tenant.addStream("O");
  for (const name of names) await tenant.addStream(name, { sources: [{ name: "O" }] });
  const until = (what: string, holds: (info: Json) => boolean) =>
    eventually(async () => {
      const infos = await Promise.all(names.map((name) => tenant.api(`STREAM.INFO.${name}`)));
      return infos.every(holds) ? infos : undefined;
    }, what);
  await tenant.request("O.a", "first");
  await until("the first copies", ({ state }) => state.messages === 1);
  await tenant.request("O.a", "x".repeat(4_000));
  const infos = await until(
    "a copy or an error",
    ({ state, sources }) => state.messages === 2 || "error" in sources[0],
  );
  assert.deepEqual(infos.map(({ sources }) => sources[0].error?.err_code ?? 0).sort(), [0, ...Array(7).fill(10002)]);
});
