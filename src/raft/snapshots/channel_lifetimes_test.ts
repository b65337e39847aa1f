import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { encodeOperations } from "../../protocol/operations/operation_codec.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { Wal } from "../log/mod.ts";
import { type BulkRequest, encodeRequest, readReply } from "./bulk_format.ts";
import { BulkService, type BulkServiceDependencies } from "./bulk_service.ts";
import { ChannelLifetimes } from "./channel_lifetimes.ts";

const NOTHING = "nothing";

/** A log of these operations, from entry 1 on; {@link NOTHING} stands for an entry that holds none. */
function logOf(...operations: (Operation | typeof NOTHING)[]): Wal {
  const wal = new Wal(new MemoryFiles(), "/log", { identity: new Uint8Array(16) });
  add(wal, ...operations);
  return wal;
}

function add(wal: Wal, ...operations: (Operation | typeof NOTHING)[]): void {
  for (const operation of operations) {
    const index = wal.lastIndex + 1;
    if (operation === NOTHING) wal.append([{ index, term: 1, kind: 2, payload: new Uint8Array(0) }]);
    else wal.append([{ index, term: 1, kind: 0, payload: encodeOperations([operation]) }]);
  }
}

function made(channel: string): Operation {
  return { kind: "create channel", channel };
}

function deleted(channel: string, incarnation: number, last = 3): Operation {
  return { kind: "delete channel", channel, incarnation, last };
}

Deno.test("the log shows where an incarnation is deleted and whether stored messages can only be its own", () => {
  const wal = logOf(NOTHING, made("foo"), made("bar"), deleted("foo", 2), made("foo"));
  const lifetimes = new ChannelLifetimes(() => wal);
  assert.deepEqual([lifetimes.deletion("foo", 2), lifetimes.deletion("foo", 5), lifetimes.deletion("bar", 3)], [
    4,
    undefined,
    undefined,
  ]);
  assert.equal(lifetimes.view("bar", 3, 0), "only");
  assert.equal(lifetimes.view("foo", 5, 0), "unclear", "it may be the first foo's");
  assert.equal(lifetimes.view("foo", 5, 4), "only", "the first one was deleted before the state");
  assert.equal(lifetimes.view("bar", 5, 0), "none", "entry 5 makes another one");
  assert.equal(lifetimes.view("bar", 6, 0), "none");
  add(wal, deleted("foo", 5), deleted("bar", 3));
  assert.deepEqual([lifetimes.deletion("foo", 5), lifetimes.deletion("bar", 3)], [6, 7]);
});

Deno.test("replaced or compacted entries no longer count", () => {
  const wal = logOf(made("foo"), deleted("foo", 1), made("foo"), deleted("foo", 3), NOTHING);
  const lifetimes = new ChannelLifetimes(() => wal);
  assert.equal(lifetimes.deletion("foo", 3), 4);
  wal.cut(2);
  assert.deepEqual([lifetimes.deletion("foo", 1), lifetimes.deletion("foo", 3)], [undefined, 4]);
  assert.equal(lifetimes.view("foo", 1, 0), "unclear", "the log does not show what its base covers");
  wal.append([{ index: 4, term: 2, kind: 2, payload: new Uint8Array(0) }]);
  assert.equal(lifetimes.deletion("foo", 3), undefined);
});

/**
 * Returns the reply of a node whose state is at `stateIndex` and knows `known`, and whose store has three messages of
 * foo.
 */
async function respond(wal: Wal, stateIndex: number, known: number | undefined, incarnation: number): Promise<string> {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const parts = {
    bus: net.connect("server"),
    clusterId: "c",
    nodeId: "a",
    lifetimes: new ChannelLifetimes(() => wal),
    clock,
    identity: () => "x",
    work: () => 0,
    stateIndex: () => stateIndex,
    replica: {
      knows: (_: string, asked: number) => known === asked,
      holding: (_: string, asked: number) => (known ?? asked) === asked ? { first: 1, last: 3 } : undefined,
    },
  };
  const service = new BulkService(parts as unknown as BulkServiceDependencies);
  const request: BulkRequest = { what: "holding", channel: "foo", incarnation };
  const asked = net.connect("client").request("_STAN.raft.c.n.a.s", encodeRequest("c", "x", request), 100);
  let isOver = false;
  void asked.then(() => isOver = true);
  await clock.until(() => isOver, 1000, "a reply");
  service.close();
  const reply = await asked;
  if (reply.kind !== "reply") return "silence";
  const { status, body } = readReply(reply.payload);
  if (status === "gone") return body.done ? "gone" : "deleted";
  return `${body.number()} to ${body.number()}`;
}

Deno.test("a channel that the state has not reached is served only if its incarnation is certain", async () => {
  const wal = logOf(NOTHING, made("foo"), deleted("foo", 2), made("foo"));
  assert.equal(await respond(wal, 4, 4, 4), "1 to 3");
  assert.equal(await respond(wal, 0, undefined, 4), "silence", "of the first foo, or of the second");
  assert.equal(await respond(wal, 2, 2, 4), "silence", "it is the first foo's in this state");
  assert.equal(await respond(wal, 3, undefined, 4), "1 to 3", "there was none when the second was made");
  assert.equal(await respond(wal, 4, 4, 9), "gone", "of a foo that this log does not know");
  assert.equal(await respond(wal, 0, undefined, 9), "gone");
});

Deno.test("a node whose state went past a channel says that it was deleted", async () => {
  const wal = logOf(NOTHING, made("foo"), deleted("foo", 2), made("foo"));
  assert.equal(await respond(wal, 4, 4, 2), "deleted");
  assert.equal(await respond(wal, 3, undefined, 2), "deleted");
});

Deno.test("the deletion of a channel with the longest name that a SQL store allows is found", () => {
  const name = "\u{1F600}".repeat(1024);
  const wal = logOf(made(name), deleted(name, 1));
  assert.equal(new ChannelLifetimes(() => wal).deletion(name, 1), 2);
});

Deno.test("a compaction forgets the deletions up to the new base, and no entry is read twice", () => {
  const wal = logOf(made("foo"), deleted("foo", 1), made("foo"), deleted("foo", 3));
  const [view, reads] = [{ baseIndex: 0 }, [] as number[]];
  const compacting = Object.assign(view, {
    ...{ lastIndex: 4, term: () => 1, kind: () => 0, bytesBetween: () => 5 * 1024 },
    read: (from: number, to: number) => (reads.push(from), wal.read(from, to, 0)),
  });
  const lifetimes = new ChannelLifetimes(() => compacting as never);
  const deletionsAfter = (base: number) => (view.baseIndex = base, [1, 3].map((id) => lifetimes.deletion("foo", id)));
  assert.deepEqual([1, 2, 4].map(deletionsAfter), [[2, 4], [undefined, 4], [undefined, undefined]]);
  assert.deepEqual([reads, lifetimes.view("foo", 4, 0)], [[2, 3, 4], "unclear"]);
});
