import assert from "node:assert/strict";
import fc from "fast-check";
import {
  isNodeId,
  isSameNode,
  majorityValue,
  memberOf,
  quorumOf,
  votersOf,
  withMember,
  withoutMember,
} from "./membership.ts";

const a = { id: "a", incarnation: "a1", voter: true };
const b = { id: "b", incarnation: "", voter: false };

Deno.test("withMember() keeps members sorted and an id once", () => {
  const both = withMember({ members: [b] }, a);
  assert.deepEqual(both.members.map((member) => member.id), ["a", "b"]);
  const promoted = withMember(both, { ...b, voter: true });
  assert.deepEqual(votersOf(promoted), ["a", "b"]);
  assert.deepEqual(votersOf(both), ["a"], "the membership it was made from stays");
});

Deno.test("withoutMember() leaves the others", () => {
  assert.deepEqual(withoutMember({ members: [a, b] }, "a").members, [b]);
  assert.equal(memberOf({ members: [a] }, "b"), undefined);
});

Deno.test("isSameNode() matches any incarnation of an unbound member and one of a bound member", () => {
  assert(isSameNode(b, "anything"));
  assert(isSameNode(a, "a1"));
  assert(!isSameNode(a, "a2"));
});

Deno.test("majorityValue() is the largest number that more than half of the values reach", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(20), { minLength: 1, maxLength: 9 }), (values) => {
      const value = majorityValue(values.slice())!;
      const reaching = (bound: number) => values.filter((each) => each >= bound).length;
      assert(reaching(value) >= quorumOf(values.length));
      assert(reaching(value + 1) < quorumOf(values.length));
    }),
    { seed: 1 },
  );
  assert.equal(majorityValue([]), undefined);
});

Deno.test("isNodeId() allows any text that is not too long", () => {
  for (const id of ["a", '"stan-1"', "a b", ">", "a..b", "/", "ü".repeat(500)]) assert(isNodeId(id), id);
  for (const id of ["", "x".repeat(1_001), "ü".repeat(501)]) assert(!isNodeId(id), id);
});
