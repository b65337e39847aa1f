/** What a server does with a restore whose command vanishes, or that fills the disk. */
import assert from "node:assert/strict";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../../src/server/admin/mod.ts";
import { CLUSTER } from "../../../simulation/servers/simulated_node.ts";
import { VirtualServers } from "../../../support/virtual/virtual_servers.ts";
import { type Json, RawClient, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const COUNT = 8_000;
/** A copied message with a subject, 100 bytes and a timestamp. */
const MESSAGE = `\x6d\0\0\0\x12\x03s.a\x22\x64${"x".repeat(100)}\x28\x01`;
/** A record of consecutive messages from sequence 1 on. */
const MESSAGES = "\x01\0\0\0\0\0\0\0" + MESSAGE.repeat(COUNT);

async function started() {
  const servers = new VirtualServers();
  const server = servers.start("a", ["-js", "-sd", "/store"]);
  await servers.pass(server.started);
  await servers.clock.advance(100);
  const client = new RawClient(servers.net, servers.clock);
  const admin = (command: string, request: object, bytes = "") =>
    client.json(`_STAN.admin.test-cluster.${command}`, `${JSON.stringify(request)}\n${bytes}`);
  const channels = async () => (await admin("channel.ls", {})).channels.map(({ name }: Json) => name);
  /** Sends the first `count` requests that load a stream, and returns the last reply. */
  const load = async (restore: string, count: number): Promise<Json> => {
    const head = JSON.stringify({ config: { name: "S", subjects: ["s.*"] }, last_seq: COUNT });
    const records = [["head", head], ["messages", MESSAGES], ["end", ""], ["finish", ""]].slice(0, count);
    let reply: Json;
    for (const [part, [record, bytes]] of records.entries()) {
      do reply = await admin("restore.stream", { restore, channel: "$JS.S", record, part }, bytes); while (reply.busy);
      if (reply.error !== undefined) break;
    }
    return reply;
  };
  return { server, clock: servers.clock, client, admin, channels, load };
}

Deno.test("a vanished restore leaves only the channels that somebody else has written to", async () => {
  const { server, clock, client, admin, channels, load } = await started();
  for (const [job, channel] of [["gone", "unused"], ["gone", "used"], ["ended", "whole"]]) {
    await admin("restore.channel", { job, channel, after: 0 });
  }
  await admin("restore.messages", {
    channel: "used",
    last_seq: 0,
    incarnation: (await admin("channel.info", { channel: "used" })).channel.incarnation,
  }, "\0\0\0\0");
  await admin("restore.job", { job: "ended", end: true });
  await load("gone", 3);
  assert.deepEqual((await admin("restore.job", {})).unfinished, [{ name: "unused" }]);
  assert.deepEqual([(await channels()).length, (await client.api("STREAM.NAMES")).total], [4, 0]);
  await clock.advance(31_000);
  assert.deepEqual((await channels()).sort(), ["used", "whole"]);
  server.kill();
});

for (
  const [where, start, id] of [["a server", standalone, "test-cluster"], ["a cluster", threeNodes, CLUSTER]] as const
) {
  virtualTest(`${where} deletes the channels of a restore that vanished before its restart`, start, async (servers) => {
    const { client, clock } = servers;
    const admin = (command: string, request: object, bytes = "") =>
      client.json(`_STAN.admin.${id}.${command}`, `${JSON.stringify(request)}\n${bytes}`);
    const append = async (channel: string, job?: string) => {
      const { incarnation, last_seq } = (await admin("channel.info", { channel })).channel;
      const reply = await admin("restore.messages", { channel, incarnation, last_seq, job }, MESSAGE);
      assert.deepEqual([reply.error, reply.shared_since], [undefined, undefined]);
    };
    const jobs = [["gone", "unused"], ["gone", "used"], ["ended", "whole"], ["resumed", "late"]] as const;
    for (const [job, channel] of jobs) {
      await admin("restore.channel", { job, channel, after: 0 });
      await append(channel, job);
    }
    await admin("restore.job", { job: "ended", end: true });
    await append("whole", "ended");
    await servers.restart();
    await append("used");
    await admin("restore.job", { job: "resumed", end: true });
    assert.deepEqual((await admin("restore.job", {})).unfinished, [{ name: "unused" }]);
    // No request tells this leader of the restore.
    await servers.restart();
    await clock.advance(31_000);
    const { channels } = await admin("channel.ls", {});
    assert.deepEqual(channels.map(({ name }: Json) => name).sort(), ["late", "used", "whole"]);
  });
}

Deno.test("a restore that fills the disk is refused, leaves nothing and can be repeated", async () => {
  const { server, clock, client, channels, load } = await started();
  server.disk.capacity = 300_000;
  assert.match((await load("first", 4)).error, /no space left/);
  server.disk.capacity = Infinity;
  await clock.advance(5_000);
  assert.deepEqual(await channels(), []);
  assert.equal((await load("second", 4)).error, undefined);
  assert.equal(await client.countIn("S"), COUNT);
  server.kill();
});
