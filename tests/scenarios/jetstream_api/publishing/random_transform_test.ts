/** The function `random` in the subject transforms of streams. */
import assert from "node:assert/strict";
import { holdUpgrade, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const RULE = { src: "in", dest: "out.{{random(4)}}" };
const ALL = ["out.0", "out.1", "out.2", "out.3"];

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  virtualTest(`equal messages spread over all numbers, ${where}`, start, async ({ client, clock }) => {
    const republished = ALL.map((subject) => client.collect(subject));
    await client.createStream({ name: "OWN", subjects: ["in"], subject_transform: RULE });
    await client.createStream({ name: "PLAIN", subjects: ["p"], republish: { ...RULE, src: "p" } });
    await client.createStream({ name: "COPY", mirror: { name: "PLAIN", subject_transforms: [{ ...RULE, src: "p" }] } });
    for (let i = 0; i < 60; i++) for (const subject of ["in", "p"]) await client.json(subject, "same");
    await clock.advance(3_000);
    for (const stream of ["OWN", "COPY"]) {
      const { state } = await client.api(`STREAM.INFO.${stream}`, { subjects_filter: ">" });
      assert.deepEqual([state.messages, Object.keys(state.subjects).sort()], [60, ALL], stream);
    }
    assert.ok(republished.every((messages) => messages.length > 0));
  });
}

virtualTest("a new leader does not store a transformed publish again", threeNodes, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "S", subjects: ["in"], subject_transform: RULE });
  for (let i = 0; i < 20; i++) await client.json("in", "same");
  assert.equal((await client.api("STREAM.LEADER.STEPDOWN.S")).success, true);
  await clock.advance(5_000);
  assert.equal(await client.countIn("S"), 20);
});

virtualTest("the function waits until every node has it", threeNodes, async (servers) => {
  await holdUpgrade(servers);
  const { error } = await servers.client.api("STREAM.CREATE.S", {
    name: "S",
    subjects: ["in"],
    subject_transform: RULE,
  });
  assert.match(error.description, /random\(4\)/);
});
