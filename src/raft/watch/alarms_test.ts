import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { foundersMembership } from "../core/mod.ts";
import { Alarms } from "./alarms.ts";

/** The alarms of node a, in a cluster of a, b and c. */
function setUp(leader: string, peers: object[] = []) {
  const clock = new VirtualClock();
  const membership = { membership: foundersMembership(["a", "b", "c"]) };
  const raft = { leader, distrustsLog: false, status: () => ({ leader, peers, membership }) };
  const troubles = { failure: "", warnings: [] as string[], settings: undefined as object | undefined };
  const [discovery, skews] = [scriptedDiscovery(clock), [] as string[]];
  const alarms = new Alarms({
    ...{ clock, discovery, nodeId: "a", node: { raft }, replica: { troubles }, losses: [] },
    ...{ divergence: { different: [] }, membershipWatch: {}, clocks: { skewsFrom: () => skews } },
  } as never);
  const hear = (id: string, findings: unknown) => alarms.heard(presence(id, { findings: JSON.stringify(findings) }));
  return { clock, raft, troubles, discovery, skews, alarms, hear };
}

Deno.test("a leader announces its own findings and the members' recent ones", async () => {
  const peers = [{ id: "b", disk: "low", silentTicks: 500 }, { id: "c", disk: "slow", silentTicks: 501 }];
  const { clock, troubles, skews, alarms, hear } = setUp("a", peers);
  troubles.failure = "stuck";
  skews.push("skew");
  hear("b", { alarms: ["of b", "skew"], failure: "other" });
  const own = [
    'the disk of node "b" is almost full',
    'node "c" has been silent for 5 s',
    'the disk of node "c" is slow',
    "skew",
  ];
  await clock.advance(5000);
  const expected = { alarms: [...own, "of b"], failure: "stuck", silent: [["c", 5]] };
  const { kinds: _, ...told } = JSON.parse(alarms.told);
  assert.deepEqual(told, { ...expected, asked: 0, completed: 0, unheard: [] });
  await clock.advance(1);
  assert.deepEqual(alarms.present.alarms, own);
  await clock.advance(498);
  assert.match(alarms.told, /of b/);
  await clock.advance(1);
  assert.doesNotMatch(alarms.told, /of b/);
});

Deno.test("a follower shows the leader's findings, and reports only its own", async () => {
  const { clock, raft, troubles, discovery, skews, alarms, hear } = setUp("b");
  skews.push("skew");
  troubles.failure = "own";
  hear("b", { alarms: ["of b"], failure: "stuck", silent: [["c", 9]] });
  assert.deepEqual([alarms.told, discovery.surveys], ["", []]);
  const details = ["stuck", "of b"].map((text) => ({ kind: "other", text }));
  assert.deepEqual(alarms.present, { alarms: ["of b"], failure: "stuck", details, silent: [["c", 9]] });
  for (const malformed of [null, { alarms: 1, failure: 2, silent: 3 }]) {
    hear("b", malformed);
    assert.deepEqual(alarms.present, { alarms: [], failure: "", details: [], silent: [] });
  }
  for (let i = 0; i < 4; i++) await (hear("b", {}), clock.advance(1500));
  raft.distrustsLog = true;
  troubles.warnings = Array.from({ length: 50 }, (_, i) => `${i}`);
  assert.deepEqual(JSON.parse(alarms.told).alarms, [
    'node "a" cannot reach node "c", although the leader can',
    'node "a" does not vote: its log may lack what it acknowledged',
    ...troubles.warnings.slice(0, 48),
  ]);
  const leaderless = setUp("").alarms;
  assert.deepEqual([leaderless.present.alarms, leaderless.told], [["no leader"], ""]);
});

Deno.test("an alarm keeps its kind from a follower through the leader to another follower", () => {
  const [reporter, leader, other] = [setUp("b"), setUp("a"), setUp("b")];
  const alarm = { kind: "store_failed", text: "in words that no pattern knows", node: "c" };
  const failure = { kind: "store_full", text: "stuck" };
  Object.assign(reporter.troubles, { warnings: [alarm.text], details: [alarm] });
  Object.assign(leader.troubles, { failure: failure.text, details: [failure] });
  leader.hear("c", JSON.parse(reporter.alarms.told));
  // A node of release 1.7 sends texts alone.
  const older = { kind: "log_distrusted", text: 'node "b" does not vote: its log may lack entries', node: "b" };
  leader.hear("b", { alarms: [older.text] });
  other.hear("b", JSON.parse(leader.alarms.told));
  assert.deepEqual(other.alarms.present.details, [failure, alarm, older]);
});

Deno.test("the leader groups the members by the settings in which they differ, the largest group first", () => {
  for (const leader of ["a", "b"]) {
    const { troubles, alarms, hear } = setUp(leader);
    troubles.settings = { same: "1", limits: "1" };
    hear("b", { settings: { same: "1", limits: "2" } });
    hear("c", { settings: { limits: "2" } });
    assert.deepEqual(alarms.differences, leader === "a" ? [{ setting: "limits", groups: [["b", "c"], ["a"]] }] : []);
  }
});

Deno.test("an examination is announced at once, and the routes that it finds broken are shown for five seconds", async () => {
  const { clock, alarms } = setUp("a");
  assert.equal(alarms.told, "");
  const examined = alarms.examine(Promise.resolve(["x"]));
  const { asked } = JSON.parse(alarms.told);
  for (const [id, unheard] of [["b", ["c"]], ["c", []]] as const) {
    alarms.heard(presence(id, { operations: 5, findings: JSON.stringify({ completed: asked, unheard }) }));
  }
  await clock.advance(20 + 4999);
  assert.deepEqual(await examined, ["x"]);
  assert.deepEqual(alarms.present.alarms, ['node "b" cannot reach node "c", although the leader can']);
  await clock.advance(1);
  assert.deepEqual(alarms.present.alarms, []);
});

Deno.test("a follower reports that it has completed an examination, also without a problem", async () => {
  const { clock, discovery, alarms, hear } = setUp("b");
  discovery.present.push(presence("b"), presence("c"));
  hear("b", { asked: 7 });
  await clock.settle();
  assert.deepEqual(JSON.parse(alarms.told), {
    alarms: [],
    failure: "",
    silent: [],
    asked: 0,
    completed: 7,
    unheard: [],
  });
});
