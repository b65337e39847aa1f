import assert from "node:assert/strict";
import type { Names } from "./extensions.ts";
import { forbiddenName } from "./name_constraints.ts";

const NONE: Names = { dnsNames: [], emails: [], uris: [], addresses: [] };

function forbidden(names: Partial<Names>, permitted: Partial<Names>, excluded: Partial<Names> = {}) {
  const [own, ...lists] = [names, permitted, excluded].map((each) => ({ ...NONE, ...each }));
  return forbiddenName(own!, { permitted: lists[0]!, excluded: lists[1]! });
}

Deno.test("a constraint permits exactly the names that it would exclude", () => {
  const cases = [
    ["dnsNames", "A.test", ["a.TEST", "b.a.test", "*.a.test"], ["ba.test", "test", "*.other"]],
    ["dnsNames", ".a.test", ["b.a.test"], ["a.test"]],
    ["dnsNames", "", ["any"], []],
    ["emails", "a.test", ["x@a.test", "x@b.a.test"], ["x@b.test"]],
    ["emails", "x@a.test", ["x@A.test", '"\\x"@a.test'], ["X@a.test", "x@b.a.test"]],
    ["uris", "a.test", ["spiffe://a.test/x", "https://user@b.a.test:1"], ["https://a.test@b.test/a.test"]],
  ] as const;
  for (const [kind, constraint, covered, others] of cases) {
    const list = { [kind]: [constraint] };
    const verdicts = (name: string) => [forbidden({ [kind]: [name] }, list), forbidden({ [kind]: [name] }, {}, list)];
    for (const name of covered) assert.deepEqual(verdicts(name), [undefined, name]);
    for (const name of others) assert.deepEqual(verdicts(name), [name, undefined]);
  }
});

Deno.test("a wildcard is excluded if one of its hosts is, but is not permitted by one", () => {
  const [wildcard, host] = [{ dnsNames: ["*.test"] }, { dnsNames: ["a.test"] }];
  assert.deepEqual([forbidden(wildcard, host), forbidden(wildcard, {}, host)], ["*.test", "*.test"]);
  assert.equal(forbidden({ dnsNames: ["*"] }, {}, { dnsNames: ["a"] }), undefined);
});

Deno.test("an address lies in a range of its own family", () => {
  const range = { addresses: [Uint8Array.of(10, 1, 0, 0, 255, 255, 0, 0)] };
  const verdict = (bytes: number[]) => forbidden({ addresses: [Uint8Array.from(bytes)] }, range);
  assert.deepEqual([[10, 1, 2, 3], [10, 2, 0, 0], [10, 1, ...new Uint8Array(14)]].map(verdict), [
    undefined,
    "10.2.0.0",
    "a01::",
  ]);
});

Deno.test("a name that cannot be compared is forbidden, and so are more than 250,000 comparisons", () => {
  const cases = [["dnsNames", "a..b"], ["emails", "nobody"], ["uris", "urn:a"], ["uris", "https://10.0.0.1"]] as const;
  for (const [kind, name] of cases) assert.equal(forbidden({ [kind]: [name] }, {}), name);
  const many = (count: number) => ({ dnsNames: new Array<string>(count).fill("a") });
  assert.deepEqual([500, 501].map((count) => forbidden(many(count), many(500))), [undefined, "501 names"]);
});
