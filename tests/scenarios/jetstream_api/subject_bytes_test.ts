/** Subject transforms work on the UTF-8 bytes of a subject, as nats-server's do. */
import assert from "node:assert/strict";
import { holdUpgrade, type RawClient, standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

const PARTITIONED = "{{partition(1000,1)}}.{{wildcard(1)}}";

/** FNV-1a. */
function partitionOf(units: Iterable<number>): number {
  let hash = 0x811c9dc5;
  for (const unit of units) hash = Math.imul(hash ^ unit, 0x01000193);
  return (hash >>> 0) % 1_000;
}

async function lastSubjectOf(client: RawClient, stream: string): Promise<string> {
  return (await client.api(`STREAM.MSG.GET.${stream}`, { last_by_subj: ">" })).message.subject;
}

virtualTest("streams, sources and republishing partition a key by its bytes", standalone, async ({ client, clock }) => {
  const rule = (prefix: string) => ({ src: "städte.*", dest: `${prefix}.${PARTITIONED}` });
  await client.createStream({ name: "own", subjects: ["own.*"], subject_transform: { ...rule("ü"), src: "own.*" } });
  await client.createStream({ name: "origin", subjects: ["städte.*"], republish: rule("again") });
  await client.createStream({ name: "again", subjects: ["again.>"] });
  await client.createStream({ name: "copy", sources: [{ name: "origin", subject_transforms: [rule("copy")] }] });
  for (const key of ["miller", "köln", "東京", "😀"]) {
    for (const prefix of ["own", "städte"]) await client.json(`${prefix}.${key}`, "x");
    await clock.advance(100);
    const rest = `${partitionOf(new TextEncoder().encode(key))}.${key}`;
    for (const [stream, prefix] of [["own", "ü"], ["again", "again"], ["copy", "copy"]] as const) {
      assert.equal(await lastSubjectOf(client, stream), `${prefix}.${rest}`);
    }
  }
});

virtualTest("functions count bytes, and a delimiter may be any character", standalone, async ({ client }) => {
  const transform = { src: "s.*.*", dest: "{{left(1,3)}}.{{split(2,à)}}" };
  await client.createStream({ name: "S", subjects: ["s.*.*"], subject_transform: transform });
  await client.json("s.köln.aàé", "x");
  assert.equal(await lastSubjectOf(client, "S"), "kö.a.é");
});

virtualTest("a key keeps its earlier partition until every node is upgraded", threeNodes, async (servers) => {
  const { client, clock } = servers;
  const upgrade = await holdUpgrade(servers);
  await client.createStream({ name: "S", subjects: ["s.*"], subject_transform: { src: "s.*", dest: PARTITIONED } });
  await client.json("s.ö", "x");
  assert.equal(await lastSubjectOf(client, "S"), `${partitionOf([0xf6])}.ö`);
  upgrade();
  await clock.advance(1_000);
  await client.json("s.ö", "x");
  assert.equal(await lastSubjectOf(client, "S"), `${partitionOf([0xc3, 0xb6])}.ö`);
});
