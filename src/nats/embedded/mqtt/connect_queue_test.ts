import assert from "node:assert/strict";
import { ConnectQueue, CONNECTS_AT_ONCE } from "./connect_queue.ts";

Deno.test("CONNECTs wait in order behind those of their own account, and any number may be refused in a row", () => {
  const queue = new ConnectQueue();
  const [first, gone, begun] = [{}, {}, [] as number[]];
  for (let i = 0; i < CONNECTS_AT_ONCE; i++) assert.equal(queue.enter("A", i === 0 ? first : {}, () => {}), false);
  assert.equal(queue.enter("B", {}, () => {}), false);
  assert.equal(queue.enter("A", gone, assert.fail), true);
  for (let i = 0; i < 20_000; i++) {
    const client = {};
    queue.enter("A", client, () => (begun.push(i), queue.leave("A", client)));
  }
  queue.leave("A", gone);
  assert.equal(begun.length, 0);
  queue.leave("A", first);
  assert.deepEqual(begun, Array.from({ length: 20_000 }, (_, i) => i));
});
