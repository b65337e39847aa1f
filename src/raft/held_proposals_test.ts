import assert from "node:assert/strict";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { HeldProposals } from "./held_proposals.ts";

Deno.test("held proposals are released in order, at the latest when the first has waited for the timeout", async () => {
  const clock = new VirtualClock();
  const held = new HeldProposals(clock, 100);
  const proposed: string[] = [];
  const hold = (name: string) => held.hold(() => Promise.resolve(proposed.push(name)));
  const first = hold("a");
  await clock.advance(99);
  const second = hold("b");
  assert.deepEqual([proposed, held.isEmpty], [[], false]);
  await clock.advance(1);
  assert.deepEqual([await first, await second, held.isEmpty], [1, 2, true]);

  void hold("c");
  held.releaseSoon();
  assert.equal(proposed.length, 2);
  await clock.settle();
  assert.deepEqual([proposed.length, clock.nextAt], [3, undefined]);

  const refused = hold("d");
  assert.equal(clock.nextAt, 200);
  held.refuse(new Error("not leader"));
  await assert.rejects(refused, /not leader/);
  assert.deepEqual([proposed.length, clock.nextAt], [3, undefined]);
});
