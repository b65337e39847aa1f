/** The decisions of the membership watch, round by round. */
import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { foundersMembership } from "../core/mod.ts";
import { JoinReply } from "../members/join_request.ts";
import { newMember, type Presence } from "../members/mod.ts";
import { MembershipWatch } from "./membership_watch.ts";

/** Node a is a member of cluster i in term 2. A round with a survey lasts 200 ms, and the next follows after a second. */
function setUp(leader: string, member: object = {}, present: Presence[] = []) {
  const [clock, log] = [new VirtualClock(), new RecordingLog()];
  const self = presence("a", { identity: "i", members: "a=a0,b=b0,c=c0", voters: "a,b,c" });
  const discovery = scriptedDiscovery(clock, present, self);
  const status = { commit: 0, applied: 0, membership: { index: 0, membership: foundersMembership(["a", "b", "c"]) } };
  const raft = { leader, role: leader === "a" ? "leader" : "follower", term: 2, status: () => status };
  const node = { raft, lowSpace: { isLow: false }, isDiskFull: false };
  const seen = { isMember: true, isStopped: false, reply: { error: "", code: "" }, joins: 0, drops: 0, grown: 0 };
  const reserve = { isWhole: false, grow: () => seen.grown++ };
  const request = () => (seen.joins++, { kind: "reply", payload: JoinReply.encode({ ...seen.reply, identity: "" }) });
  const watch = new MembershipWatch({
    ...{ clock, log, discovery, node, boot: "a!", bus: { request } },
    directory: { member: { ...newMember("t", "a", "a0"), identity: "i", ...member }, reserve },
    isMember: () => seen.isMember,
    stopped: () => seen.isStopped,
    dropUnverified: () => seen.drops++,
    die: (reason: string) => log.fatal(reason),
  } as never);
  const run = (time: number) => (watch.start(), clock.advance(time));
  return { clock, log, discovery, status, raft, node, reserve, seen, watch, run };
}

Deno.test("a follower surveys only at its start, a leader or a leaderless node in every round, until the stop", async () => {
  for (const [leader, times] of [["b", [0]], ["a", [0, 1200, 2400]], ["", [0, 1200, 2400]]] as const) {
    const { clock, discovery, watch, run } = setUp(leader);
    await run(3000);
    watch.stop();
    assert.deepEqual([discovery.surveys.map(([at]) => at), clock.nextAt], [times, undefined]);
  }
  const { clock, seen, run } = setUp("a");
  seen.isStopped = true;
  await run(200);
  assert.equal(clock.nextAt, undefined);
});

Deno.test("a non-member asks to join with one request at a time, and stops if it is refused", async () => {
  const { clock, log, discovery, seen, run } = setUp("");
  Object.assign(seen, { isMember: false, reply: { error: "later", code: "retry" } });
  await run(1500);
  assert.deepEqual([seen.joins, discovery.told], [5, 5]);
  seen.reply = { error: "no", code: "refused" };
  await clock.advance(100);
  assert.deepEqual(log.lines, ["FTL failed to join Raft group t: no"]);
});

Deno.test("an accepted node asks again in each round until it is a member", async () => {
  const { log, seen, run } = setUp("");
  seen.isMember = false;
  await run(1300);
  assert.deepEqual([seen.joins, log.lines], [2, []]);
});

Deno.test("a removed node does not ask to join, and warns every ten seconds", async () => {
  const { clock, log, seen, run } = setUp("b", { removedAt: 1 }, [presence("b", { identity: "i", members: "b=b0" })]);
  seen.isMember = false;
  await run(10_999);
  assert.deepEqual([seen.joins, log.lines], [0, []]);
  await clock.advance(10_000);
  assert.deepEqual(log.lines, ["WRN this node was removed from the cluster and waits to be added again"]);
});

Deno.test("a founder asks to join a running cluster unless that lists its incarnation or awaits it", async () => {
  const cases = [["i", "a=a1", 1], ["i", "b=b0", 1], ["i", "a=a0", 0], ["i", "a=", 0], ["", "", 0]] as const;
  for (const [identity, members, joins] of cases) {
    const { seen, run } = setUp("", { identity: "" }, [presence("b", { identity, members })]);
    await run(200);
    assert.equal(seen.joins, joins, `${identity} ${members}`);
  }
});

Deno.test("a leaderless member asks to join if a current leader of its cluster lists another incarnation", async () => {
  const joins = async (fields: Partial<Presence>, leader = "") => {
    const other = presence("b", { identity: "i", leader: "b", term: 2, members: "a=a1", ...fields });
    const { seen, run } = setUp(leader, {}, [other]);
    await run(200);
    return seen.joins;
  };
  assert.deepEqual([await joins({}), await joins({}, "b")], [1, 0]);
  for (const fields of [{ identity: "j" }, { leader: "c" }, { term: 1 }, { members: "a=a0" }, { members: "a=" }]) {
    assert.equal(await joins(fields), 0, JSON.stringify(fields));
  }
});

Deno.test("unverified messages are dropped once this incarnation has applied its promotion", async () => {
  const cases = [[true, "a0", 5, 1], [true, "a0", 4, 0], [false, "a0", 5, 0], [true, "a1", 5, 0]] as const;
  for (const [voter, incarnation, applied, drops] of cases) {
    const { status, seen, run } = setUp("b", { isStoreUnverified: true });
    Object.assign(status, {
      applied,
      membership: { index: 5, membership: { members: [{ id: "a", incarnation, voter }] } },
    });
    await run(200);
    assert.equal(seen.drops, drops);
  }
});

Deno.test("the reserve grows in an idle round, or after thirty busy ones, but not on a disk that is almost full", async () => {
  const { clock, status, node, seen, run } = setUp("b");
  await run(200);
  const busy = async (rounds: number) => {
    for (let i = 0; i < rounds; i++) await (status.commit++, clock.advance(1000));
    return seen.grown;
  };
  assert.deepEqual([await busy(0), await busy(30), await busy(1)], [1, 1, 2]);
  node.lowSpace.isLow = true;
  assert.equal(await busy(1), 2);
});

Deno.test("a node warns after ten seconds without a leader, and names the voters", async () => {
  const { clock, log, status, raft, run } = setUp("b");
  await run(20_200);
  raft.leader = "";
  await clock.advance(10_000);
  assert.deepEqual(log.lines, []);
  await clock.advance(1000);
  status.membership.membership = { members: [] };
  await clock.advance(11_000);
  assert.deepEqual(log.lines, ["a, b, c", "the cluster"].map((of) => `WRN no leader: waiting for a majority of ${of}`));
});

Deno.test("a majority that is lost for good is logged after two rounds, and forgotten when there is a leader", async () => {
  const wiped = ["b", "c"].map((id) => presence(id, { incarnation: "new" }));
  const { clock, log, raft, watch, run } = setUp("", {}, wiped);
  await run(1399);
  assert.deepEqual(log.lines, []);
  assert.match(watch.lostState!, /^b and c respond, but came with empty disks/);
  await clock.advance(5000);
  assert.deepEqual(log.lines, [`WRN no leader: waiting for a majority of a, b, c. ${watch.lostState}`]);
  raft.leader = "b";
  assert.equal(watch.lostState, undefined);
});
