/** A hub mirrors and sources the streams of a site over a leaf connection. One of the two is a real nats-server. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { eventually } from "../support/deadline.ts";
import { versions } from "../support/processes/go_mesh.ts";
import { isAtLeast, Peer } from "../support/processes/leaf_peer.ts";
import { freePort } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";

/** Each round of messages is larger than the first flow control window. */
const ROUND = 150;
const FILLER = " ".repeat(20_000);

async function publishRound(peer: Peer, stream: string, round: number): Promise<void> {
  const js = jetstream(peer.connection);
  for (let i = 1; i <= ROUND; i++) await js.publish(`${stream}.new`, `${round * ROUND + i}${FILLER}`);
}

async function assertRounds(peer: Peer, stream: string, rounds: number): Promise<void> {
  const count = rounds * ROUND;
  await peer.until(stream, "messages", count);
  const consumer = await jetstream(peer.connection).consumers.get(stream);
  const numbers: number[] = [];
  for await (const message of await consumer.fetch({ max_messages: count })) numbers.push(Number(message.string()));
  assert.deepEqual(numbers, Array.from({ length: count }, (_, i) => i + 1));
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
      const retaining = isAtLeast(path, 14) ? ["interest", "workqueue"] as const : [];
      const origins = ["limits", ...retaining] as const;
      const copies = ["limits-mirror", ...origins.map((name) => `${name}-copy`)];
      for (const name of origins) await site.add({ name, subjects: [`${name}.*`], retention: name });
      await hub.add({ name: "limits-mirror", mirror: { name: "limits", domain: "site" } });
      for (const name of origins) {
        const origin = { name, domain: "site" };
        await hub.add({ name: `${name}-copy`, ...(name === "interest" ? { mirror: origin } : { sources: [origin] }) });
      }
      for (const name of retaining) await site.until(name, "consumer_count", 1);
      const publish = (round: number) => Promise.all(origins.map((name) => publishRound(site, name, round)));
      const verify = async (rounds: number) => {
        for (const name of copies) await assertRounds(hub, name, rounds);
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
  if (!isAtLeast(path, 14)) continue;
  scenario(`a hub that is imported from nats-server (${version}) under load copies nothing twice`, async (fixture) => {
    const leafPort = freePort();
    const leaves = `host: 127.0.0.1, port: ${leafPort}`;
    const former = await new Peer(fixture, "hub", leaves, path).start();
    const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}" }]`;
    const site = await new Peer(fixture, "site", remotes, path).start();
    await site.add({ name: "Q", retention: "workqueue" });
    await former.add({ name: "C", sources: [{ name: "Q", domain: "site" }] });
    await site.until("Q", "consumer_count", 1);
    // nats-server asks for acks only when it is idle, or after 1,000 messages.
    let [count, isLoaded] = [0, true];
    const load = (async () => {
      while (isLoaded) await jetstream(site.connection).publish("Q", String(++count));
    })();
    const { streams } = await jetstreamManager(former.connection);
    await eventually(async () => (await streams.info("C")).state.messages > 20 || undefined, "the first copies");
    await former.kill();
    isLoaded = false;
    await load;
    const hub = await new Peer(fixture, "hub", leaves).start();
    await site.until("Q", "messages", 0);
    assert.equal((await (await jetstreamManager(hub.connection)).streams.info("C")).state.messages, count);
  });
}

for (const [version, path] of Object.entries(versions)) {
  if (!isAtLeast(path, 14)) continue;
  scenario(`a filtered source leaves the other subjects in a queue on nats-server (${version})`, async (fixture) => {
    const leafPort = freePort();
    const hub = await new Peer(fixture, "hub", `host: 127.0.0.1, port: ${leafPort}`).start();
    const remotes = `reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${leafPort}" }]`;
    const site = await new Peer(fixture, "site", remotes, path).start();
    for (const [name, filter] of [["part", "part.a"], ["whole", "whole.>"]] as const) {
      await site.add({ name, subjects: [`${name}.*`], retention: "workqueue" });
      for (const token of "aba") await jetstream(site.connection).publish(`${name}.${token}`);
      await hub.add({ name, sources: [{ name, domain: "site", filter_subject: filter }] });
    }
    await site.until("whole", "messages", 0);
    const { streams } = await jetstreamManager(hub.connection);
    const hasStopped = async () => /upgrade that server/.test(JSON.stringify(await streams.info("part"))) || undefined;
    if (!isAtLeast(path, 15)) await eventually(hasStopped, "the source's error");
    await site.until("part", "messages", isAtLeast(path, 15) ? 1 : 3);
  });
}
