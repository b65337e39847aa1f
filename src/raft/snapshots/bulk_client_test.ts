import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { silentLog } from "../../ports/log.ts";
import type { Transport } from "../wire/mod.ts";
import { BulkClient } from "./bulk_client.ts";
import { BulkReply } from "./bulk_format.ts";
import { SnapshotTransfer } from "./snapshot_transfer.ts";
import type { MembershipAt } from "../core/mod.ts";

function members(index: number, ids: string): MembershipAt {
  return { index, membership: { members: [...ids].map((id) => ({ id, incarnation: `${id}0`, voter: true })) } };
}

/** Returns the nodes that `c` asks for the snapshot at 10, which `from` announced and none of them has. */
async function asked(
  { known, leader, from, told }: { known: MembershipAt; leader: string; from: string; told: MembershipAt },
): Promise<string> {
  const asked: string[] = [];
  const transport = {
    ask(id: string) {
      asked.push(id);
      return Promise.resolve({ kind: "reply", payload: new BulkReply("gone").take() });
    },
  };
  const stopped = () => false;
  const client = new BulkClient({
    transport: transport as unknown as Transport,
    ...{ clock: new VirtualClock(), clusterId: "test", nodeId: "c" },
    ...{ leader: () => leader, membership: () => known, identity: () => "x" },
  });
  const snapshots = { files: new MemoryFiles(), directory: "/snapshots" };
  const transfer = new SnapshotTransfer({ client, snapshots, clusterId: "test", log: silentLog, stopped });
  const mark = { index: 10, term: 1, membership: told, identity: "x" };
  assert.equal(await transfer.fetch(mark, from, () => Promise.resolve()), undefined);
  return asked.join("");
}

Deno.test("a node that was given a wrong list of peers asks those that the snapshot names", async () => {
  assert.equal(await asked({ known: members(0, "cxy"), leader: "a", from: "a", told: members(0, "abc") }), "ab");
});

Deno.test("a node that was away while the members changed asks those that the snapshot names", async () => {
  assert.equal(await asked({ known: members(2, "cxy"), leader: "b", from: "b", told: members(8, "abc") }), "ba");
});

Deno.test("a membership that this node knows to be newer than the snapshot's is used", async () => {
  assert.equal(await asked({ known: members(12, "bcde"), leader: "d", from: "a", told: members(8, "abc") }), "adbe");
});

Deno.test("a snapshot beyond the end of this node's log overrides the log's membership", async () => {
  assert.equal(await asked({ known: members(9, "cxy"), leader: "a", from: "a", told: members(8, "abc") }), "ab");
});

Deno.test("a leader that neither knows as a member is asked all the same", async () => {
  assert.equal(await asked({ known: members(2, "abc"), leader: "d", from: "a", told: members(2, "abc") }), "adb");
});

Deno.test("a piece that takes long on a slow line arrives after a few attempts", async () => {
  const clock = new VirtualClock();
  const ask = async (_id: string, _request: Uint8Array, timeout: number) => {
    await clock.advance(Math.min(timeout, 7_000));
    return timeout < 7_000
      ? { kind: "timeout" } as const
      : { kind: "reply", payload: new BulkReply("gone").take() } as const;
  };
  const client = new BulkClient({
    ...{ transport: { ask }, clock, clusterId: "test", nodeId: "c" },
    ...{ leader: () => "a", membership: () => members(0, "abc"), identity: () => "x" },
  });
  const replies = [];
  for (const id of "aaaab") {
    replies.push(await client.ask(id, { what: "snapshot", index: 1, term: 1, offset: 0, max: 1 }));
  }
  assert.deepEqual(replies, [undefined, undefined, "gone", "gone", undefined]);
});
