import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { silentLog } from "../../ports/log.ts";
import type { Effect } from "../../streaming/mod.ts";
import { Outbound } from "./outbound.ts";
import { Timers } from "./timers.ts";

class Fixture {
  readonly clock = new VirtualClock();
  readonly performed: string[] = [];
  readonly subscribed = new Set<string>();
  readonly outbound: Outbound;

  constructor() {
    const { clock } = this;
    const note = (what: string) => void this.performed.push(what);
    const subscribe = (inbox: string) => {
      this.subscribed.add(inbox);
      return { unsubscribe: () => this.subscribed.delete(inbox) };
    };
    const deps = { clock, timers: new Timers(clock), log: silentLog, bus: { subscribe }, journal: { mayServe: true } };
    const recorder = { setClient: note };
    this.outbound = new Outbound({ ...deps, recorder } as never);
    this.outbound.connect({ heartbeat: note, wake: note, clientsChanged() {} } as never);
    this.outbound.activate();
  }
}

const NAMES = Array.from({ length: 200 }, (_, i) => `client${i}`);
const heartbeat = (clientId: string): Effect => ({ kind: "heartbeat", clientId });

Deno.test("held effects are performed in steps and before later ones, while records are written at once", () => {
  const { outbound, performed } = new Fixture();
  outbound.hold();
  outbound.perform([...NAMES.map(heartbeat), { kind: "forget client", clientId: "record" }]);
  assert.deepEqual(performed.splice(0), ["record"]);
  const later: string[] = [];
  for (const _ of outbound.releaseHeld()) {
    later.push(`later${later.length}`);
    outbound.perform([heartbeat(later.at(-1)!)]);
  }
  outbound.perform([heartbeat("last")]);
  assert.ok(later.length > 1, `${later.length} steps`);
  assert.deepEqual(performed, [...NAMES, ...later, "last"]);
});

Deno.test("no timer fires before the last held effect is performed", async () => {
  const { outbound, performed, clock } = new Fixture();
  outbound.hold();
  outbound.perform([{ kind: "wake", key: "timer", at: clock.now() }, ...NAMES.map(heartbeat)]);
  for (const _ of outbound.releaseHeld()) await clock.advance(10);
  await clock.advance(1);
  assert.deepEqual(performed, [...NAMES, "timer"]);
});

Deno.test("a loss of leadership drops the held effects and abandons the steps, even if the leadership returns", async () => {
  const { outbound, performed, clock } = new Fixture();
  let steps = 0;
  outbound.hold();
  outbound.perform([heartbeat("held")]);
  const running = outbound.whileLeading(function* () {
    while (++steps < 1_000) yield;
    yield* outbound.releaseHeld();
  }());
  const before = steps;
  outbound.deactivate();
  outbound.activate();
  outbound.perform([{ kind: "wake", key: "timer", at: clock.now() }, heartbeat("new")]);
  await clock.advance(1);
  await running;
  assert.deepEqual([steps, performed], [before, ["new", "timer"]]);
});

Deno.test("a former leader ends many ack subscriptions in slices", async () => {
  const { outbound, subscribed, clock } = new Fixture();
  const listen = (_: unknown, i: number) => ({ kind: "listen", subscription: { ackInbox: `ack${i}` } }) as Effect;
  outbound.perform(Array.from({ length: 20_000 }, listen));
  outbound.deactivate();
  assert.ok(subscribed.size > 0);
  await clock.settle();
  assert.equal(subscribed.size, 0);
});
