/** The preparation step before the first message is stored. */
import assert from "node:assert/strict";
import type { Journal } from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Operation } from "../protocol/operations/operations.ts";
import { beforeFirstPublish } from "./first_publish.ts";

function scene(prepare: (order: string[]) => Promise<void> | void) {
  const order: string[] = [];
  const journal = {
    commit(operations: readonly Operation[]) {
      order.push(operations.map(({ kind }) => kind).join());
      return [];
    },
  } as unknown as Journal;
  const prepared = beforeFirstPublish(journal.commit, () => prepare(order));
  const commit = async (kind: string) => await prepared([{ kind } as unknown as Operation]);
  return { order, commit };
}

Deno.test("commits wait in order while the preparation is in flight", async () => {
  const written = Promise.withResolvers<void>();
  const { order, commit } = scene((order) => written.promise.then(() => void order.push("noted")));
  await commit("create channel");
  const all = [commit("publish"), commit("publish"), commit("subscribe")];
  assert.deepEqual(order, ["create channel"]);
  written.resolve();
  await Promise.all(all);
  await commit("publish");
  assert.deepEqual(order, ["create channel", "noted", "publish", "publish", "subscribe", "publish"]);
});

Deno.test("publishes are refused while the preparation fails, and each retries it", async () => {
  let isFull = true;
  const { order, commit } = scene(async () => {
    if (isFull) throw new StoreFailed("full", "no room");
  });
  await assert.rejects(commit("publish"), /^NotCommitted: no room/);
  await assert.rejects(commit("publish"), /^NotCommitted: no room/);
  isFull = false;
  await commit("publish");
  assert.deepEqual(order, ["publish"]);
});
