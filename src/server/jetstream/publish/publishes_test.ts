/** How a follower subscribes to the subjects of many streams. */
import assert from "node:assert/strict";
import { ampleMemory } from "../../../../tests/support/virtual/ample_memory.ts";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Handler } from "../../../ports/message_bus.ts";
import { DEFAULT_LIMITS } from "../../../protocol/limits.ts";
import { StreamPublishes } from "./publishes.ts";

/** More than one slice subscribes to. */
const STREAMS = 5_000;
const driver = new MachineDriver();
driver.commit({ kind: "set limits", ...DEFAULT_LIMITS, maxChannels: 0 });
for (let i = 0; i < STREAMS; i++) driver.stream({}, `s${i}`);

class Follower {
  readonly clock = new VirtualClock();
  readonly handlers = new Map<string, Handler>();
  readonly publishes: StreamPublishes;
  buffered = 0;

  constructor({ machine } = driver) {
    const subscribe = (subject: string, handler: Handler) => {
      assert.equal(this.handlers.has(subject), false);
      this.handlers.set(subject, handler);
      return { unsubscribe: () => this.handlers.delete(subject) };
    };
    const deps = { machine, memory: ampleMemory(), clock: this.clock, bus: { subscribe }, keep: () => this.buffered++ };
    this.publishes = new StreamPublishes({ ...deps, domain: "", publisher: { maxWaitingBytes: 1 } } as never);
  }
}

Deno.test("a follower subscribes to many streams in slices, and a new leader has all at once", async () => {
  const { publishes, handlers, clock } = new Follower();
  publishes.followAll();
  assert.ok(handlers.size < STREAMS);
  publishes.open();
  assert.equal(handlers.size, STREAMS);
  publishes.close();
  await clock.settle();
  assert.equal(handlers.size, 0);
});

Deno.test("a follower that skips publishes buffers none while it is still unsubscribing", async () => {
  const follower = new Follower();
  const { publishes, handlers, clock } = follower;
  const publishToLast = () => handlers.get(`s${STREAMS - 1}`)!({} as never);
  publishes.followAll();
  await clock.settle();
  publishToLast();
  publishes.skipPublishes(true);
  publishToLast();
  assert.equal(follower.buffered, 1);
  publishes.skipPublishes(false);
  await clock.settle();
  publishToLast();
  assert.deepEqual([follower.buffered, handlers.size], [2, STREAMS]);
});

Deno.test("a follower subscribes to one stream's subjects in slices, and a new leader has all at once", () => {
  const wide = new MachineDriver();
  wide.stream({ subjects: Array.from({ length: 2_000 }, (_, i) => `s.${i}`) }, "$JS.S");
  for (let steps = 0; steps < 16; steps += 3) {
    const { publishes, handlers, clock } = new Follower(wide);
    // Every step uses up a time slice.
    let time = 0;
    clock.now = () => time += 100;
    publishes.followAll();
    const remaining = publishes.followRemaining();
    for (let step = 0, before = 0; step < steps; step++, before = handlers.size) {
      remaining.next();
      assert.ok(handlers.size - before <= 256);
    }
    publishes.open();
    assert.equal(handlers.size, 2_000);
    publishes.close();
    assert.equal(handlers.size, 0);
  }
});
