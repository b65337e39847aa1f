import assert from "node:assert/strict";
import { emptyState, type Machine } from "../../streaming/mod.ts";
import { KnownNames } from "./known_names.ts";

Deno.test("the names of channels that do not exist are cached only for a while", () => {
  const state = emptyState();
  const lookedUp: string[] = [];
  state.channels.get = (name) => void lookedUp.push(name);
  const names = new KnownNames({ state } as unknown as Machine);
  const find = (name: string) => assert.equal(names.channelAt(new TextEncoder().encode(name), 0, name.length), name);
  for (const count of [100, 100, 1_000, 1]) for (let i = 0; i < count; i++) find(`c${i}`);
  assert.deepEqual(lookedUp.filter((name) => name === "c0"), ["c0", "c0"]);
});
