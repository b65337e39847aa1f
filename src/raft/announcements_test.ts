import assert from "node:assert/strict";
import { TestCluster } from "../../tests/support/raft/raft_cluster.ts";
import { Announcements } from "./announcements.ts";
import { discoverySubject, joinSubject } from "./wire/mod.ts";
import { OPERATIONS_VERSION } from "../protocol/features.ts";

const announcement = (nodeId: string, incarnation: string, operations: number) => (
  { nodeId, incarnation, operations, statusPage: "" }
);

/** Drops the presences that `node` sends while `isLost` returns true. */
function losePresences(cluster: TestCluster, node: string, isLost: () => boolean): void {
  cluster.net.fate = (from, _to, subject) =>
    from.startsWith(`${node}-`) && subject.startsWith(discoverySubject("test")) && isLost() ? [] : undefined;
}

Deno.test("the leader knows the version that a node announced before it became a member", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const { journal } = await cluster.untilLeader();
  const isMember = () => journal.status().members.length === 4;
  let hasAsked = false;
  cluster.net.onSend = (_from, subject) => void (hasAsked ||= subject === joinSubject("test"));
  losePresences(cluster, "d", () => hasAsked);
  cluster.add("d");
  await cluster.clock.until(isMember, 5000, "a fourth member");
  assert.equal(journal.operationsVersion, OPERATIONS_VERSION);
});

Deno.test("the leader surveys a member whose announcement was lost, without waiting for its next round", async () => {
  for (const outage of [2000, 2300, 2600, 2900]) {
    const cluster = new TestCluster();
    const peers = ["a", "b", "c"];
    for (const name of ["a", "b"]) cluster.add(name, { peers });
    const { journal } = await cluster.untilLeader();
    let isLost = true;
    losePresences(cluster, "c", () => isLost);
    cluster.add("c", { peers });
    await cluster.clock.advance(outage);
    assert.ok(journal.operationsVersion < OPERATIONS_VERSION);
    isLost = false;
    await cluster.clock.advance(400);
    assert.equal(journal.operationsVersion, OPERATIONS_VERSION, `after an outage of ${outage} ms`);
  }
});

Deno.test("an announcement counts only once its incarnation is the member", () => {
  let member = "old";
  const announcements = new Announcements({ has: (_id, incarnation) => incarnation === member });
  announcements.heard(announcement("a", "old", 1));
  announcements.heard(announcement("a", "new", 2));
  announcements.heard(announcement("a", "old", 1));
  assert.equal(announcements.of("a")?.operations, 1);
  member = "new";
  assert.equal(announcements.of("a")?.operations, 2);
});

Deno.test("announcements of non-members are limited and never displace a member's", () => {
  const members = new Set(["a"]);
  const announcements = new Announcements({ has: (id) => members.has(id) });
  announcements.heard(announcement("a", "", 1));
  for (let i = 0; i < 1000; i++) announcements.heard(announcement(`n${i}`, "", 2));
  members.add("n0").add("n999");
  assert.deepEqual(["a", "n0", "n999"].map((id) => announcements.of(id)?.operations), [1, undefined, 2]);
});

Deno.test("the last 256 processes and non-members are known, each process since it was first heard", () => {
  let areMembers = false;
  const announcements = new Announcements({ has: () => areMembers });
  const hear = (nodeId: string, boot: string, now: number) => {
    announcements.heard(announcement(nodeId, "", 1));
    announcements.heardProcess({ nodeId, boot }, now);
  };
  for (let i = 0; i < 256; i++) hear(`n${i}`, "first", i);
  hear("n0", "second", 300);
  hear("n0", "second", 400);
  hear("last", "first", 500);
  areMembers = true;
  const ids = ["n0", "n1", "n2"];
  assert.deepEqual(ids.map((id) => announcements.knownSince(id)), [300, undefined, 2]);
  assert.deepEqual(ids.map((id) => announcements.of(id)?.operations), [1, undefined, 1]);
});

Deno.test("a sender without an announcement causes a survey every 200 ms at most", () => {
  const announcements = new Announcements({ has: (id) => id === "member" });
  const needs = (id: string, now: number) => announcements.needsSurvey(id, { now: () => now });
  for (const id of ["member", "other"]) announcements.heard(announcement(id, "", 1));
  assert.deepEqual([needs("member", 0), needs("other", 0)], [false, false]);
  assert.deepEqual([0, 199, 200].map((now) => needs("unknown", now)), [true, false, true]);
});
