/** Upgrades a cluster of each release with JetStream node by node under load, with old and new leaders at every step. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { configuration } from "../../../scripts/cluster.ts";
import { nameOf, type Release, RELEASES } from "../../../scripts/releases.ts";
import { Feature } from "../../../src/protocol/features.ts";
import { eventually } from "../../support/deadline.ts";
import { connectDevice } from "../../support/mqtt/mqtt_clients.ts";
import { freePorts } from "../../support/ports.ts";
import { checkAll, readAll } from "../../support/processes/publishing_load.ts";
import { hasRelease, unpackRelease } from "../../support/releases.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { isOwnServer, type ServerProcess } from "../../support/processes/server_process.ts";
import type { StanClient, StanSubscription } from "../../support/stan/stan_client.ts";

/** A request that a restart has lost is repeated after this many milliseconds. */
const TIMEOUT = 2_000;

/** Repeats a request until it succeeds. */
function retry<T>(request: () => Promise<T>, what: string): Promise<T> {
  return eventually(() => request().catch(() => undefined), what);
}

class Nodes {
  readonly urls: readonly string[];
  /** Empty if the release has no MQTT. */
  readonly mqttUrls: readonly string[];
  readonly processes: ServerProcess[];
  readonly #fixture: Scenario;
  readonly #monitorPorts: readonly number[];

  constructor(fixture: Scenario, release: Release) {
    const command = unpackRelease(fixture, release);
    const free = freePorts(12);
    const mqttPorts = release.sample.includes("mqtt") ? free.slice(9) : [];
    this.mqttUrls = mqttPorts.map((port) => `mqtt://127.0.0.1:${port}`);
    const ports = [0, 1, 2].map((i) => ({ client: free[i]!, monitor: free[3 + i]!, route: free[6 + i]! }));
    this.#fixture = fixture;
    this.#monitorPorts = ports.map(({ monitor }) => monitor);
    this.urls = ports.map(({ client }) => `nats://127.0.0.1:${client}`);
    this.processes = ports.map((_, i) => {
      const mqtt = mqttPorts.length === 0 ? "" : `mqtt { listen: "127.0.0.1:${mqttPorts[i]}" }\n`;
      const text = `jetstream: enabled\n${mqtt}${configuration(i, ports, fixture.folder)}`;
      Deno.writeTextFileSync(`${fixture.folder}/${i}.conf`, text);
      return fixture.launch(["-c", `${i}.conf`], { command });
    });
  }

  async upgrade(node: number): Promise<void> {
    await this.processes[node]!.terminate();
    this.processes[node] = this.#fixture.launch(["-c", `${node}.conf`]);
    await eventually(async () => (await this.#page(node))?.role, "the upgraded node");
  }

  async lead(node: number, nc: NatsConnection): Promise<void> {
    await eventually(async () => {
      for (const process of this.processes) assert.ok(process.running, process.tail());
      const { role, node_id: preferred } = await this.#page(node) ?? {};
      // A restarted node can be elected seconds before it has replayed its log.
      if (role === "Leader") return this.processes[node]!.isPromoted || undefined;
      const request = JSON.stringify({ placement: { preferred } });
      await nc.request("$JS.API.STREAM.LEADER.STEPDOWN.ORDERS", request, { timeout: TIMEOUT }).catch(() => {});
    }, `the leadership of node ${node}`);
  }

  #page(node: number): Promise<{ role: string; node_id: string } | undefined> {
    const url = `http://127.0.0.1:${this.#monitorPorts[node]}/streaming/serverz`;
    return fetch(url).then((response) => response.json()).catch(() => undefined);
  }
}

/** An MQTT publisher and a subscriber with a session. Both reconnect to any node. */
async function startDevices(fixture: Scenario, urls: readonly string[], received: Set<string>) {
  const servers = urls.map((url) => ({ host: "127.0.0.1", port: Number(new URL(url).port) }));
  const options = { servers, clean: false, reconnectPeriod: 100, reconnectOnConnackError: true, resubscribe: false };
  const start = (clientId: string) =>
    connectDevice(fixture, urls[0]!, { ...options, clientId, properties: { sessionExpiryInterval: 3_600 } });
  const [publisher, subscriber] = [await start("publisher"), await start("subscriber")];
  subscriber.client.on("message", (_topic, payload) => void received.add(String(payload)));
  await subscriber.client.subscribeAsync("readings", { qos: 1 });
  return (id: string) => publisher.client.publishAsync("readings", id, { qos: 1, retain: true });
}

/** Publishers to a channel, a stream, a work queue, a bucket and a topic, and what their consumers have received. */
class Load {
  readonly stanAcks = new Set<string>();
  readonly jobsDone = new Set<string>();
  readonly deviceGot = new Set<string>();
  /** The completed rounds of each publisher. */
  readonly rounds = { stan: 0, stream: 0, bucket: 0, topic: 0 };
  readonly #running: Promise<unknown>[];
  #isStopped = false;

