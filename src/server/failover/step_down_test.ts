import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { ClusterPage, Role } from "../../ports/journal.ts";
import { metaStepDown } from "./step_down.ts";

const MEMBERS = [{ id: "a", voter: true }, { id: "b", voter: true }, { id: "down", voter: true, silent: 9 }];
const hasTag = (node: string, tag: string) => tag === "all" || tag === `only ${node}`;

/** Returns the reply's error code, or else the targets of the transfers that were started. */
async function request(text: string, role: Role = "Leader", winner = "b"): Promise<unknown> {
  const clock = new VirtualClock();
  const targets: (string | undefined)[] = [];
  const journal = {
    nodeId: "a",
    role,
    describe: () => ({ members: MEMBERS, leader: targets.length === 0 ? "a" : winner } as unknown as ClusterPage),
    handOver: (target?: string) => Promise.resolve(void targets.push(target)),
  };
  const reply = await metaStepDown({ journal, clock, clusterName: "east", hasTag }, text);
  await clock.settle();
  if (reply === undefined) return targets.length === 0 ? "no reply" : targets;
  return JSON.parse(reply).error?.err_code ?? targets;
}

Deno.test("the leader steps down for any live voter or for the preferred one", async () => {
  for (const text of ["", "null", '{"placement":null}', '{"placement":{"cluster":"east"}}']) {
    assert.deepEqual(await request(text), [undefined]);
  }
  assert.deepEqual(await request('{"placement":{"preferred":"b"}}'), ["b"]);
  assert.deepEqual(await request('{"placement":{"tags":["all","only b"]}}'), ["b"]);
  assert.equal(await request("", "Follower"), "no reply");
});

Deno.test("a transfer that ends elsewhere is reported", async () => {
  assert.equal(await request('{"placement":{"preferred":"b"}}', "Leader", "down"), 10041);
  assert.equal(await request("", "Leader", "a"), 10041);
});

Deno.test("a step-down is refused if no live voter fits the placement", async () => {
  for (
    const placement of [{ preferred: "a" }, { preferred: "down" }, { cluster: "west" }, { tags: ["all", "only down"] }]
  ) {
    assert.equal(await request(JSON.stringify({ placement })), 10005);
  }
  assert.equal(await request("{"), 10025);
});
