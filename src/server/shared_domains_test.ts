import assert from "node:assert/strict";
import type { LeafConnectionState } from "../ports/leaf_links.ts";
import type { State } from "../streaming/mod.ts";
import { sharedDomains } from "./shared_domains.ts";

/** Counts the warnings for two leaf nodes, if a stream of account A sources the domain "shop". */
function warnings(first: object, second: object): number {
  const leaves = [first, second].map((each) => ({
    account: "A",
    domain: "shop",
    cluster: "",
    age: 9_000,
    idle: 1_000,
    ...each,
  }));
  const stream = { account: "A", config: { sources: [{ name: "O", external: { api: "$JS.shop.API" } }] } };
  return sharedDomains(leaves as LeafConnectionState[], { streams: new Map([["S", { stream }]]) } as unknown as State)
    .length;
}

Deno.test("only unrelated leaf nodes in the account and the domain of a source get a warning", () => {
  assert.deepEqual([warnings({}, {}), warnings({ cluster: "a" }, { cluster: "b" })], [1, 1]);
  for (const both of [{ cluster: "a" }, { account: "B" }, { domain: "other" }]) assert.equal(warnings(both, both), 0);
  assert.equal(warnings({}, { account: "B" }), 0);
});

Deno.test("a connection that is silent since the next one began gets no warning", () => {
  assert.deepEqual([1_000, 8_000, 10_000].map((idle) => warnings({ age: 99_000, idle }, {})), [1, 0, 0]);
});
