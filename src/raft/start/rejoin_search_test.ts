/** How a node that has lost its state searches for its cluster. */
import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { JoinReply } from "../members/join_request.ts";
import type { Presence } from "../members/mod.ts";
import { rejoin } from "./rejoin.ts";

const LEADER = presence("b", { identity: "i", leader: "b", members: "a=a0" });
const ACCEPTED = { error: "", code: "" };

/** Returns the time at which the search of node a has ended, and its result. */
async function search(present: Presence[], reply?: typeof ACCEPTED, { identity = "i", isStopped = false } = {}) {
  const [clock, log, reported] = [new VirtualClock(), new RecordingLog(), [] as string[]];
  let result = "";
  const end = (text: string) => result = `${clock.now()} ${text}`;
  const directory = {
    ...{ stateLoss: { text: "lost", remedy: "Remedy", identity }, member: { nodeId: "a", removedAt: 0 } },
    report: { disagreed: (text: string) => reported.push(text) },
    renew: (_incarnation: string, identity: string) => end(`renewed in ${identity}`),
  };
  const response = reply ? { kind: "reply", payload: JoinReply.encode({ ...reply, identity }) } : { kind: "timeout" };
  rejoin(directory as never, {
    ...{ clock, log, clusterId: "t", boot: "a!", random: new SeededRandom(1), stopped: () => isStopped },
    ...{ discovery: scriptedDiscovery(clock, present), bus: { request: () => response } as never },
  }).catch(({ message }) => end(message.replace(/^lost; (.*)\. Remedy$/, "$1")));
  await clock.advance(20_000);
  assert.deepEqual([reported, log.lines], [["lost"], ["WRN lost: looking for the other nodes of this cluster"]]);
  return result;
}

Deno.test("the leader's acceptance or refusal ends the search at once, and so does a stop", async () => {
  assert.equal(await search([LEADER], ACCEPTED), "0 renewed in i");
  assert.equal(await search([LEADER], { error: "no", code: "refused" }), "0 no");
  assert.equal(await search([LEADER], ACCEPTED, { isStopped: true }), "0 stopped while starting");
});

Deno.test("a leader that cannot accept the node yet is asked for ten seconds", async () => {
  assert.equal(await search([LEADER], { error: "later", code: "retry" }), "10000 later");
  assert.equal(await search([LEADER]), '10000 node "b" leads, but did not reply to the join request');
  const unbound = { ...LEADER, members: "a=" };
  assert.equal(await search([unbound], ACCEPTED), '10000 node "b" leads, but does not know yet which node a was');
});

Deno.test("without a leader, the refusal says which nodes respond", async () => {
  const [b, c] = ["b", "c"].map((id) => presence(id, { identity: "i", leader: "d" })) as [Presence, Presence];
  assert.match(await search([b]), /^10400 of its cluster b responds, but nobody leads/);
  assert.match(await search([c, b]), /^10400 of its cluster b, c respond, but nobody leads/);
  assert.equal(await search([presence("b")]), "2000 no other node of its cluster responds");
  assert.match(await search([{ ...LEADER, identity: "j" }]), /^2000 node "b" .* \(identity j, this node was of i\)$/);
});

Deno.test("a node without an identity belongs to the only cluster that lists it", async () => {
  const other = presence("c", { identity: "j", members: "c=c0" });
  assert.equal(await search([other, LEADER], ACCEPTED, { identity: "" }), "2000 renewed in i");
  const listing = { ...other, members: "a=a0" };
  assert.match(await search([listing, LEADER], ACCEPTED, { identity: "" }), /^2000 no file names its cluster/);
});
