/** This server copies a stream of a real nats-server, which is then replaced or restored. */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { eventually } from "../support/deadline.ts";
import { versions } from "../support/processes/go_mesh.ts";
import { isAtLeast, Peer } from "../support/processes/leaf_peer.ts";
import { freePort } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

const STREAM_API = "$JS.site.API.STREAM.>";

async function connected(fixture: Scenario, path: string, denied: string) {
  const leafPort = freePort();
  const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`).start();
  const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}", deny_imports: ["${denied}"] }]`;
  return { hub, site: await new Peer(fixture, "site", remotes, path).start() };
}

for (const [version, path] of Object.entries(versions)) {
  scenario(`a source notices a replaced stream on nats-server (${version}) that denies its info`, async (fixture) => {
    const { hub, site } = await connected(fixture, path, STREAM_API);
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

async function leavesJobs(
  fixture: Scenario,
  path: string,
  denied: string,
  jobs: number,
  isFull = false,
): Promise<void> {
  const { hub, site } = await connected(fixture, path, denied);
  const origin = await jetstreamManager(site.connection);
  const create = async (count: number) => {
    await site.add({ name: "O", subjects: ["o"], retention: "interest", max_consumers: isFull ? 1 : -1 });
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
    scenario(`${name} that denies its info`, (fixture) => leavesJobs(fixture, path, STREAM_API, jobs));
  }
  // Earlier releases refuse the consumer of a copy too.
  if (!isAtLeast(path, 15)) continue;
  const name = `copies leave the jobs of a replaced stream on nats-server (${version}) that has its max_consumers`;
  scenario(name, (fixture) => leavesJobs(fixture, path, STREAM_API, 5, true));
}

for (const [version, path] of Object.entries(versions)) {
  scenario(`a source notices a restored stream on nats-server (${version}) that denies lookups`, async (fixture) => {
    const { hub, site } = await connected(fixture, path, "$JS.site.API.STREAM.MSG.>");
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

for (const [version, path] of Object.entries(versions)) {
  if (!isAtLeast(path, 14)) continue;
  const name = `copies lose nothing of reverted work queues on nats-server (${version}) that denies every check`;
  scenario(name, async (fixture) => {
    const { hub, site } = await connected(fixture, path, STREAM_API);
    // The names tell how many new messages each queue will hold. The hub copies 3, and 1,500 of the last queue.
    const queues = { source2: 3, source5: 3, mirror2: 3, source1200: 1_500 };
    const fresh = (queue: string) => Number(/\d+/.exec(queue));
    const publish = (queue: string, count: number) =>
      Promise.all(Array.from({ length: count }, () => jetstream(site.connection).publish(queue, "x")));
    const [store, backup, reverted] = ["site", "backup", "reverted"].map((each) => `${fixture.folder}/${each}`);
    const exchange = async (keepAs: string, replacement = keepAs) => {
      await site.kill();
      cpSync(store!, keepAs, { recursive: true });
      rmSync(store!, { recursive: true });
      cpSync(replacement, store!, { recursive: true });
      await site.start();
    };
    for (const name of Object.keys(queues)) {
      await site.add({ name, retention: "workqueue" });
      const origin = { name, domain: "site" };
      await hub.add({ name, ...name.startsWith("mirror") ? { mirror: origin } : { sources: [origin] } });
      await site.until(name, "consumer_count", 1);
    }
    await hub.kill(true);
    await exchange(backup!);
    // The new messages are published first, so that their times are those of a clock that was behind.
    for (const name of Object.keys(queues)) await publish(name, fresh(name));
    await exchange(reverted!, backup);
    await hub.start();
    for (const [name, count] of Object.entries(queues)) await publish(name, count);
    for (const [name, count] of Object.entries(queues)) await hub.until(name, "messages", count);
    await hub.kill(true);
    await exchange(`${fixture.folder}/lost`, reverted);

    await hub.start();
    for (const name of ["source2", "source5"]) await hub.until(name, "messages", 3 + fresh(name));
    const { streams } = await jetstreamManager(hub.connection);
    for (const name of ["mirror2", "source1200"]) {
      const hasStopped = async () => /nothing shows/.test(JSON.stringify(await streams.info(name))) || undefined;
      await eventually(hasStopped, `the error of ${name}`);
      await site.until(name, "messages", fresh(name));
    }
  });
}

for (const [version, path] of Object.entries(versions)) {
  if (!isAtLeast(path, 15)) continue;
  for (const isOwnOrigin of [true, false]) {
    const name = `a source ${
      isOwnOrigin ? "on" : "of"
    } nats-server (${version}) knows a recreated origin by its identity`;
    scenario(name, async (fixture) => {
      const { hub, site } = await connected(fixture, path, STREAM_API);
      const [origin, copy] = isOwnOrigin ? [hub, site] : [site, hub];
      const { streams, consumers } = await jetstreamManager(origin.connection);
      const publish = async (count: number) => {
        for (let i = 0; i < count; i++) await jetstream(origin.connection).publish("o", "x");
      };
      const create = async (count: number) => {
        // The limit refuses the consumers of a survey.
        await origin.add({ name: "O", subjects: ["o"], max_consumers: isOwnOrigin ? -1 : 1 });
        await consumers.add("O", { durable_name: "w", ack_policy: "explicit" });
        await publish(count);
      };
      await create(2);
      await copy.add({ name: "C", sources: [{ name: "O", domain: origin.name }] });
      await copy.until("C", "messages", 2);
      await copy.kill(true);
      await streams.delete("O");
      await create(3);
      await copy.start();
      await copy.until("C", "messages", 5);
    });
  }
}
