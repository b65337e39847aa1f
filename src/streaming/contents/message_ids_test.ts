import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import { type IdRun, IDS_MAX, MessageIds, type StoredId } from "./message_ids.ts";

function listed(runs: readonly IdRun[]): string {
  let text = "";
  for (const run of runs) {
    run((bytes, start, end, sequence, time) => text += `${decodeText(bytes, start, end)} ${sequence} ${time},`);
  }
  return text;
}

Deno.test("message ids behave like a map in insertion order, and shared runs do not change", () => {
  for (let seed = 1; seed <= rounds(2, 20); seed++) {
    const random = new SeededRandom(seed);
    const ids = new MessageIds(seed);
    const model = new Map<string, StoredId>();
    const anyId = () => `é${random.below(30_000)}`;
    let [sequence, time] = [0, 0];
    for (let step = 0; step < 25; step++) {
      const shared = ids.share();
      const before = [...model.values()].map(({ id, sequence, time }) => `${id} ${sequence} ${time},`).join("");
      const added = Array.from({ length: random.below(3) === 0 ? 5_000 : random.below(40) }, anyId);
      for (const id of added) {
        assert.equal(ids.find(id), model.get(id)?.sequence);
        if (model.has(id) && random.below(500) > 0) continue;
        const stored = { id, sequence: ++sequence, time: time += random.below(2) };
        ids.add(stored);
        model.set(id, stored);
      }
      for (const id of random.below(3) === 0 ? added : [anyId(), anyId()]) {
        ids.remove(id);
        model.delete(id);
      }
      const oldest = time + 2 - random.below(2) * random.below(10_000) - random.below(4) * 1_000;
      ids.forgetBefore(oldest);
      for (const each of model.values()) {
        if (each.time >= oldest) break;
        model.delete(each.id);
      }
      assert.equal(ids.size, model.size);
      assert.ok(listed(shared) === before, `seed ${seed}, step ${step}`);
    }
  }
});

Deno.test("the oldest ids are evicted beyond the limit", () => {
  const ids = new MessageIds();
  for (let sequence = 1; sequence <= IDS_MAX + 5_000; sequence++) ids.add({ id: `${sequence}`, sequence, time: 1 });
  assert.deepEqual([ids.size, ids.find("5000"), ids.find("5001")], [IDS_MAX, undefined, 5_001]);
});

Deno.test("the memory of ids is returned when they are removed or evicted, and a shared run stays as it was", () => {
  const ids = new MessageIds();
  const add = (from: number, to: number) => {
    for (let sequence = from; sequence <= to; sequence++) ids.add({ id: `${sequence}`, sequence, time: sequence });
  };
  add(1, 4_096);
  const full = ids.memory;
  assert.ok(full < 4_096 * 42);
  const [run] = ids.share();
  ids.remove("4096");
  ids.add({ id: "new", sequence: 4_096, time: 4_096 });
  let last = "";
  run!((bytes, start, end) => last = new TextDecoder().decode(bytes.subarray(start, end)));
  assert.deepEqual([last, ids.newestTime], ["4096", 4_096]);
  add(4_097, 4_200);
  for (let sequence = 4_200; sequence > 4_096; sequence--) ids.remove(`${sequence}`);
  assert.equal(ids.share().length, 1);
  add(4_097, 4_100);
  assert.deepEqual([ids.hasOlder(1), ids.hasOlder(2)], [false, true]);
  ids.forgetBefore(4_099);
  assert.deepEqual([ids.size, ids.find("4099"), ids.memory < 2_000], [2, 4_099, true]);
  ids.forgetBefore(Infinity);
  assert.deepEqual([ids.memory, ids.hasOlder(Infinity)], [0, false]);
  const long = "é".repeat(300);
  for (const [i, id] of [`${long}a`, `${long}b`].entries()) ids.add({ id, sequence: i + 1, time: 0 });
  assert.equal(ids.find(`${long}a`), 1);
});
