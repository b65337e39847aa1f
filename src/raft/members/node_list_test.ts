import assert from "node:assert/strict";
import fc from "fast-check";
import { listedIds, listedIncarnation, listText, memberText } from "./node_list.ts";

const id = fc.oneof(fc.string({ minLength: 1 }), fc.constantFrom("a", "a=b", "a,b", "%2C", '"stan-1"'));

Deno.test("lists give back the node IDs that were put in, whatever they hold", () => {
  fc.assert(fc.property(fc.uniqueArray(id), (ids) => assert.deepEqual(listedIds(listText(ids)), ids)), { seed: 1 });
});

Deno.test("listedIncarnation() finds exactly the node that is asked for", () => {
  fc.assert(
    fc.property(fc.uniqueArray(id, { minLength: 2 }), ([absent, ...ids]) => {
      const members = ids.map((each, i) => memberText(each, `${i}`)).join(",");
      ids.forEach((each, i) => assert.equal(listedIncarnation(members, each), `${i}`));
      assert.equal(listedIncarnation(members, absent!), undefined);
    }),
    { seed: 1 },
  );
});

Deno.test("IDs of letters, digits, - and _ appear unescaped in lists, as other releases expect", () => {
  assert.equal(listText(["node-1", "b_2"]), "node-1,b_2");
  assert.equal(memberText("a.b", "00ff"), "a.b=00ff");
});
