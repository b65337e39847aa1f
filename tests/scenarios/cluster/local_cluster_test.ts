/** `local-cluster` and `doctor`, as a new user tries them. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { order } from "../../support/admin_client.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { freeClusterPort } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";
import { isOwnServer } from "../../support/processes/server_process.ts";

const ignore = !isOwnServer;

scenario("three local nodes survive one kill, and doctor follows the failures", async (fixture) => {
  const port = freeClusterPort();
  const cluster = fixture.launch(["local-cluster", "--port", `${port}`]);
  const pids: number[] = [];
  for (const name of ["n1", "n2", "n3"]) {
    pids.push(Number((await cluster.line(new RegExp(`^ {2}${name} .* process (\\d+)$`)))[1]));
  }
  const [first = 0, second = 0, third = 0] = pids;
  const servers = `127.0.0.1:${port + 2}`;
  const doctor = (...args: string[]) => order(["doctor", "-s", servers, ...args]);
  await using nc = await connect({ servers });
  const manager = await jetstreamManager(nc, { timeout: TEST_TIMEOUT });
  await manager.streams.add({ name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
  await manager.consumers.add("ORDERS", { durable_name: "billing", ack_policy: "explicit" });
  const healthy = await doctor("--wait", "60s");
  assert.deepEqual([healthy.code, healthy.output], [0, "Examined 3 nodes, 1 stream, 1 consumer: no problems.\n"]);

  Deno.kill(first, "SIGKILL");
  await cluster.line(/^ {2}nats-streaming-server -js -sd cluster-data\/n1 /);
  await jetstream(nc, { timeout: TEST_TIMEOUT }).publish("orders.new");
  const { code, output } = await eventually(async () => {
    const result = await doctor();
    return result.output.includes('node "n1"') ? result : undefined;
  }, "a finding about n1");
  assert.equal(code, 3);
  assert.match(output, /^WARNING: node "n1"\n {2}Cause: {2}It has not responded .*\n {2}Remedy: Start it/m);
  assert.match(output, /^NOTICE: consumer "billing" of stream "ORDERS"\n {2}Cause: {2}No pull request/m);

  Deno.kill(second, "SIGKILL");
  const lost = await eventually(async () => {
    const result = await doctor("--wait", "300ms", "--json");
    return result.code === 2 ? result : undefined;
  }, "the loss of the leader");
  assert.equal(lost.json.findings[0].code, "no_leader");

  await nc.close();
  assert.equal(await cluster.terminate("SIGINT"), 0);
  assert.throws(() => Deno.kill(third, "SIGCONT"), "the last node has ended");
}, { ignore });

scenario("a local cluster whose port is taken ends, and says why", async (fixture) => {
  const port = freeClusterPort();
  using _taken = Deno.listen({ hostname: "127.0.0.1", port: port + 1 });
  const cluster = fixture.launch(["local-cluster", `--port=${port}`]);
  assert.equal(await cluster.exit(), 1);
  assert.match(cluster.lines.join("\n"), /^n2 \| .*address already in use[^]*^local-cluster: n2 did not start/m);
}, { ignore });
