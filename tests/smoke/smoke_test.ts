/**
 * The smoke test of the server's core; see `subject.ts` for its command line. It runs on every release platform, so it
 * uses no shell, no signal but SIGKILL and only relative paths in configuration files.
 */
import assert from "node:assert/strict";
import { wsconnect } from "@nats-io/transport-node";
import { AWKWARD_NAMES } from "../support/store/awkward_names.ts";
import { eventually } from "../support/deadline.ts";
import { freePorts } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { consume, copyCertificates, createStream, messageCount, open, publish, TIMEOUT } from "./clients.ts";
import { launch, verifiesClients } from "./subject.ts";

/** The STAN client cannot send a subject outside ASCII. */
const CHANNELS = AWKWARD_NAMES.filter((name) => /^\p{ASCII}+$/u.test(name));
/** Every platform refuses these before a commit. */
const REFUSED_CHANNELS = ["x".repeat(256), "server.dat", "clients.dat"];
const NODES = ["a", "b", "c"];
const ROUTE_TLS = 'tls { cert_file: "server.pem", key_file: "server.key", ca_file: "authority.pem", timeout: 30 }';

scenario("the binary prints its version", async (test) => {
  const process = test.launch(["-v"], launch);
  assert.equal(await process.exit(), 0);
  assert.match(await process.output, /^nats-streaming-server version 0\.25\.6/);
});

scenario("a standalone server keeps STAN and JetStream messages across a kill and a restart", async (test) => {
  const args = ["-js", "-store", "file", "-dir", "data", "-m", "-1"];
  const first = await test.server(args, launch);
  const publisher = await test.client(first.url, "publisher");
  await publisher.publishMany("foo", 3);
  for (const name of CHANNELS) await publisher.publish(name, name);
  for (const name of REFUSED_CHANNELS) await assert.rejects(publisher.publish(name, name), /cannot be stored/);
  publisher.abandon();
  const before = await open(test, first.url);
  await createStream(before, 1);
  await publish(before, ["one", "two"]);
  await first.server.kill();

  const second = await test.server(args, launch);
  const reader = await test.client(second.url, "reader");
  const subscription = await reader.subscribe("foo", { start: "first" });
  assert.deepEqual((await subscription.take(3)).map(({ text }) => text), ["1", "2", "3"]);
  for (const name of CHANNELS) {
    assert.equal((await (await reader.subscribe(name, { start: "first" })).next()).text, name);
  }
  assert.deepEqual(await consume(await open(test, second.url), 2), ["one", "two"]);
  const page = await (await fetch(`${await second.server.monitorUrl()}/streaming/serverz`)).json();
  assert.equal(page.total_msgs, 5 + CHANNELS.length);
});

scenario("a WebSocket client publishes and consumes", async (test) => {
  const [port] = freePorts(1);
  Deno.writeTextFileSync(`${test.folder}/ws.conf`, `websocket { listen: "127.0.0.1:${port}", no_tls: true }`);
  await test.server(["-js", "-c", "ws.conf"], launch);
  const connection = await wsconnect({ servers: `ws://127.0.0.1:${port}`, reconnect: false, timeout: TIMEOUT });
  test.closeAtEnd(connection);
  const texts = ["small", "large".repeat(100_000)];
  await createStream(connection, 1);
  await publish(connection, texts);
  assert.deepEqual(await consume(connection, 2), texts);
});

scenario(`three nodes with ${verifiesClients ? "TLS" : "plain"} routes survive the leader's kill`, async (test) => {
  configureCluster(test, verifiesClients ? ROUTE_TLS : "");
  const start = (name: string) => test.launch(["-js", "-c", `${name}.conf`], launch);
  const nodes = new Map(NODES.map((name) => [name, start(name)]));
  const leader = await Promise.any([...nodes].map(([name, node]) => node.leads().then(() => name)));
  const follower = nodes.get(NODES.find((name) => name !== leader)!)!;
  const connection = await open(test, await follower.natsUrl());
  await eventually(() => createStream(connection, 3).then(() => true, () => undefined), "the stream's creation");
  await publish(connection, ["before"]);

  await nodes.get(leader)!.kill();
  await publish(connection, ["after"]);

  const restarted = start(leader);
  await eventually(async () => await messageCount(restarted) === 2 || undefined, "the restarted node's catch-up");
  assert.deepEqual(await consume(connection, 2), ["before", "after"]);
});

if (!verifiesClients) {
  scenario("TLS routes are refused with the reason", async (test) => {
    configureCluster(test, ROUTE_TLS);
    const node = test.launch(["-c", "a.conf"], launch);
    assert.equal(await node.exit(), 1);
    assert.match(node.tail(), /needs Deno 2\.9 or later/);
  });
}

function configureCluster(test: Scenario, tls: string): void {
  copyCertificates(test);
  const ports = freePorts(NODES.length);
  const routes = ports.map((port) => `nats://127.0.0.1:${port}`);
  for (const [i, name] of NODES.entries()) {
    Deno.writeTextFileSync(
      `${test.folder}/${name}.conf`,
      `listen: "127.0.0.1:-1"
      http: "127.0.0.1:${freePorts(1)[0]}"
      cluster {
        name: smoke, listen: "127.0.0.1:${ports[i]}", routes: ${JSON.stringify(routes.toSpliced(i, 1))}
        ${tls}
      }
      streaming {
        store: file, dir: "${name}-store"
        cluster { node_id: ${name}, peers: ${JSON.stringify(NODES.toSpliced(i, 1))}, log_path: "${name}-log" }
      }`,
    );
  }
}
