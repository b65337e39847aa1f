/** A reload enables JetStream on a server that started without it, and disables it on the nodes of a cluster. */
import assert from "node:assert/strict";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { serve } from "../../../src/compose/mod.ts";
import type { Options } from "../../../src/config/mod.ts";
import { reloadOptions } from "../../../src/config/reload.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { systemWith } from "../../../src/process/mod.ts";
import { systemFiles } from "../../../src/system/mod.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { freePorts } from "../../support/ports.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

/** A server whose reloads read `base` and a further text, with one client that never reconnects. */
async function start(fixture: Scenario, base: string, more = "") {
  const args = ["-a", "127.0.0.1", "-p", "-1", "-c", "x.conf"];
  const io = (more: string) => ({ read: () => `${base}\n${more}`, env: () => undefined });
  const parsed = parseCommandLine(args, io(more));
  assert.ok(parsed.kind === "run");
  let options: Options = parsed.options;
  const log = new RecordingLog();
  const system = { ...systemWith(systemFiles()), log };
  fixture.finally(() => system.passwords.close());
  const host = { system, runtime: "", openFiles: () => ({ open: 0, max: 0 }), onFatal: assert.fail };
  const server = await serve(options, { ...host, monitor: () => Promise.resolve(undefined) });
  fixture.finally(() => server.stop());
  const nc = await connect({ servers: server.url, reconnect: false });
  fixture.finally(() => nc.close());
  const page = async (path: string) => JSON.parse((await server.page(path, new URLSearchParams()))!.body);
  async function reload(more: string): Promise<void> {
    const result = reloadOptions(args, options, io(more));
    if (result.kind === "refused") assert.fail(result.line);
    await server.reload(options = result.options);
  }
  return { server, nc, page, reload, logged: () => log.lines.join("\n") };
}

async function addStream(nc: NatsConnection): Promise<void> {
  await (await jetstreamManager(nc, { timeout: TEST_TIMEOUT })).streams.add({ name: "PAY", subjects: ["pay.*"] });
}

const pay = async (nc: NatsConnection) =>
  (await nc.request("pay.in", "", { timeout: TEST_TIMEOUT })).json<{ seq: number }>().seq;
const hasApi = (nc: NatsConnection) => jetstreamManager(nc, { timeout: 500 }).then(() => true, () => false);

scenario("a reload enables JetStream with its store and key, and NATS clients stay", async (fixture) => {
  const block = `jetstream { store_dir: "${fixture.folder}", key: k }`;
  const { server, nc, page, reload } = await start(fixture, "");
  await reload(block);
  await addStream(nc);
  assert.equal(await pay(nc), 1);
  const varz = await page("/varz");
  assert.deepEqual([nc.info?.jetstream, nc.info?.version, varz.connections], [true, varz.version, 1]);
  await reload("");
  assert.equal(await hasApi(nc), false);
  await reload(block);
  assert.equal(await pay(nc), 2);
  await server.stop();
  await assert.rejects(start(fixture, block.replace("key: k", "key: other")), /key is not the one/);
  assert.equal(await pay((await start(fixture, block)).nc), 3);
});

scenario("STAN clients of a file store carry on when a reload enables JetStream", async (fixture) => {
  const base = `streaming { store: file, dir: "${fixture.folder}" }`;
  const { server, nc, reload } = await start(fixture, base);
  const client = await fixture.client(server.url, "me");
  const subscription = await client.subscribe("orders", { start: "first" });
  await client.publish("orders", "1");
  await subscription.next();
  await reload("jetstream: enabled");
  await client.publish("orders", "2");
  await eventually(async () => (await subscription.next()).sequence === 2 || undefined, "the second order");
  await addStream(nc);
  assert.equal(await pay(nc), 1);
});

scenario("a reload does not drop a memory store that is in use, nor leave a file store", async (fixture) => {
  const inFiles = (name: string, more = "") => `streaming { store: file, dir: "${fixture.folder}/${name}", ${more} }`;
  const stores = { memory: "", changes: inFiles("a"), encrypted: inFiles("b", "encryption_key: k") };
  for (const [reason, base] of Object.entries(stores)) {
    const { server, nc, page, reload, logged } = await start(fixture, base);
    await (await fixture.client(server.url, "me")).publish("orders", "1");
    await reload("jetstream { key: k }");
    assert.match(logged(), new RegExp(`JetStream is enabled with the next start, because .*${reason}`));
    assert.deepEqual([await hasApi(nc), (await page("/streaming/serverz")).total_msgs], [false, 1]);
  }
});

scenario("if JetStream's store cannot be opened, the server goes on without it", async (fixture) => {
  const block = `jetstream { store_dir: "${fixture.folder}" }`;
  await start(fixture, block);
  const { server, nc, reload, logged } = await start(fixture, "");
  await reload(block);
  assert.match(logged(), /JetStream cannot start: .*in use by another process/);
  assert.equal(await hasApi(nc), false);
  await (await fixture.client(server.url, "me")).close();
  await reload(`jetstream { store_dir: "${fixture.folder}/free" }`);
  assert.equal(await hasApi(nc), true);
});

scenario("reloads form a JetStream cluster, which serves until its last node disables it", async (fixture) => {
  const ports = freePorts(3);
  const routes = ports.map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
  const nodes = await Promise.all(ports.map(async (port, i) => ({
    block: `jetstream { store_dir: "${fixture.folder}/${i}" }`,
    ...await start(
      fixture,
      `server_name: n${i}\ncluster { name: c, listen: "127.0.0.1:${port}", routes: [${routes}] }`,
    ),
  })));
  const leader = (among = nodes) =>
    eventually(async () => {
      for (const node of among) {
        if ((await node.page("/streaming/clusterz")).role === "Leader" && await hasApi(node.nc)) return node;
      }
    }, "a leader");
  for (const { reload, block } of nodes) await reload(block);
  const first = await leader();
  await addStream(first.nc);
  assert.equal(await pay(first.nc), 1);
  const [second, last] = nodes.filter((node) => node !== first);
  for (const { reload } of [second!, first]) await reload("");
  await leader([last!]);
  assert.deepEqual([await hasApi(first.nc), await pay(first.nc)], [true, 2]);
  await last!.reload("");
  await eventually(async () => await hasApi(first.nc) ? undefined : true, "the end of the API");
  await first.reload(first.block);
  await leader([first]);
  assert.equal(await pay(last!.nc), 3);
});
