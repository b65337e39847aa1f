import assert from "node:assert/strict";
import type { Channel } from "../core/mod.ts";
import { ChannelChanges } from "./changes.ts";

Deno.test("each reader gets the changes since its position, or learns that it is too far behind", () => {
  const changes = new ChannelChanges(new Map(["a", "b"].map((name) => [name, { name } as Channel])));
  const since = (position: number) => changes.since(position)?.map(({ name }) => name).join();
  const first = changes.position();
  for (const name of ["a", "deleted", "a", "b"]) changes.note(name);
  const second = changes.position();
  changes.note("b");
  assert.deepEqual([0, first, second, changes.position()].map(since), [undefined, "a,b,b", "b", ""]);
  for (let i = 0; i < 2_000; i++) changes.note(`${i}`);
  assert.equal(since(second), undefined);
  const last = changes.position();
  changes.noteAll();
  assert.equal(since(last), undefined);
});