  constructor(nc: NatsConnection, stan: StanClient, readonly durable: StanSubscription) {
    const js = jetstream(nc, { timeout: TIMEOUT });
    const publish = (subject: string, id: string) => retry(() => js.publish(subject, id, { msgID: id }), subject);
    this.#running = [
      this.#repeat("stan", (id) => stan.publish("foo", id).then(() => this.stanAcks.add(id), () => {})),
      this.#repeat("stream", (id) => Promise.all([publish(`orders.${id.at(-1)}`, id), publish("jobs.new", id)])),
      this.#repeat("bucket", (id) => publish("$KV.state.round", id)),
    ];
  }

  get durableGot(): Set<string> {
    return new Set(this.durable.received.map(({ text }) => text));
  }

  async addDevices(fixture: Scenario, urls: readonly string[]): Promise<void> {
    this.#running.push(this.#repeat("topic", await startDevices(fixture, urls, this.deviceGot)));
    await eventually(() => this.deviceGot.size > 0 || undefined, "an MQTT message");
  }

  /** Resolves when every publisher has made progress. */
  async progress(): Promise<void> {
    const counts = () => [
      this.stanAcks.size,
      this.rounds.stream,
      this.rounds.bucket,
      this.jobsDone.size,
      this.durableGot.size,
      this.deviceGot.size || Infinity,
    ];
    const before = counts();
    await eventually(() => counts().every((count, i) => count >= before[i]! + 5) || undefined, "progress");
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  async #repeat(name: keyof Load["rounds"], publish: (id: string) => Promise<unknown>): Promise<void> {
    for (; !this.#isStopped; this.rounds[name]++) {
      await publish(String(this.rounds[name]));
      // The rate is limited, so that a slow machine has time for the restarts.
      await new Promise((resolve) => setTimeout(resolve, 30));
    }
  }
}

async function assertComplete(nc: NatsConnection, stan: StanClient, load: Load): Promise<void> {
  const js = jetstream(nc);
  const { streams } = await jetstreamManager(nc, { timeout: TIMEOUT, checkAPI: false });
  const countOf = async (name: string) => (await retry(() => streams.info(name), name)).state.messages;
  const orders = Array.from({ length: load.rounds.stream }, (_, i) => String(i));
  checkAll(await readAll(stan), load.stanAcks);
  assert.equal(await countOf("ORDERS"), orders.length);
  const stored = await (await retry(() => js.consumers.get("ORDERS"), "a reader")).fetch({
    max_messages: orders.length,
  });
  assert.deepEqual(await Array.fromAsync(stored, (message) => message.string()), orders);
  const entry = await retry(async () => (await new Kvm(nc).open("state")).get("round"), "the last round");
  assert.deepEqual([entry?.string(), entry?.revision], [String(load.rounds.bucket - 1), load.rounds.bucket]);
  await eventually(async () => await countOf("JOBS") === 0 || undefined, "an empty work queue");
  assert.deepEqual(load.jobsDone, new Set(orders));
  await eventually(async () => await countOf("COPY") === orders.length || undefined, "a complete mirror");
  await eventually(() => load.stanAcks.isSubsetOf(load.durableGot) || undefined, "the durable's messages");
  await eventually(() => load.deviceGot.size === load.rounds.topic || undefined, "the MQTT session's messages");
}

