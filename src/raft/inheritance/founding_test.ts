import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { sleep } from "../../ports/clock.ts";
import type { Presence } from "../members/mod.ts";
import { chooseDonor, claimOf, NO_CLAIM, OPEN, SETTLED } from "./claims.ts";
import { findFounders } from "./founding.ts";

function claimant(id: string, formerTerm = 1, formerIndex = 1): Presence {
  return presence(id, { inheritance: OPEN, formerTerm, formerIndex, formerMembers: "c,b,a" });
}

/** Node a stops after 13 seconds. */
async function found(...present: Presence[]): Promise<unknown[]> {
  const [clock, log] = [new VirtualClock(), new RecordingLog()];
  const [discovery, stopped] = [scriptedDiscovery(clock, present), () => clock.now() >= 13_000];
  const result = findFounders({ clock, log, self: claimant("a"), discovery, stopped })
    .catch(({ message }) => message).then((founders) => [founders, clock.now(), ...log.lines]);
  await clock.advance(14_000);
  return await result;
}

Deno.test("the donor has the most recent Go log, and is certain among a majority", () => {
  const members = ["c", "b", "a"];
  assert.equal(chooseDonor([presence("a")]), undefined);
  assert.deepEqual(chooseDonor([claimant("a"), presence("b")]), {
    nodeId: "a",
    members,
    missing: ["c", "b"],
    isCertain: false,
  });
  assert.deepEqual(chooseDonor([claimant("a"), claimant("b")]), {
    nodeId: "a",
    members,
    missing: ["c"],
    isCertain: true,
  });
  assert.equal(chooseDonor([claimant("a", 1, 9), claimant("b", 2, 4), claimant("c", 2, 3)])?.nodeId, "b");
});

Deno.test("a node claims its Go log only until the import", () => {
  const claim = (inheritance?: string) =>
    claimOf({ inheritance } as never, { last: { index: 5, term: 2 }, members: ["a", "b"] } as never);
  assert.deepEqual(claim(), { inheritance: 0, formerIndex: 0, formerTerm: 0, formerMembers: "" });
  assert.deepEqual(claim("open"), { inheritance: 1, formerIndex: 5, formerTerm: 2, formerMembers: "a,b" });
  assert.deepEqual(claim("ended"), { ...NO_CLAIM, inheritance: 2 });
});

Deno.test("all former members found a cluster at once, a majority after a wait, and a minority never", async () => {
  assert.deepEqual(await found(claimant("b"), claimant("c")), [["a", "b", "c"], 0]);
  assert.deepEqual(await found(claimant("b")), [["a", "b", "c"], 2020]);
  const [founders, at, ...lines] = await found();
  assert.deepEqual([founders, at, lines.length], [undefined, 13_070, 2]);
  assert.match(String(lines[0]), /Go cluster c, b, a is taken over .* waiting for c, b,/);
});

Deno.test("a node joins a cluster that knows of the import, and refuses one that began without it", async () => {
  assert.deepEqual(await found(presence("b", { identity: "i", inheritance: SETTLED })), [[], 150]);
  assert.match((await found(presence("b", { identity: "i", leader: "b" }))).join(), /^node "b" leads a cluster/);
  assert.equal((await found(presence("b", { identity: "i", leader: "c" })))[0], undefined);
});

Deno.test("the wait for an absent member ends after exactly two seconds, and is reported from then on", async () => {
  for (const present of [[claimant("b")], []]) {
    const [clock, log] = [new VirtualClock(), new RecordingLog()];
    let surveys = 0;
    const survey =
      async () => (surveys++, await sleep(clock, 2_000), new Map(present.map((each) => [each.nodeId, each])));
    const result = findFounders({
      clock,
      log,
      self: claimant("a"),
      discovery: { survey } as never,
      stopped: () => surveys > 0,
    });
    await clock.advance(3_000);
    assert.deepEqual([await result, log.lines.length], present.length > 0 ? [["a", "b", "c"], 0] : [undefined, 1]);
  }
});
