import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { foundersMembership } from "../core/mod.ts";
import type { Presence } from "../members/mod.ts";
import { LogComparison } from "./log_comparison.ts";

const distrusted = (id: string, lastTerm: number, lastIndex: number) =>
  presence(id, { identity: "i", distrusted: true, lastTerm, lastIndex });

/** Node a of a, b and c, whose distrusted log ends with entry 5 of term 2. */
function setUp(present: Presence[], lostSynced = false) {
  const [clock, log, trusted] = [new VirtualClock(), new RecordingLog(), [] as unknown[]];
  const raft = {
    ...{ leader: "", distrustsLog: true, trustLog: (end?: object) => trusted.push(end ?? "any") },
    status: () => ({ membership: { membership: foundersMembership(["a", "b", "c"]) } }),
  };
  const comparison = new LogComparison({
    ...{ clock, log, discovery: scriptedDiscovery(clock, present), stopped: () => false },
    node: { raft, update: (run: (core: object) => void) => run(raft) } as never,
    directory: { member: { nodeId: "a", lostSynced }, wal: { lastIndex: 5, lastTerm: 2 } } as never,
  });
  /** Makes a comparison that ends at this time. */
  const compareAt = async (at: number) => {
    await clock.advance(at - 200 - clock.now());
    void comparison.run();
    await clock.advance(200);
    return trusted.splice(0);
  };
  return { clock, log, raft, trusted, comparison, compareAt };
}

Deno.test("the longest log may lead if all members are there, and any log after a minute", async () => {
  for (const lostSynced of [false, true]) {
    const both = [distrusted("b", 3, 4), distrusted("c", 2, 9)];
    const { clock, log, raft, trusted, comparison, compareAt } = setUp(both, lostSynced);
    assert.deepEqual(await compareAt(200), [{ index: 4, term: 3 }]);
    assert.match(log.lines.join(), lostSynced ? /^ERR too many .* of 3 members/ : /^ERR the machines .* of 3 members/);
    raft.distrustsLog = false;
    for (const step of [59_799, 1, 1]) {
      await clock.advance(step);
      comparison.endWaiting();
      assert.deepEqual(trusted.splice(0), clock.now() === 60_000 && !lostSynced ? ["any"] : []);
    }
  }
});

Deno.test("an absent member is awaited for 30 seconds, or for good after the loss of synced entries", async () => {
  const present = [distrusted("b", 2, 4), distrusted("x", 9, 9)];
  assert.deepEqual(await setUp(present).compareAt(29_999), []);
  assert.deepEqual(await setUp(present).compareAt(30_000), [{ index: 5, term: 2 }]);
  const { log, compareAt } = setUp(present, true);
  assert.deepEqual([await compareAt(200), await compareAt(90_000), log.lines.length], [[], [], 1]);
  assert.match(log.lines[0]!, /no leader can be elected without c\. /);
});

Deno.test("logs are not compared by a minority, or if a quorum can vote, or under a leader", async () => {
  assert.deepEqual(await setUp([]).compareAt(90_000), []);
  const voting = (identity: string) => ["b", "c"].map((id) => presence(id, { identity }));
  assert.deepEqual(await setUp(voting("i")).compareAt(200), []);
  for (const change of [{}, { leader: "b" }, { distrustsLog: false }]) {
    const { clock, raft, compareAt } = setUp(voting(""));
    clock.wakeAt(100, () => Object.assign(raft, change));
    assert.equal((await compareAt(200)).length, 1 - Object.keys(change).length);
  }
});
