/** Upgrades a cluster of the last release node by node under load, with old and new leaders at every step. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { configuration } from "../../scripts/cluster.ts";
import { eventually } from "../support/deadline.ts";
import { freePorts } from "../support/ports.ts";
import { checkAll, readAll } from "../support/publishing_load.ts";
import { hasRelease, unpackRelease } from "../support/releases.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { isOwnServer, type ServerProcess } from "../support/server_process.ts";
import type { StanClient } from "../support/stan_client.ts";

const RELEASE = "f103c8db";
/** A request that a restart has lost is repeated after this many milliseconds. */
const TIMEOUT = 2_000;

/** Repeats a request until it succeeds. */
function retry<T>(request: () => Promise<T>, what: string): Promise<T> {
  return eventually(() => request().catch(() => undefined), what);
}

class Nodes {
  readonly urls: readonly string[];
  readonly processes: ServerProcess[];
  readonly #fixture: Scenario;
  readonly #monitorPorts: readonly number[];

  constructor(fixture: Scenario, command: readonly string[]) {
    const free = freePorts(9);
    const ports = [0, 1, 2].map((i) => ({ client: free[i]!, monitor: free[3 + i]!, route: free[6 + i]! }));
    this.#fixture = fixture;
    this.#monitorPorts = ports.map(({ monitor }) => monitor);
    this.urls = ports.map(({ client }) => `nats://127.0.0.1:${client}`);
    this.processes = ports.map((_, i) => {
      const text = `jetstream: enabled\n${configuration(i, ports, fixture.folder)}`;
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
      if (role === "Leader") return true;
      const request = JSON.stringify({ placement: { preferred } });
      await nc.request("$JS.API.STREAM.LEADER.STEPDOWN.ORDERS", request, { timeout: TIMEOUT }).catch(() => {});
    }, `the leadership of node ${node}`);
  }

  #page(node: number): Promise<{ role: string; node_id: string } | undefined> {
    const url = `http://127.0.0.1:${this.#monitorPorts[node]}/streaming/serverz`;
    return fetch(url).then((response) => response.json()).catch(() => undefined);
  }
}

/** A STAN publisher, a JetStream publisher, a KV writer and a work-queue consumer. */
class Load {
  readonly stanAcks = new Set<string>();
  readonly jobsDone = new Set<string>();
  /** The completed rounds of each publisher. */
  readonly rounds = { stan: 0, stream: 0, bucket: 0 };
  readonly #running: Promise<unknown>;
  #isStopped = false;

  constructor(nc: NatsConnection, stan: StanClient) {
    const js = jetstream(nc, { timeout: TIMEOUT });
    const publish = (subject: string, id: string) => retry(() => js.publish(subject, id, { msgID: id }), subject);
    this.#running = Promise.all([
      this.#repeat("stan", (id) => stan.publish("foo", id).then(() => this.stanAcks.add(id), () => {})),
      this.#repeat("stream", (id) => Promise.all([publish(`orders.${id.at(-1)}`, id), publish("jobs.new", id)])),
      this.#repeat("bucket", (id) => publish("$KV.state.round", id)),
    ]);
  }

  /** Resolves when every publisher has made progress. */
  async progress(): Promise<void> {
    const counts = () => [this.stanAcks.size, this.rounds.stream, this.rounds.bucket, this.jobsDone.size];
    const before = counts();
    await eventually(() => counts().every((count, i) => count >= before[i]! + 5) || undefined, "progress");
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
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
}

scenario(`a cluster of ${RELEASE} is upgraded node by node without losing a message`, async (fixture) => {
  const nodes = new Nodes(fixture, unpackRelease(fixture, RELEASE));
  const reconnecting = { maxReconnectAttempts: -1, reconnectTimeWait: 100 };
  const nc = await connect({ servers: [...nodes.urls], waitOnFirstConnect: true, ...reconnecting });
  fixture.finally(() => nc.close());
  const { streams, consumers } = await jetstreamManager(nc, { timeout: TIMEOUT, checkAPI: false });
  await retry(() => streams.add({ name: "ORDERS", subjects: ["orders.*"], num_replicas: 3 }), "three nodes");
  await retry(() => streams.add({ name: "JOBS", subjects: ["jobs.*"], retention: "workqueue" }), "a work queue");
  await retry(() => consumers.add("JOBS", { durable_name: "w", ack_policy: AckPolicy.Explicit, ack_wait: 1e9 }), "w");
  await retry(() => new Kvm(nc).create("state"), "a bucket");
  const stan = await fixture.client(nodes.urls[2]!, "stan", { ackTimeout: TIMEOUT, ...reconnecting });
  const load = new Load(nc, stan);
  fixture.finally(() => void load.stop().catch(() => {}));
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
    await eventually(async () => {
      const refusal = await addScheduling();
      assert.notEqual(refusal, "", "a stream has schedules although a node is not upgraded");
      return /allow_msg_schedules.* needs every node/.test(refusal) || undefined;
    }, "the refusal of a new feature");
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
}, { ignore: !isOwnServer || !hasRelease(RELEASE) });
