/** JetStream clients of three nodes, of which the leader is killed. */
import assert from "node:assert/strict";
import { AckPolicy, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { JetStreamHosts } from "../../support/processes/jetstream_hosts.ts";
import { freePorts } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";
import { isOwnServer } from "../../support/processes/server_process.ts";

scenario("publishers and subscribers do not notice that the leader is killed", async (fixture) => {
  const hosts = new JetStreamHosts(fixture);
  const { nc, js, manager } = await hosts.connect(fixture);
  const { config } = await manager.streams.add({ name: "orders", num_replicas: 3 });
  assert.equal(config.num_replicas, 3);
  await manager.consumers.add("orders", { durable_name: "w", ack_policy: AckPolicy.Explicit });
  const consumer = await js.consumers.get("orders", "w");
  const total = 240;
  let confirmed = 0;
  const taken = (async () => {
    const counts = new Map<string, number>();
    const messages = await consumer.consume({ max_messages: 50 });
    for await (const message of messages) {
      counts.set(message.string(), (counts.get(message.string()) ?? 0) + 1);
      assert.ok(await message.ackAck({ timeout: 30_000 }));
      confirmed++;
      if (counts.size === total) break;
    }
    return counts;
  })();
  // On a busy machine the client's own host may have become the leader, and its kill would lose a publish.
  const leaderElsewhere = () =>
    eventually(async () => {
      const leader = await hosts.leader();
      if (!leader.url.endsWith(nc.getServer())) return leader;
      await nc.request("$JS.API.STREAM.LEADER.STEPDOWN.orders").catch(() => {});
    }, "a leader on another host");
  const sequences: number[] = [];
  let confirmedAtKill = 0;
  for (let i = 0; i < total; i++) {
    if (i === total / 2) {
      const leader = await leaderElsewhere();
      confirmedAtKill = confirmed;
      await leader.process.kill();
    }
    sequences.push((await js.publish("orders", String(i))).seq);
  }
  assert.deepEqual(sequences, Array.from({ length: total }, (_, i) => i + 1));
  const counts = await taken;
  assert.equal(counts.size, total);
  // Deliveries are replicated late, so the next leader may repeat those whose acks were in flight.
  const repeated = [...counts].filter(([, count]) => count > 1).map(([text]) => Number(text));
  assert.deepEqual(repeated.filter((each) => each < confirmedAtKill || each >= total / 2), []);
}, { ignore: !isOwnServer });

scenario("a step-down request for a stream or a consumer changes the leader", async (fixture) => {
  const hosts = new JetStreamHosts(fixture);
  const { nc, manager } = await hosts.connect(fixture);
  await manager.streams.add({ name: "orders", num_replicas: 3 });
  await manager.consumers.add("orders", { durable_name: "w", ack_policy: AckPolicy.Explicit });
  const leader = async () => (await manager.streams.info("orders")).cluster!.leader;
  const ask = async (what: string, preferred?: string) => {
    const request = preferred === undefined ? "" : JSON.stringify({ placement: { preferred } });
    return (await nc.request(`$JS.API.${what}`, request, { timeout: 10_000 })).json<{ error?: { err_code: number } }>();
  };
  const first = await leader();
  assert.equal((await ask("STREAM.LEADER.STEPDOWN.orders", "nobody")).error?.err_code, 10005);
  assert.equal((await ask("CONSUMER.LEADER.STEPDOWN.orders.none")).error?.err_code, 10014);
  // On a busy machine no other node may take over, and a request during a leader change may get no reply, so retry.
  const askUntil = (isSo: (leader: string) => boolean, what: string, preferred?: string) =>
    eventually(async () => {
      const now = await leader().catch(() => undefined);
      if (now === undefined || isSo(now)) return now;
      await ask(what, preferred).catch(() => {});
    }, "the other leader");
  await askUntil((now) => now !== first, "STREAM.LEADER.STEPDOWN.orders");
  await askUntil((now) => now === first, "CONSUMER.LEADER.STEPDOWN.orders.w", first);
}, { ignore: !isOwnServer });

scenario("three servers with nats-server configurations form a JetStream cluster", async (fixture) => {
  const [a, b, c, ...routes] = freePorts(6);
  const all = routes.map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
  const urls = [a, b, c].map((port, i) => {
    const config = `server_name: n${i}
      listen: "127.0.0.1:${port}"
      jetstream { store_dir: "data${i}" }
      cluster { name: shop, listen: "127.0.0.1:${routes[i]}", routes: [${all}] }`;
    Deno.writeTextFileSync(`${fixture.folder}/${i}.conf`, config);
    fixture.launch(["-c", `${i}.conf`]);
    return `nats://127.0.0.1:${port}`;
  });
  const nc = await connect({
    servers: urls,
    waitOnFirstConnect: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
  });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc, { checkAPI: false });
  const config = { name: "orders", subjects: ["orders.*"], num_replicas: 3, placement: { cluster: "shop", tags: [] } };
  const stream = await eventually(() => manager.streams.add(config).catch(() => undefined), "three nodes");
  assert.deepEqual([stream.cluster!.name, stream.cluster!.replicas!.length], ["shop", 2]);
  await manager.streams.add({ name: "copy", mirror: { name: "orders" } });
  const { alternates = [] } = await manager.streams.info("orders");
  assert.deepEqual(alternates, [{ name: "orders", cluster: "shop" }, { name: "copy", cluster: "shop" }]);
  const elsewhere = manager.streams.add({ name: "far", placement: { cluster: "office", tags: [] } });
  await assert.rejects(elsewhere, /no suitable peers for placement/);
}, { ignore: !isOwnServer });