async function upgradeUnderLoad(fixture: Scenario, release: Release): Promise<void> {
  const nodes = new Nodes(fixture, release);
  const reconnecting = { maxReconnectAttempts: -1, reconnectTimeWait: 100 };
  const nc = await connect({ servers: [...nodes.urls], waitOnFirstConnect: true, ...reconnecting });
  fixture.finally(() => nc.close());
  const { streams, consumers } = await jetstreamManager(nc, { timeout: TIMEOUT, checkAPI: false });
  await retry(() => streams.add({ name: "ORDERS", subjects: ["orders.*"], num_replicas: 3 }), "three nodes");
  await retry(() => streams.add({ name: "JOBS", subjects: ["jobs.*"], retention: "workqueue" }), "a work queue");
  await retry(() => consumers.add("JOBS", { durable_name: "w", ack_policy: AckPolicy.Explicit, ack_wait: 1e9 }), "w");
  await retry(() => streams.add({ name: "COPY", mirror: { name: "ORDERS" } }), "a mirror");
  await retry(() => new Kvm(nc).create("state"), "a bucket");
  const stan = await fixture.client(nodes.urls[2]!, "stan", { ackTimeout: TIMEOUT, ...reconnecting });
  const load = new Load(nc, stan, await stan.subscribe("foo", { durable: "d", ackWaitMillis: 1_000 }));
  fixture.finally(() => void load.stop().catch(() => {}));
  if (nodes.mqttUrls.length > 0) await load.addDevices(fixture, nodes.mqttUrls);
  const worker = await retry(() => jetstream(nc).consumers.get("JOBS", "w"), "the worker");
  await worker.consume({
    expires: TIMEOUT,
    callback: (message) => {
      load.jobsDone.add(message.string());
      message.ack();
    },
  });
  const leadInTurn = async (...order: number[]) => {
    for (const node of order) {
      await nodes.lead(node, nc);
      await load.progress();
    }
  };
  const addScheduling = async () => {
    const config = JSON.stringify({ name: "LATER", allow_msg_schedules: true });
    const reply = await retry(() => nc.request("$JS.API.STREAM.CREATE.LATER", config, { timeout: TIMEOUT }), "a reply");
    return reply.json<{ error?: { description: string } }>().error?.description ?? "";
  };

  await leadInTurn(2);
  for (const node of [0, 1]) {
    await nodes.upgrade(node);
    await leadInTurn(node);
    if (release.operationsVersion < Feature.publishOptions) {
      await eventually(async () => {
        const refusal = await addScheduling();
        assert.notEqual(refusal, "", "a stream has schedules although a node is not upgraded");
        return /allow_msg_schedules.* needs every node/.test(refusal) || undefined;
      }, "the refusal of a new feature");
    }
    await retry(() => streams.add({ name: `NEW${node}`, subjects: [`new${node}.*`] }), "a new leader's stream");
    await leadInTurn(2);
    await retry(() => streams.info(`NEW${node}`), "the stream on an old leader");
  }
  await nodes.upgrade(2);
  await load.progress();
  await eventually(async () => await addScheduling() === "" || undefined, "the new feature");
  await load.stop();

  // Only the leader serves, so each node has to lead to show its data.
  for (const node of [0, 1, 2]) {
    await nodes.lead(node, nc);
    await assertComplete(nc, stan, load);
  }
  assert.deepEqual(
    fixture.servers.flatMap(({ lines }) => lines.filter((line) => /\[FTL\]|differs from|a bug/i.test(line))),
    [],
  );
}

for (const release of RELEASES.filter(({ operationsVersion }) => operationsVersion >= Feature.jetStream)) {
  scenario(
    `a cluster of ${nameOf(release)} is upgraded node by node without losing a message`,
    (fixture) => upgradeUnderLoad(fixture, release),
    { ignore: !isOwnServer || !hasRelease(release) },
  );
}
