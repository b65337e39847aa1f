/** The origin of a mirror or source is deleted and created again, and passes its former sequences unobserved. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const ORIGIN = { name: "O", subjects: ["o.*"] };
/** Long enough for a copy to miss heartbeats and to reconnect. */
const RECONNECT = 20_000;

async function fill({ client, clock }: VirtualJetStream, config: object, payloads: readonly string[]): Promise<void> {
  await clock.advance(10);
  await client.api("STREAM.DELETE.O");
  await client.createStream({ ...ORIGIN, ...config });
  for (const payload of payloads) await client.json("o.a", payload);
}

async function payloadsOf({ client }: VirtualJetStream, stream: string): Promise<string> {
  let payloads = "";
  for (let seq = 1;;) {
    const { message } = await client.api(`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
    if (message === undefined) return payloads;
    payloads += atob(message.data);
    seq = message.seq + 1;
  }
}

for (const [start, retention] of [[standalone, "limits"], [threeNodes, "workqueue"]] as const) {
  virtualTest(`a source copies a recreated ${retention} stream from its beginning`, start, async (servers) => {
    const { client, clock } = servers;
    await fill(servers, { retention }, ["a", "b", "c"]);
    await client.createStream({ name: "C", sources: [{ name: "O", opt_start_seq: 2 }] });
    await clock.advance(500);
    await fill(servers, { retention }, ["d", "e", "f", "g"]);
    await clock.advance(RECONNECT);
    assert.equal(await payloadsOf(servers, "C"), "bcdefg");
    await fill(servers, { retention }, ["h"]);
    await clock.advance(RECONNECT);
    await servers.restart();
    await client.json("o.a", "i");
    await clock.advance(RECONNECT);
    assert.equal(await payloadsOf(servers, "C"), "bcdefghi");
    assert.equal(await client.countIn("O"), retention === "limits" ? 2 : 0);
  });
}

virtualTest("a mirror reports a recreated origin, unless that continues its sequences", standalone, async (servers) => {
  const { client, clock } = servers;
  await fill(servers, {}, ["a", "b"]);
  await client.createStream({ name: "M", mirror: { name: "O" } });
  await clock.advance(500);
  await fill(servers, {}, ["c", "d", "e"]);
  await clock.advance(RECONNECT);
  const { mirror } = await client.api("STREAM.INFO.M");
  assert.match(mirror.error.description, /recreated after message 2: keep this mirror for its messages/);
  await fill(servers, { first_seq: 3 }, ["f"]);
  await clock.advance(RECONNECT);
  assert.equal(await payloadsOf(servers, "M"), "abf");
});

virtualTest("a source keeps its position in a mirror that was rebuilt", standalone, async (servers) => {
  const { client, clock } = servers;
  await fill(servers, {}, ["a", "b"]);
  await client.createStream({ name: "C", sources: [{ name: "M" }] });
  for (const payload of ["c", "d"]) {
    await client.api("STREAM.DELETE.M");
    await client.createStream({ name: "M", mirror: { name: "O" } });
    await client.json("o.a", payload);
    await clock.advance(RECONNECT);
  }
  assert.equal(await payloadsOf(servers, "C"), "abcd");
});

Deno.test("a source copies a recreated origin once, with a kill at every disk access", async () => {
  const server = await new StandaloneStreams().start();
  const { clock } = server.servers;
  await server.set("CREATE", { name: "C", sources: [{ name: "O" }] });
  for (const payloads of ["abc", "de"]) {
    await server.api("STREAM.DELETE.O");
    await server.set("CREATE", ORIGIN);
    for (const payload of payloads) await server.request("o.a", payload);
    if (payloads === "abc") await clock.advance(2_000);
  }
  const kills: MemoryFiles[] = [];
  server.disk.onCall = () => void kills.push(server.disk.afterKill());
  await clock.advance(RECONNECT);
  server.disk.onCall = undefined;
  await server.stop();
  assert.ok(kills.length > 3);
  for (const disk of kills) {
    const restarted = await new StandaloneStreams(disk).start();
    await restarted.servers.clock.advance(1_000);
    assert.equal((await restarted.messages("C")).map(({ data }) => atob(data)).join(""), "abcde");
    await restarted.stop();
  }
});
