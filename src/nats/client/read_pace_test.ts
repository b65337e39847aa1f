/** A follower's reads, with a publisher on the NATS server that never waits. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { ReadPace } from "./read_pace.ts";

/** The size of the receive buffer, in bytes. */
const WINDOW = 100_000;
const DURATION = 2_000;

interface Course {
  readonly reads: number;
  /** The most bytes that the NATS server had to queue because the receive buffer was full. */
  readonly heldBack: number;
}

/** Reads for two seconds. `sent` returns the bytes that have been sent by a given time. */
async function follow(sent: (now: number) => number): Promise<Course> {
  const clock = new VirtualClock();
  const pace = new ReadPace(clock);
  pace.relax(true);
  let reads = 0;
  let taken = 0;
  let heldBack = 0;
  while (clock.now() < DURATION) {
    const waiting = sent(clock.now()) - taken;
    if (waiting < 1) {
      await clock.advance(0.1);
      continue;
    }
    heldBack = Math.max(heldBack, waiting - WINDOW);
    const received = Math.min(waiting, WINDOW);
    taken += received;
    reads++;
    const pause = pace.pause(received);
    await clock.advance(clock.nextAt! - clock.now());
    await pause;
  }
  return { reads, heldBack };
}

Deno.test("a follower reads as fast as publishers send, up to 90 MB/s", async () => {
  for (const megabytes of [2, 6, 20, 90]) {
    const { heldBack } = await follow((now) => megabytes * 1_000 * now);
    // This much accumulates during the first long pause.
    assert.ok(heldBack < 60 * megabytes * 1_000, `${heldBack} bytes held back at ${megabytes} MB/s`);
  }
});

Deno.test("a follower keeps up with bursts of 2 MB after every lull", async () => {
  const { heldBack } = await follow((now) => 2_000_000 * Math.ceil(now / 200));
  assert.ok(heldBack < 2_000_000, `${heldBack} bytes held back`);
});

Deno.test("with little traffic a follower reads 50 times per second", async () => {
  const { reads } = await follow((now) => 500 * now);
  assert.ok(reads <= DURATION / 20 + 1, `${reads} reads`);
});

Deno.test("relax(false) ends the current pause", async () => {
  const clock = new VirtualClock();
  const pace = new ReadPace(clock);
  pace.relax(true);
  const pause = pace.pause(1);
  pace.relax(false);
  await pause;
  assert.equal(clock.now(), 0);
});
