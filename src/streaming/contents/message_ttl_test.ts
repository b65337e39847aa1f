import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { MessageExpiries } from "./message_ttl.ts";

Deno.test("expiry times behave like a map, and shared pages do not change", () => {
  for (let seed = 1; seed <= rounds(2, 20); seed++) {
    const random = new SeededRandom(seed);
    const expiries = new MessageExpiries();
    const model = new Map<number, number>();
    const pairs = () => [...model].sort(([a], [b]) => a - b);
    const remove = (sequence: number) => {
      expiries.delete(sequence);
      model.delete(sequence);
    };
    let last = 0;
    for (let now = 0; now < 2_000; now += 100) {
      const [shared, before] = [expiries.share(), pairs().join()];
      for (let left = random.below(2_500); left > 0; left--) {
        const sequence = random.below(50) === 0 ? 1 + random.below(last + 1) : last += 1 + random.below(2);
        model.set(sequence, now + random.below(random.below(20) === 0 ? 5_000 : 300));
        expiries.add(sequence, model.get(sequence)!, model);
        if (random.below(5) === 0) remove(1 + random.below(last));
        const probe = random.below(last + 2);
        assert.equal(expiries.has(probe), model.has(probe));
      }
      const due = pairs().filter(([, time]) => time <= now).map(([sequence]) => sequence);
      assert.deepEqual([expiries.due(now), expiries.due(now, 7)], [due, due.slice(0, 7)]);
      due.forEach(remove);
      assert.equal(expiries.next, Math.min(...model.values()));
      assert.ok(expiries.pairs.join() === pairs().join());
      const kept = shared.flatMap(({ sequences, times }) =>
        times.flatMap((time, row) => Number.isNaN(time) ? [] : [sequences[row], time])
      );
      assert.ok(kept.join() === before);
    }
  }
});

Deno.test("the expiry times of removed messages do not pile up", () => {
  const expiries = new MessageExpiries();
  const live = new Set([1]);
  expiries.add(1, 5, live);
  for (let sequence = 2; sequence < 20_000; sequence++) {
    expiries.add(sequence, 9, live.add(sequence));
    live.delete(sequence);
  }
  assert.ok(expiries.pairs.length / 2 < 2_100);
  assert.deepEqual(expiries.due(5), [1]);
});
