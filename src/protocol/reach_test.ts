import assert from "node:assert/strict";
import fc from "fast-check";
import { ACCOUNT, ALL_LINKS, includes, intersection, linkZone, reachText, union, zonesIn } from "./reach.ts";

const PLACES = [ACCOUNT, linkZone("north"), linkZone("south")];
const zones = fc.subarray([...PLACES, ALL_LINKS]);
const reach = fc.option(zones, { nil: undefined });

Deno.test("a place is in an intersection if it is in both reaches, and in a union if it is in either", () => {
  fc.assert(
    fc.property(reach, reach, fc.constantFrom(...PLACES, linkZone("other")), (a, b, place) => {
      assert.equal(includes(intersection(a, b), place), includes(a, place) && includes(b, place));
      assert.equal(includes(union(a, b), place), includes(a, place) || includes(b, place));
    }),
    { seed: 1 },
  );
});

Deno.test("a recorded reach reads as it was written, and the mark of release 1.7.0 as no zone", () => {
  fc.assert(fc.property(zones, (each) => assert.deepEqual(zonesIn(reachText(each)), each)), { seed: 1 });
  assert.deepEqual(zonesIn("true"), []);
});

Deno.test("a reach stays bounded and readable however many leaf nodes request it", () => {
  const links = Array.from({ length: 100 }, (_, i) => [linkZone(`${i}`)]);
  const all = links.reduce<readonly string[] | undefined>(union, [ACCOUNT]) ?? [];
  assert.ok(all.length < 20 && includes(all, ACCOUNT) && includes(all, linkZone("99")));
  assert.deepEqual(zonesIn(reachText(all)), all);
});
