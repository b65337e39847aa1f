import assert from "node:assert/strict";
import type { Clock } from "../../../ports/clock.ts";
import { CloseQueue } from "./close_queue.ts";

Deno.test("a few sessions close at once, and many close in order over several turns", () => {
  const turns: (() => void)[] = [];
  const queue = new CloseQueue({ now: () => 0, soon: (run) => void turns.push(run) } as Clock);
  const closed: number[] = [];
  const all = Array.from({ length: 200 }, (_, i) => i);
  for (const i of all) queue.add(() => closed.push(i));
  const counts = [closed.length];
  while (turns.length > 0) {
    turns.shift()!();
    counts.push(closed.length);
  }
  assert.deepEqual([[...new Set(counts)], closed], [[64, 128, 192, 200], all]);
});
