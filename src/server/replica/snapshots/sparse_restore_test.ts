/** A node that catches up does not copy the long history of a stream with few live messages. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import { put, sequencesOf } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { MessageSource } from "../../../ports/journal.ts";
import { decodeSnapshot } from "../../../streaming/mod.ts";
import { readWithPlaceholders } from "../placeholders.ts";
import { restoreMessages } from "./restore.ts";
import { recorderOf } from "../../../../tests/support/machine/recorder.ts";

Deno.test("long runs of removed messages are not fetched, and the store does not count the gaps as lost", async () => {
  const live = [1, 3, 5_000_000, 9_000_000];
  const driver = new MachineDriver();
  driver.stream({ name: "s", subjects: ["a.*"] }, "foo");
  const { store: peerStore, foo: { messages: peer } } = await new Place().withChannel({});
  for (const sequence of live) {
    driver.channel().stream!.index!.add(driver.channel().last = sequence, "a.x", 40);
    if (peer.last > 0) await peer.skipRemoved!(sequence);
    put(peer, "foo", sequence, "live");
  }
  const fetched: number[][] = [];
  const source: MessageSource = {
    agrees: () => Promise.resolve(true),
    async fetch(_channel, _incarnation, from, to, into) {
      fetched.push([from, to]);
      for (let next = from; next <= to;) {
        next = await readWithPlaceholders(peer, next, to, 1_000, (...message) => (into.take(...message), true));
      }
    },
  };
  const place = new Place();
  const { store, foo } = await place.withChannel({ replicated: true });
  const recorder = recorderOf(store);
  recorder.adopt(foo);
  const status = {
    outdated: () => false,
    certain: () => undefined,
    unverified: new Set<string>(),
  };
  await restoreMessages(decodeSnapshot(driver.machine.snapshot()).channels, status, source, recorder);
  assert.deepEqual(fetched, [[1, 3], [5_000_000, 5_000_000], [9_000_000, 9_000_000]]);
  await Promise.all([store.close(), peerStore.close()]);
  const again = place.open({ replicated: true });
  const { channels, damages } = (await again.recover())!;
  assert.deepEqual([damages, await sequencesOf(channels.get("foo")!.store.messages)], [[], [
    1,
    2,
    3,
    5_000_000,
    9_000_000,
  ]]);
  await again.close();
});
