/** A channel's history arrives complete and in order, without a pause that the server would time out on. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { sleep } from "../../ports/clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import type { Millis } from "../../protocol/units.ts";
import { restoreHistory } from "./history.ts";
import { Pace } from "./pace.ts";
import type { StreamPlan } from "./plan.ts";
import type { Source } from "./source.ts";
import type { Target } from "./target.ts";

/** nats-server aborts a restore after this much silence. */
const GIVES_UP: Millis = 5_000;

for (const length of [500_000, 10]) {
  Deno.test(`a slow channel with messages of ${length} bytes does not end its restoration`, () =>
    restoreSlowly(length));
}

async function restoreSlowly(length: number): Promise<void> {
  const clock = new VirtualClock();
  const channel = { name: "orders", msgs: 100, first_seq: 1, last_seq: 100 } as ChannelView;
  const plan = { channel: "orders", stream: "orders", storage: "file" } as StreamPlan;
  const data = new Uint8Array(length).fill(7);
  const source: Pick<Source, "read" | "clusterId"> = {
    clusterId: "c",
    async read(_channel, from) {
      await sleep(clock, 4_000);
      return { messages: [{ sequence: from, data, timestamp: 1n }], next: from + 1 };
    },
  };
  let size = 0;
  let heardAt = clock.now();
  let longest: Millis = 0;
  const target = {
    maxPayload: 1_000_000,
    beginRestoration: () =>
      Promise.resolve({
        config: { name: "orders" },
        async send(piece: Uint8Array) {
          assert.ok(piece.length > 0);
          size += piece.length;
          longest = Math.max(longest, clock.now() - heardAt);
          heardAt = clock.now();
          await sleep(clock, 5);
        },
        end: () => Promise.resolve({ messages: 100, first_seq: 1, last_seq: 100 }),
      }),
  };
  const restoring = restoreHistory(plan, channel, {
    source: source as Source,
    target: target as unknown as Target,
    clock,
    pace: new Pace(0),
    reached() {},
  });
  let isOver = false;
  restoring.finally(() => isOver = true);
  while (!isOver) await clock.advance(100);
  await restoring;
  assert.ok(size > 100 * data.length);
  assert.ok(longest < GIVES_UP, `nothing for ${longest} ms`);
  assert.ok(clock.now() > 100_000);
}
