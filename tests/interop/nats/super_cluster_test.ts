/** The recipe of docs/cluster.md: two clusters, each a leaf of one region of a nats-server super-cluster. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { blocksOf } from "../../scenarios/docs/page.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { eventually } from "../../support/deadline.ts";
import { natsServerPath, startNatsServer } from "../../support/processes/nats_server.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const [hubText, nodeText] = blocksOf("docs/cluster.md").filter(({ section }) => section === "Beyond one cluster");
const REGIONS = ["east", "west"] as const;
type Region = typeof REGIONS[number];

async function startRegion(fixture: Scenario, region: Region, ports: Record<Region, Record<string, number>>) {
  const other = region === "east" ? "west" : "east";
  const local = (text: string) =>
    text.replaceAll(/east|west/g, (name) => name === "east" ? region : other)
      .replaceAll(/(?:nats\.(east|west)|0\.0\.0\.0):(\d+)/g, (_, name, port) =>
        `127.0.0.1:${ports[(name ?? region) as Region][port]}`);
  const hub = await startNatsServer({ config: local(hubText!.text) });
  fixture.finally(() => hub.stop());
  const routes = freePorts(3).map((port) => `127.0.0.1:${port}`);
  const nodes = routes.map((listen, i) => {
    const cluster = `cluster { name: ${region}-streams, listen: ${listen}, routes: [${
      routes.map((each) => `"nats://${each}"`)
    }] }`;
    Deno.writeTextFileSync(`${fixture.folder}/${region}${i}.conf`, `${local(nodeText!.text)}\n${cluster}`);
    const name = `${region}${i}`;
    const member = ["-clustered", "-cluster_node_id", name, "-cluster_peers", local("east0,east1,east2")];
    return fixture.launch([
      "-c",
      `${name}.conf`,
      "-server_name",
      name,
      "-sd",
      name,
      "-a",
      "127.0.0.1",
      "-p",
      "-1",
      ...member,
    ]);
  });
  await Promise.race(nodes.map((node) => node.leads()));
  const client = await connect({ port: hub.port, reconnect: false });
  fixture.finally(() => client.close());
  return { client, nodes, lose: () => Promise.all([hub.stop(), ...nodes.map((node) => node.kill())]) };
}

function retried<T>(attempt: () => Promise<T>, what: string): Promise<T> {
  return eventually(() => attempt().catch(() => undefined), what);
}

/** Publishes, consumes and acknowledges a message of the domain's stream, and writes and reads a key of its bucket. */
async function use(client: NatsConnection, domain: Region, text: string): Promise<void> {
  const js = jetstream(client, { domain });
  await retried(() => js.publish(`${domain}.orders`, text, { msgID: text }), `a publish to ${domain}`);
  const message = await (await js.consumers.get(domain, "worker")).next();
  assert.equal(message?.string(), text);
  assert.ok(await message?.ackAck());
  const bucket = await new Kvm(js).create("settings", { replicas: 3 });
  await bucket.put("key", text);
  assert.equal((await bucket.get("key"))?.string(), text);
}

scenario("a client in either region uses the streams of both, and one region survives the other", async (fixture) => {
  const portsOf = () => Object.fromEntries(freePorts(3).map((port, i) => [[6222, 7222, 7422][i], port]));
  const ports = { east: portsOf(), west: portsOf() };
  const [east, west] = await Promise.all([startRegion(fixture, "east", ports), startRegion(fixture, "west", ports)]);
  for (const domain of REGIONS) {
    const manager = await retried(() => jetstreamManager(east.client, { domain }), `the API of ${domain}`);
    await retried(() => manager.streams.add({ name: domain, subjects: [`${domain}.>`], num_replicas: 3 }), "a stream");
    await manager.consumers.add(domain, { durable_name: "worker", ack_policy: AckPolicy.Explicit });
  }
  const { streams } = await jetstreamManager(east.client, { domain: "east" });
  await streams.add({ name: "west_copy", mirror: { name: "west", domain: "west" } });
  for (const [name, { client }] of Object.entries({ east, west })) {
    for (const domain of REGIONS) await use(client, domain, `from ${name}`);
  }
  await eventually(async () => (await streams.info("west_copy")).state.messages === 2 || undefined, "the mirror");
  for (const name of REGIONS) {
    const { output } = await adminClientOf(`nats://${east.client.getServer()}`)("cluster", "info", "-cid", name);
    assert.match(output, new RegExp(`^${name}0 `, "m"));
  }

  await west.lose();
  await use(east.client, "east", "alone");
  assert.equal((await streams.getMessage("west_copy", { seq: 2 }))?.string(), "from west");
  await assert.rejects(jetstream(east.client, { domain: "west", timeout: 1_000 }).publish("west.orders", "x"));
}, { ignore: natsServerPath === undefined });
