/** A hub mirrors and sources the streams of a site over a leaf connection. One of the two is a real nats-server. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { jetstream, jetstreamManager, type StreamConfig } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../support/deadline.ts";
import { versions } from "../support/processes/go_mesh.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

/** Each round of messages is larger than the first flow control window. */
const ROUND = 150;
const FILLER = " ".repeat(20_000);

/** A server that can be killed and started again on its store. */
class Peer {
  #stop: (isClean?: boolean) => Promise<unknown> = () => Promise.resolve();
  connection!: NatsConnection;

  /** Without a `path` it is this server. */
  constructor(readonly fixture: Scenario, readonly name: string, readonly leaves: string, readonly path?: string) {
    fixture.finally(() => this.kill());
  }

  async start(): Promise<this> {
    const { fixture, name, leaves, path } = this;
    const config = `server_name: ${name}\njetstream { store_dir: "${fixture.folder}/${name}", domain: ${name} }\n` +
      `leafnodes { ${leaves} }\n`;
    const port = freePort();
    if (path === undefined) {
      await Deno.writeTextFile(`${fixture.folder}/${name}.conf`, `listen: "127.0.0.1:${port}"\n${config}`);
      const server = await fixture.launch(["-c", `${name}.conf`]).ready();
      this.#stop = (isClean) => isClean ? server.terminate() : server.kill();
    } else {
      const server = await startNatsServer({ path, config, port });
      // nats-server does not sync its store by default, so it is stopped cleanly.
      this.#stop = () => server.stop("SIGTERM");
    }
    this.connection = await connect({ servers: `nats://127.0.0.1:${port}` });
    return this;
  }

  async kill(isClean = false): Promise<void> {
    await this.connection?.close();
    await this.#stop(isClean);
  }

  async add(config: Partial<StreamConfig> & { name: string }): Promise<void> {
    await (await jetstreamManager(this.connection)).streams.add(config);
  }

  async until(stream: string, field: "messages" | "consumer_count", count: number): Promise<void> {
    const { streams } = await jetstreamManager(this.connection);
    const isReached = async () => (await streams.info(stream)).state[field] === count || undefined;
    await eventually(isReached, `${field} = ${count} in ${stream}`);
  }

  async publish(stream: string, round: number): Promise<void> {
    const js = jetstream(this.connection);
    for (let i = 1; i <= ROUND; i++) await js.publish(`${stream}.new`, `${round * ROUND + i}${FILLER}`);
  }

  async assertRounds(stream: string, rounds: number): Promise<void> {
    const count = rounds * ROUND;
    await this.until(stream, "messages", count);
    const consumer = await jetstream(this.connection).consumers.get(stream);
    const numbers: number[] = [];
    for await (const message of await consumer.fetch({ max_messages: count })) numbers.push(Number(message.string()));
    assert.deepEqual(numbers, Array.from({ length: count }, (_, i) => i + 1));
  }
}

for (const [version, path] of Object.entries(versions)) {
  for (const hubIsOurs of [true, false]) {
    const who = hubIsOurs ? `nats-server (${version}) to this server` : `this server to nats-server (${version})`;
    scenario(`streams are copied from ${who}, across restarts of both`, async (fixture) => {
      const leafPort = freePort();
      const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}" }]`;
      const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`, hubIsOurs ? undefined : path)
        .start();
      const site = await new Peer(fixture, "site", remotes, hubIsOurs ? path : undefined).start();
      const { 0: major, 1: minor } = (hubIsOurs ? site : hub).connection.info!.version.split(".").map(Number);
      // Durable sourcing came with nats-server 2.14.
      const retaining = major! > 2 || minor! >= 14 ? ["interest", "workqueue"] as const : [];
      const origins = ["limits", ...retaining] as const;
      const copies = ["limits-mirror", ...origins.map((name) => `${name}-copy`)];
      for (const name of origins) await site.add({ name, subjects: [`${name}.*`], retention: name });
      await hub.add({ name: "limits-mirror", mirror: { name: "limits", domain: "site" } });
      for (const name of origins) {
        const origin = { name, domain: "site" };
        await hub.add({ name: `${name}-copy`, ...(name === "interest" ? { mirror: origin } : { sources: [origin] }) });
      }
      for (const name of retaining) await site.until(name, "consumer_count", 1);
      const publish = (round: number) => Promise.all(origins.map((name) => site.publish(name, round)));
      const verify = async (rounds: number) => {
        for (const name of copies) await hub.assertRounds(name, rounds);
        for (const name of retaining) await site.until(name, "messages", 0);
      };

      await publish(0);
      await verify(1);
      await hub.kill();
      await publish(1);
      await site.kill();
      await site.start();
      for (const name of retaining) await site.until(name, "messages", ROUND);
      await hub.start();
      await verify(2);
      for (const name of retaining) {
        await (await jetstreamManager(hub.connection)).streams.delete(`${name}-copy`);
        await site.until(name, "consumer_count", 0);
      }
    });
  }
}

for (const [version, path] of Object.entries(versions)) {
  scenario(`a source notices a replaced stream on nats-server (${version}) that denies its info`, async (fixture) => {
    const leafPort = freePort();
    const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`).start();
    const denied = `deny_imports: ["$JS.site.API.STREAM.>"]`;
    const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}", ${denied} }]`;
    const site = await new Peer(fixture, "site", remotes, path).start();
    const publish = async (count: number) => {
      for (let i = 0; i < count; i++) await jetstream(site.connection).publish("o", "x");
    };
    await site.add({ name: "O", subjects: ["o"] });
    await publish(3);
    await hub.add({ name: "C", sources: [{ name: "O", domain: "site" }] });
    await hub.until("C", "messages", 3);
    await hub.kill(true);
    await publish(1);
    await hub.start();
    await hub.until("C", "messages", 4);
    await hub.kill(true);
    await (await jetstreamManager(site.connection)).streams.delete("O");
    await site.add({ name: "O", subjects: ["o"] });
    await publish(6);
    await hub.start();
    await hub.until("C", "messages", 10);
  });
}

