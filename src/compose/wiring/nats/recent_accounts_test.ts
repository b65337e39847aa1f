import assert from "node:assert/strict";
import { MemoryFiles } from "../../../../tests/support/virtual/memory_files.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { accountDirectory } from "./account_directory.ts";
import { recentAccounts } from "./recent_accounts.ts";

const [first, second, third] = ["A", "B", "C"].map((letter) => `A${letter.repeat(55)}`) as [string, string, string];
const options = {
  ...{ type: "cache", url: "", dir: "jwt", allowDelete: false, hardDelete: false, interval: 0, timeout: 0 } as const,
  ...{ limit: 0, ttl: 0 },
};

function fixture(limits: { readonly limit: number; readonly lifetime: number }) {
  const [files, clock] = [new MemoryFiles(), new VirtualClock()];
  const open = () => recentAccounts(accountDirectory(options, files), clock, limits);
  return { clock, open, accounts: open() };
}

Deno.test("a full account cache evicts the least recently used JWT", () => {
  const { accounts } = fixture({ limit: 2, lifetime: 0 });
  accounts.put(first, "1");
  accounts.put(second, "2");
  accounts.get(first);
  accounts.put(third, "3");
  assert.deepEqual(accounts.keys(), [first, third]);
  accounts.put(third, "4");
  assert.deepEqual([accounts.get(first), accounts.get(second), accounts.get(third)], ["1", undefined, "4"]);
});

Deno.test("unused accounts expire from the cache, and a restart resets their age", async () => {
  const { accounts, clock, open } = fixture({ limit: 0, lifetime: 60_000 });
  accounts.put(first, "1");
  accounts.put(second, "2");
  await clock.advance(40_000);
  assert.equal(accounts.get(first), "1");
  await clock.advance(40_000);
  assert.deepEqual(accounts.keys(), [first]);
  const again = open();
  await clock.advance(59_000);
  assert.deepEqual(again.keys(), [first]);
  await clock.advance(1_000);
  assert.deepEqual(again.keys(), []);
});
