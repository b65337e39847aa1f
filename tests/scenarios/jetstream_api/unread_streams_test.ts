/** A server without JetStream does not rebuild the index of its streams, so it must not append to them. */
import assert from "node:assert/strict";
import { VirtualServers } from "../../support/virtual/virtual_servers.ts";
import { RawClient } from "./virtual_jetstream.ts";

Deno.test("a restore and a requeue are refused for a stream that was not read at the start", async () => {
  const servers = new VirtualServers();
  const client = new RawClient(servers.net, servers.clock);
  const start = async (...args: string[]) => {
    const server = servers.start("a", ["-store", "file", "-dir", "/store", ...args]);
    await servers.pass(server.started);
    await servers.clock.advance(100);
    return server;
  };
  const admin = (command: string, request: object) =>
    client.json(`_STAN.admin.test-cluster.${command}`, `${JSON.stringify(request)}\n`);

  let server = await start("-js");
  await client.createStream({ name: "S", subjects: ["s.*"], discard: "new", max_msgs: 1 });
  await client.createStream({ name: "DEAD", subjects: ["dead.*"] });
  await client.json("s.a", "kept");
  const origin = ["Channel: $JS.S", "Sequence: 1", "Stream: S", "Subject: s.b"];
  await client.json("dead.jobs", "x", origin.map((field) => `Dead-Letter-${field}`));
  server.kill();

  server = await start();
  const [{ incarnation }] = (await admin("channel.ls", {})).channels;
  const restore = await admin("restore.messages", { channel: "$JS.S", incarnation, last_seq: 1 });
  assert.match(restore.error, /"S" has not been read/);
  assert.match((await admin("channel.requeue", { channel: "$JS.DEAD", up_to: 1 })).error, /has not been read/);
  server.kill();

  server = await start("-js");
  assert.deepEqual([await client.countIn("S"), await client.countIn("DEAD")], [1, 1]);
  server.kill();
});