async function leavesJobs(fixture: Scenario, path: string, denied: string, jobs: number): Promise<void> {
  const leafPort = freePort();
  const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`).start();
  const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}", deny_imports: ["${denied}"] }]`;
  const site = await new Peer(fixture, "site", remotes, path).start();
  const origin = await jetstreamManager(site.connection);
  const create = async (count: number) => {
    await site.add({ name: "O", subjects: ["o"], retention: "interest" });
    await origin.consumers.add("O", { durable_name: "w", ack_policy: "explicit" });
    for (let i = 0; i < count; i++) await jetstream(site.connection).publish("o", "x");
  };
  await create(20);
  await hub.add({ name: "M", mirror: { name: "O", domain: "site" } });
  await hub.add({ name: "S", sources: [{ name: "O", domain: "site" }] });
  for (const name of ["M", "S"]) await hub.until(name, "messages", 20);
  await hub.kill(true);
  await origin.streams.delete("O");
  await create(jobs);

  await hub.start();
  const { streams } = await jetstreamManager(hub.connection);
  const hasStopped = async () =>
    /recreated|restored/.test(JSON.stringify((await streams.info("M")).mirror)) || undefined;
  await eventually(hasStopped, "the mirror's error");
  await hub.until("S", "messages", 20 + jobs);
  // At a restart, nats-server also loses a worker's messages that any copy has acknowledged.
  await streams.delete("S");
  const hasNoSource = async () =>
    (await origin.consumers.list("O").next()).every(({ name }) => !name.startsWith("JS_SRC")) || undefined;
  await eventually(hasNoSource, "the deletion of the source's consumer");
  await hub.kill(true);
  await site.kill();
  await site.start();
  const { state } = await (await jetstreamManager(site.connection)).streams.info("O");
  assert.deepEqual([state.messages, state.last_seq], [jobs, jobs]);
}

for (const [version, path] of Object.entries(versions)) {
  for (const jobs of [5, 30]) {
    const name = `copies leave the ${jobs} jobs of a replaced interest stream on nats-server (${version})`;
    scenario(name, (fixture) => leavesJobs(fixture, path, "nothing", jobs));
    scenario(`${name} that denies its info`, (fixture) => leavesJobs(fixture, path, "$JS.site.API.STREAM.>", jobs));
  }
}

for (const [version, path] of Object.entries(versions)) {
  scenario(`a source notices a restored stream on nats-server (${version}) that denies lookups`, async (fixture) => {
    const leafPort = freePort();
    const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`).start();
    const denied = `deny_imports: ["$JS.site.API.STREAM.MSG.>"]`;
    const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}", ${denied} }]`;
    const site = await new Peer(fixture, "site", remotes, path).start();
    const [store, backup] = [`${fixture.folder}/site`, `${fixture.folder}/backup`];
    const publish = async (count: number) => {
      for (let i = 0; i < count; i++) await jetstream(site.connection).publish("o", "x");
    };
    await site.add({ name: "O", subjects: ["o"] });
    await publish(1);
    await site.kill();
    cpSync(store, backup, { recursive: true });
    await site.start();
    await publish(2);
    await hub.add({ name: "C", sources: [{ name: "O", domain: "site" }] });
    await hub.until("C", "messages", 3);
    await hub.kill(true);
    await site.kill();
    await Deno.remove(store, { recursive: true });
    await Deno.rename(backup, store);
    await site.start();
    await publish(4);
    await hub.start();
    const { streams } = await jetstreamManager(hub.connection);
    const hasStopped = async () =>
      /is not the one/.test(JSON.stringify((await streams.info("C")).sources)) || undefined;
    await eventually(hasStopped, "the source's error");
  });
}
