/** How long the leader waits for a change of the membership, and what it replies and logs. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { Text } from "../../protocol/errors.ts";
import { addSubject, joinSubject, removeSubject } from "../wire/mod.ts";
import { type Applicant, requestMembership } from "./join_request.ts";
import { MembershipService } from "./membership_service.ts";

/** Node a leads cluster i in term 2, and has committed entry 5. The other member is b. */
function setUp(result: object = { kind: "appended", index: 5, term: 2 }) {
  const [clock, log, changes] = [new VirtualClock(), new RecordingLog(), [] as object[]];
  const bus = new MemoryNet(clock).connect("a");
  const members = ["a", "b"].map((id) => ({ id, incarnation: `${id}0`, voter: true }));
  const peer = { id: "b", silentTicks: 0 };
  const status = {
    identity: "i",
    commit: 5,
    hardState: { term: 2 },
    peers: [peer],
    membership: { index: 6, membership: { members } },
  };
  const node = { leads: true, contact: "" };
  const service = new MembershipService({
    ...{ bus, operators: bus, clock, log, clusterId: "t", nodeId: "a", boot: "a!", allowAddRemoveNode: true },
    ...{
      status: () => status,
      leads: () => node.leads,
      stopped: () => false,
      contacted: () => node.contact || undefined,
    },
    change: (change: object) => (changes.push(change), result),
  } as never);
  const timed = async <T>(promise: Promise<T>) => {
    const begun = clock.now();
    const outcome = promise.then((value) => [value, clock.now() - begun] as const);
    await clock.advance(5000);
    return await outcome;
  };
  const join = async (fields: Partial<Applicant> = {}) => {
    const applicant = { nodeId: "c", incarnation: "c0", boot: "c!", identity: "", ...fields };
    const [reply] = await timed(requestMembership(bus, "t", applicant));
    return reply && `${reply.code} ${reply.error}`.trim();
  };
  return { bus, log, changes, peer, status, node, service, timed, join };
}

Deno.test("a change waits two seconds for a temporary refusal to end, and four for its commit", async () => {
  const cases = [
    [{ kind: "refused", reason: "change pending" }, "change pending", 2000],
    [{ kind: "refused", reason: "last voter" }, "last voter", 0],
    [{ kind: "appended", index: 6, term: 2 }, "timed out waiting for a majority", 4000],
    [{ kind: "unchanged" }, "timed out waiting for a majority", 4000],
    [{ kind: "appended", index: 5, term: 1 }, Text.leadershipLost, 0],
  ] as const;
  for (const [result, error, time] of cases) {
    const { log, service, timed } = setUp(result);
    assert.deepEqual(await timed(service.order("removing", "b", false)), [error, time]);
    assert.deepEqual(log.lines, [`ERR Error removing node "b": ${error}`]);
  }
});

Deno.test("a member is replaced only if it has been silent for two seconds and another incarnation waits", async () => {
  for (const [silentTicks, contact, count] of [[201, "b1", 1], [200, "b1", 0], [201, "b0", 0], [201, "", 0]] as const) {
    const { log, changes, peer, node, service } = setUp();
    [peer.silentTicks, node.contact] = [silentTicks, contact];
    await service.order("adding", "b", false);
    await service.order("removing", "x", false);
    assert.deepEqual(changes, Array(count).fill({ kind: "add", id: "b", incarnation: "b1" }));
    assert.deepEqual(log.lines, ['INF Added node "b"', 'INF Removed node "x"']);
  }
});

Deno.test("only a leader replies to a join request, and refuses its own id and another cluster's node", async () => {
  const { log, node, join } = setUp();
  assert.deepEqual([await join(), await join({ identity: "i" }), await join({ boot: "a!" })], ["", "", undefined]);
  assert.equal(await join({ nodeId: "a" }), 'refused node ID "a" is in use by the leader');
  assert.equal(await join({ identity: "j" }), "refused the joining node belongs to cluster j, this one is i");
  node.leads = false;
  assert.deepEqual([await join(), log.lines], [undefined, Array(2).fill('INF Added node "c"')]);
  assert.equal(await setUp({ kind: "refused", reason: "busy" }).join(), "retry busy");
});

Deno.test("the operators' subjects have a subscriber only while this node leads, and no subject after the close", () => {
  const { bus, service } = setUp();
  const heard = () =>
    [joinSubject, addSubject, removeSubject].filter((of) => bus.isHeard(new TextEncoder().encode(of("t")))).length;
  assert.deepEqual([false, true, true, false, true].map((leads) => (service.serve(leads), heard())), [1, 3, 3, 1, 3]);
  service.close();
  assert.equal(heard(), 0);
});
