/**
 * Numbers on the hot path must stay small integers in V8. Once a field has held a double, all arithmetic on it is
 * slower until the process exits. V8 traces each change of a field's representation.
 */
import assert from "node:assert/strict";
import { Cluster } from "../support/processes/cluster.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { isOwnServer, type ServerProcess, sourceCommand } from "../support/processes/server_process.ts";

const TRACING = sourceCommand().map((arg) => arg.startsWith("--v8-flags=") ? `${arg},--trace-generalization` : arg);

/** Where each message's offsets, sequences and log indexes are kept. */
const BUSY = [
  ...["messages/publish_request", "operations/message_packer", "bytes/varint"].map((name) => `protocol/${name}.ts`),
  ...["embedded/bus/in_process_bus", "client/output_buffer"].map((name) => `nats/${name}.ts`),
  ...["slice", "held_messages", "tail"].map((name) => `store/file/messages/${name}.ts`),
  ...["core/outbox", "core/progress", "core/replication", "log/wal"].map((name) => `raft/${name}.ts`),
];
/** Times are floating-point numbers. */
const TIMES = new Set(["maintain"]);

/** Returns the fields of {@link BUSY} files that changed from small integers to doubles, with their locations. */
async function spoiltFields(server: ServerProcess): Promise<string[]> {
  for (const file of BUSY) assert.ok(Deno.statSync(new URL(`../../src/${file}`, import.meta.url)).isFile);
  await server.terminate();
  const output = await server.output;
  assert.match(output, /^\[generalizing\]/m, "the engine tells");
  const changes = output.matchAll(/^\[generalizing\](.*?):s\{.*\}->d\{.*\[\W?(\S*)\+\d+ at .*\/src\/(.*?):\d+\]$/gm);
  return [...changes].filter(([, , method, file]) => BUSY.includes(file!) && !TIMES.has(method!)).map(
    ([, field, method, file]) => `${field} in ${method}, ${file}`,
  );
}

/** Three messages to a new subscriber, and some more to one that reads them from the store. */
async function talk(fixture: Scenario, url: string, name: string): Promise<void> {
  const client = await fixture.client(url, name);
  const live = await client.subscribe("orders", { manualAcks: false });
  await client.publishMany("orders", 3);
  await live.take(3);
  const stored = await client.subscribe("orders", { start: "first" });
  await stored.take(3);
  await client.publishMany("orders", 3);
  await live.take(3);
  await client.close();
}

const options = { ignore: !isOwnServer };

scenario("a standalone server keeps hot-path fields as small integers, after a restart too", async (fixture) => {
  for (const name of ["first", "second"]) {
    const { server, url } = await fixture.server(["-store", "file", "-dir", "data"], { command: TRACING });
    await talk(fixture, url, name);
    assert.deepEqual(await spoiltFields(server), []);
  }
}, options);

scenario("cluster nodes keep hot-path fields as small integers", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded", { command: TRACING });
  await talk(fixture, cluster.url, "client");
  for (const { process } of cluster.nodes.values()) assert.deepEqual(await spoiltFields(process), []);
}, options);
