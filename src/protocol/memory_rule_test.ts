import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { chargeOf, type Terms, thresholdOf } from "./memory_rule.ts";

const TOTAL = 64_000_000;

/** A model of a ledger: holders that grow only below their threshold. */
class Holders {
  readonly all: (Terms & { held: number })[] = [];

  get free(): number {
    return this.all.reduce((free, each) => free - chargeOf(each, each.held), TOTAL);
  }

  add(minimum = 3_000, timesFree = 9) {
    const holder = { minimum, timesFree, held: 0 };
    this.all.push(holder);
    return holder;
  }

  grow(holder: Terms & { held: number }, bytes: number): boolean {
    const fits = holder.held + bytes <= thresholdOf(holder, holder.held, this.free, TOTAL);
    if (fits) holder.held += bytes;
    return fits;
  }

  /** Grows the holders in turns, until each is refused a byte. */
  fill(holders: readonly (Terms & { held: number })[]): void {
    for (let step = 2 ** 16; step >= 1; step /= 2) while (holders.filter((each) => this.grow(each, step)).length > 0);
  }
}

Deno.test("random holders stay within the total, always get their minimum, and are refused in the order of size", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const [random, ledger] = [new SeededRandom(seed), new Holders()];
    for (let i = random.below(60); i >= 0; i--) {
      ledger.add(random.pick([0, 3_000, 500_000]), random.pick([1 / 7, 1, 9]));
    }
    for (let step = 0; step < 1_000; step++) {
      const holder = random.pick(ledger.all), bytes = 1 + random.below(2 ** random.below(25));
      if (random.chance(0.1)) holder.held = Math.max(0, holder.held - bytes);
      else if (!ledger.grow(holder, bytes)) {
        assert.ok(holder.held + bytes > holder.minimum, `seed ${seed}`);
        const larger = ledger.all.filter((each) =>
          each.timesFree === holder.timesFree && each.minimum === holder.minimum && each.held > holder.held
        );
        assert.ok(larger.every((each) => !ledger.grow(each, bytes)), `seed ${seed}`);
      }
      assert.ok(ledger.free >= 0, `seed ${seed}`);
    }
  }
});

Deno.test("one holder takes nine tenths, and two that grow together share them", () => {
  for (const [count, share] of [[1, 90], [2, 47]] as const) {
    const ledger = new Holders();
    ledger.fill(Array.from({ length: count }, () => ledger.add()));
    assert.deepEqual(ledger.all.map(({ held }) => Math.round(100 * held / TOTAL)), Array(count).fill(share));
  }
});

Deno.test("a small holder grows beside a few large ones, in whatever order they have filled the memory", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const [random, ledger] = [new SeededRandom(seed), new Holders()];
    const small = ledger.add(), large = Array.from({ length: 4 }, () => ledger.add());
    while (large.length > 0) ledger.fill(large.splice(0, 1 + random.below(large.length)));
    assert.ok(ledger.grow(small, TOTAL / 1_000), `seed ${seed}`);
  }
});

Deno.test("many equal holders leave as much as one of them has", () => {
  const ledger = new Holders();
  ledger.fill(Array.from({ length: 99 }, () => ledger.add()));
  assert.ok(ledger.free > 0.9 * TOTAL / 100, `${ledger.free} bytes are free`);
});
