import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { watchWriteDeadlines } from "./write_deadlines.ts";

Deno.test("every stuck writer expires once, and many of them in several turns", async () => {
  const clock = new VirtualClock();
  await clock.advance(1);
  const start = clock.now();
  const writers = new Map(Array.from({ length: 5_000 }, (_, id) => [id, { id, outbox: { writingSince: start } }]));
  writers.get(7)!.outbox.writingSince = 0;
  const expiredAt: number[] = [];
  const stop = watchWriteDeadlines({
    clock,
    limits: { writeDeadline: 2_000 },
    writers: () => writers.values(),
    writingSince: ({ outbox }) => outbox.writingSince,
    expired({ id }) {
      writers.delete(id);
      expiredAt.push(clock.now() - start);
    },
  });
  await clock.advance(1_999);
  assert.deepEqual(expiredAt, []);
  await clock.advance(600);
  assert.deepEqual([[...writers.keys()], expiredAt.length], [[7], 4_999]);
  assert.ok([...Map.groupBy(expiredAt, (time) => time).values()].every(({ length }) => length <= 1_000));

  stop();
  writers.get(7)!.outbox.writingSince = clock.now();
  await clock.advance(5_000);
  assert.equal(writers.size, 1);
});
