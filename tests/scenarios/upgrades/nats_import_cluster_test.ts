/** Three nats-servers become three nodes, with streams of one and of three replicas. */
import assert from "node:assert/strict";
import { api } from "../../support/jetstream/jetstream_dump.ts";
import { assertServes, OldDirectory } from "../../support/jetstream/nats_import.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

function oldCluster(fixture: Scenario) {
  const ports = freePorts(3);
  const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
  const directories = ports.map((_, server) => new OldDirectory(fixture, "2.14-cluster", server));
  // The messages of LOCAL1 are larger than a chunk of the transfer between nodes.
  const start = (server: number, args: readonly string[] = []) => {
    return directories[server]!.start(
      args,
      `server_name: n${server}\ncluster { name: c, listen: "127.0.0.1:${ports[server]}", routes: ${routes} }`,
    );
  };
  return {
    directories,
    start,
    startAll: (args?: readonly string[]) => Promise.all([0, 1, 2].map((i) => start(i, args))),
  };
}

scenario("a cluster takes each stream from its best copy, and a replaced node imports nothing", async (fixture) => {
  const { directories, start, startAll } = oldCluster(fixture);
  // One copy of ORDERS is damaged, and another lacks its last ten messages.
  directories[0]!.change("ORDERS/msgs/1.blk", (bytes) => bytes.with(50, 0));
  directories[1]!.change("ORDERS/msgs/1.blk", (bytes) => bytes.subarray(0, -1_000));
  directories[2]!.change("JOBS/obs/worker/o.dat", () => Uint8Array.of(0x16, 2, 0, 0, 0, 0, 0, 0));
  const nodes = await startAll();
  const nc = await nodes[0]!.connect();
  await assertServes(nc, directories[0]!.store);
  assert.match(nodes.flatMap(({ log }) => log.lines).join("\n"), /"ORDERS" has 30 messages .* from node n2/);
  await Promise.all(nodes.map(({ connect }) => connect()));
  await api(nc, "STREAM.DELETE.LOCAL2");
  await nodes[2]!.server.stop();
  Deno.removeSync(`${directories[2]!.directory}/streaming`, { recursive: true });
  const names = await api(await (await start(2)).connect(), "STREAM.NAMES");
  assert.deepEqual(names.streams, ["JOBS", "LOCAL0", "LOCAL1", "ORDERS"]);
});

scenario("a problem on one node stops all of them, and the import waits for every server", async (fixture) => {
  const { directories, start, startAll } = oldCluster(fixture);
  const flipMeta = () => directories[1]!.change("LOCAL1/obs/reader/meta.inf", (bytes) => bytes.with(5, ~bytes[5]!));
  flipMeta();
  await assert.rejects(start(1), /"LOCAL1" is corrupt: .*obs\/reader\/meta.inf/);
  flipMeta();
  // No node can tell by itself that no copy is intact.
  const flip = () =>
    directories.forEach((each) => each.change("ORDERS/msgs/1.blk", (bytes) => bytes.with(50, ~bytes[50]!)));
  flip();
  const stopped = await startAll();
  for (const { failed } of stopped) assert.match(await failed, /"ORDERS" is corrupt: node n\d: .*msgs\/1.blk/);
  await Promise.all(stopped.map(({ server }) => server.stop()));
  flip();
  const [first] = await Promise.all([start(0), start(1)]);
  await first.log.untilLines(/waiting for all 3 servers of the old cluster, of which n0, n1 are here/);
  const health = await first.server.page("/healthz", new URLSearchParams());
  assert.deepEqual([health!.status, /JetStream import: waiting/.test(health!.body)], [503, true]);
  await assertServes(await (await start(2)).connect(), directories[0]!.store);
});

scenario("one directory of a cluster is imported by itself only as a partial import", async (fixture) => {
  const old = new OldDirectory(fixture, "2.14-cluster", 1);
  await assert.rejects(old.start(), /only 1 of the 3 servers of the old cluster take part/);
  const { connect } = await old.start(["-js_import", "partial"]);
  assert.deepEqual((await api(await connect(), "STREAM.NAMES")).streams, ["JOBS", "LOCAL1", "ORDERS"]);
});

scenario("a standalone server's directory on one node is imported by the whole cluster", async (fixture) => {
  const { directories, startAll } = oldCluster(fixture);
  for (const { root } of directories) Deno.removeSync(root, { recursive: true });
  const old = new OldDirectory(fixture, "2.15", 0);
  const [first] = await startAll();
  await assertServes(await first!.connect(), old.store);
});
