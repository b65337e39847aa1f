import assert from "node:assert/strict";
import { DoubledDeliveries } from "./doubled_deliveries.ts";

Deno.test("a second arrival is surplus, and a second consumer is deleted once unless it may be the user's", () => {
  for (const isDurable of [false, true]) {
    const deleted: string[] = [];
    const doubled = new DoubledDeliveries({ name: "c", isDurable }, (name) => deleted.push(name));
    const kept = ["c1", "c2", "c1", "d1", "d2", "c2", "c1"].filter((each) => !doubled.isSurplus(each, each.charAt(0)));
    assert.deepEqual([kept.join(), deleted], isDurable ? ["c1,c2,d1,d2,c1", []] : ["c1,c2,c1", ["d"]]);
  }
});
