/** Message ids are compared by their bytes, as nats-server compares them. */
import assert from "node:assert/strict";
import { readPublishConditions } from "../../../../src/protocol/jetstream/core.ts";
import { holdUpgrade, type RawClient, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const IDS = ["a", "a\u3000", "\u00a0a", "\u3000", "b\ufffd", "é"];

async function duplicatesAmong(client: RawClient, ids: readonly string[]): Promise<string[]> {
  const duplicates = [];
  for (const id of ids) if ((await client.json("S", "x", [`Nats-Msg-Id: ${id}`])).duplicate) duplicates.push(id);
  return duplicates;
}

Deno.test("ids that are not UTF-8 differ from each other, and from every text", () => {
  const idOf = (field: string) => {
    const block = Uint8Array.from(`NATS/1.0\r\nA: \xe2\r\nNats-Msg-Id:${field}\r\n\r\n`, (each) => each.charCodeAt(0));
    return readPublishConditions(block, 0, block.length)?.id;
  };
  const fields = [" b\xe9", " b\xe8", " b\xc3\xa9", " b\xef\xbf\xbd", " \x80\x81", " \x90\x91", " \x80:\x81", " b"];
  assert.equal(new Set(fields.map(idOf)).size, fields.length);
  assert.equal(idOf("b\xe9"), idOf(" b\xe9"));
  assert.equal(idOf(" b\xc3\xa9"), "bé");
});

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  virtualTest(`only an equal id makes a duplicate, also after a restart, ${where}`, start, async (servers) => {
    const { client } = servers;
    await client.createStream({ name: "S" });
    assert.deepEqual(await duplicatesAmong(client, IDS), []);
    await servers.restart();
    assert.deepEqual(await duplicatesAmong(client, IDS), IDS);
    await client.json("S", "x", ["Nats-Msg-Id: z\u3000"]);
    assert.equal((await client.json("S", "x", ["Nats-Expected-Last-Msg-Id: z\u3000"])).error, undefined);
  });
}

virtualTest("ids are compared as before until every node is upgraded", threeNodes, async (servers) => {
  const { client, clock } = servers;
  const upgrade = await holdUpgrade(servers);
  await client.createStream({ name: "S" });
  assert.deepEqual(await duplicatesAmong(client, ["a", "a\u3000"]), ["a\u3000"]);
  upgrade();
  await clock.advance(1_000);
  assert.deepEqual(await duplicatesAmong(client, ["b", "b\u3000"]), []);
});
