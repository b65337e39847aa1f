import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { DeliveryBacklog } from "./delivery_backlog.ts";

Deno.test("a backlog stays bounded, and keeps each pending message in its first place with its count", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const [random, backlog, pending] = [new SeededRandom(seed), new DeliveryBacklog(), new Map<number, number>()];
    const add = (sequences: number[]) =>
      backlog.add({ subscription: { pending }, sequences, counts: sequences.map((each) => -each) } as never);
    for (let next = 1; next <= 200; next++) {
      if (pending.size > 10) pending.delete(random.pick([...pending.keys()]));
      pending.set(next, 0);
      add([...pending.keys()].slice(-2));
      if (random.below(2) === 0) add([...pending.keys()].reverse());
    }
    const sent = [];
    for (let effect; (effect = backlog.take()) !== undefined;) {
      assert.ok(effect.sequences.length > 0);
      assert.deepEqual(effect.counts, effect.sequences.map((each) => -each));
      sent.push(...effect.sequences);
    }
    assert.ok(sent.length <= 2 * pending.size + 16, `${sent.length} messages`);
    assert.deepEqual([...new Set(sent)].filter((each) => pending.has(each)), [...pending.keys()]);
  }
});
