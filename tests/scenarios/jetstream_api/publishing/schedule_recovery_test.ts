/** Schedules survive what drops or replaces the messages that record them: compaction, summaries and loads. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { threeNodes, virtualTest } from "../virtual_jetstream.ts";

const CONFIG = { name: "S", subjects: ["s.*", "t", "bulk"], allow_msg_schedules: true };
const MEGABYTE = "x".repeat(1_000_000);
const encoder = new TextEncoder();

function schedule(pattern: string): string[] {
  return [`Nats-Schedule: ${pattern}`, "Nats-Schedule-Target: t"];
}

async function lastAfter(server: StandaloneStreams, time: number): Promise<number> {
  await server.servers.clock.advance(time);
  return (await server.state("S")).last_seq;
}

Deno.test("a recurring schedule keeps its next time when its firing is compacted away", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", CONFIG);
  await server.request("s.1", "", schedule("@every 1m"));
  assert.equal(await lastAfter(server, 61_000), 2);
  await server.request("t", "", ["Nats-Rollup: sub"]);
  for (let i = 0; i < 8; i++) await server.request("bulk", MEGABYTE, ["Nats-Rollup: sub"]);
  await server.servers.clock.advance(5_000);
  await server.restart("power loss", new SeededRandom(1));
  assert.deepEqual([await lastAfter(server, 45_000), await lastAfter(server, 15_000)], [11, 12]);
  await server.stop();
});

Deno.test("schedules are recovered from the summary of a large stream", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", CONFIG);
  for (const subject of ["s.1", "s.2"]) await server.request(subject, "", schedule("@every 1m"));
  for (let i = 0; i < 68; i++) await server.request("bulk", MEGABYTE);
  await server.restart("stop");
  await server.api("STREAM.PURGE.S", { filter: "s.2" });
  assert.deepEqual([await lastAfter(server, 50_000), await lastAfter(server, 15_000)], [70, 71]);
  await server.restart("kill");
  assert.deepEqual([await lastAfter(server, 45_000), await lastAfter(server, 15_000)], [71, 72]);
  await server.stop();
});

Deno.test("a schedule that is due on a full disk fires once when there is space", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", CONFIG);
  const at = new Date(Number(server.servers.clock.wall() / 1_000_000n) + 2_000);
  await server.request("s.1", MEGABYTE, schedule(`@at ${at.toISOString()}`));
  server.disk.capacity = 0;
  assert.equal(await lastAfter(server, 5_000), 1);
  server.disk.capacity = Infinity;
  assert.equal(await lastAfter(server, 5_000), 2);
  assert.deepEqual((await server.messages("S")).map(({ subject }) => subject), ["t"]);
  await server.stop();
});

virtualTest("a loaded stream continues its schedules", threeNodes, async (cluster) => {
  const { harness, clock, client } = cluster;
  const inAnHour = new Date(Number(clock.wall() / 1_000_000n) + 3_600_000).toISOString();
  const stored: [subject: string, ...lines: string[]][] = [
    ["s.recurring", ...schedule("@every 1s")],
    ["s.recurring", ...schedule("@every 2h")],
    ["t", "Nats-Scheduler: s.recurring", `Nats-Schedule-Next: ${inAnHour}`],
    ["s.fired", ...schedule("@at 2001-01-01T00:00:00Z")],
    ["t", "Nats-Scheduler: s.fired", "Nats-Schedule-Next: purge"],
    ["s.overdue", ...schedule("@at 2001-01-01T00:00:00Z")],
  ];
  const timestamp = clock.wall() - 86_400_000_000_000n;
  const messages = stored.map(([subject, ...lines], i) => ({
    ...{ sequence: i + 1, timestamp, subject: encoder.encode(subject), payload: encoder.encode(subject) },
    headers: encoder.encode(["NATS/1.0", ...lines, "", ""].join("\r\n")),
  }));
  const loaded = { config: CONFIG, messages, created: timestamp, first: 1, last: 0, lastTimestamp: 0n, consumers: [] };
  const loading = (await harness.leader()).server!.jetstream!.loaderOf().load(loaded);
  await clock.advance(3_000);
  assert.equal(await loading, undefined);
  const { message } = await client.api("STREAM.MSG.GET.S", { last_by_subj: "t" });
  assert.deepEqual([message.seq, atob(message.data)], [7, "s.overdue"]);
  const { state } = await client.api("STREAM.INFO.S", { subjects_filter: ">" });
  assert.deepEqual(state.subjects, { "s.recurring": 1, t: 3 });
});
