import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Channel } from "../../streaming/mod.ts";
import { StorePins } from "../replica/snapshots/store_pins.ts";
import { BackupSnapshots } from "./backup_snapshots.ts";

Deno.test("a stream stays pinned until it is reported as copied, in every order of reads", () => {
  const index = { first: 1, liveRecords: () => new Set([1]) };
  const channels = new Map(
    [..."abc"].map((name) => [name, { name, last: 1, stream: { index } } as unknown as Channel]),
  );
  for (const order of ["abc", "acb", "bac", "bca", "cab", "cba"]) {
    const released: string[] = [];
    const stores = new Map([..."abc"].map((name) => [name, { messages: { bytes: 0 } }]));
    const recorder = { channels: stores, pins: new StorePins(), trim: (name: string) => released.push(name) };
    const snapshots = new BackupSnapshots({ recorder, clock: new VirtualClock(), nuid: { next: () => "id" } } as never);
    const id = snapshots.take([...channels.values()]);
    for (const name of order) assert.equal(snapshots.use(id, channels.get(name)!, [])?.pin.isHeld, true);
    for (const [i, name] of [...order].entries()) {
      assert.equal(snapshots.use(id, channels.get(name)!, [...order.slice(0, i)])?.pin.isHeld, true);
      assert.equal(released.join(""), order.slice(0, i));
    }
    snapshots.release(id);
    assert.equal(released.join(""), order);
  }
});
