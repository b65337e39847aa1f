import assert from "node:assert/strict";
import { messagePortQueue, SystemClock, systemClock } from "./clock.ts";

Deno.test("now() never goes back and wall() agrees with the date", () => {
  const clock = systemClock();
  let last = clock.now();
  for (let i = 0; i < 1000; i++) {
    const next = clock.now();
    assert.ok(next >= last);
    last = next;
  }
  const before = Date.now();
  const wall = Number(clock.wall() / 1_000_000n);
  assert.ok(wall >= before - 3 && wall <= Date.now() + 3, `${wall - before} ms apart`);
});

Deno.test("wall() is finer than a millisecond", () => {
  const clock = systemClock();
  const times = Array.from({ length: 10_000 }, () => clock.wall());
  const steps = times.slice(1).map((time, i) => time - times[i]!);
  assert.ok(steps.some((step) => step > 0n && step < 500_000n), "no two times lie within half a millisecond");
});

Deno.test("wakeAt() wakes at the time or later, never at once", async () => {
  const clock = systemClock();
  for (const wait of [-5, 0, 0.4, 3, 12]) {
    const at = clock.now() + wait;
    let synchronous = true;
    await new Promise<void>((resolve) => {
      clock.wakeAt(at, () => {
        assert.ok(!synchronous, "woken inside of wakeAt");
        assert.ok(clock.now() >= at, `woken ${at - clock.now()} ms early`);
        resolve();
      });
      synchronous = false;
    });
  }
});

Deno.test("wakeAt() does not wake at once if the time passes during the call", () => {
  const clock = systemClock();
  const times = [100, 102];
  let isWoken = false;
  performance.now = () => times.shift() ?? 102;
  try {
    clock.wakeAt(101, () => isWoken = true)();
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
  assert.equal(isWoken, false);
});

Deno.test("wakeAt() does not wake after its cancel, which may be called twice", async () => {
  const clock = systemClock();
  let woken = 0;
  const cancels = [clock.wakeAt(clock.now() - 1, () => woken++), clock.wakeAt(clock.now() + 2, () => woken++)];
  for (const cancel of [...cancels, ...cancels]) cancel();
  await new Promise<void>((resolve) => clock.wakeAt(clock.now() + 6, resolve));
  assert.equal(woken, 0);
});

Deno.test("wakeAt() supports waits beyond the limit of one timer", async () => {
  const clock = systemClock();
  let woken = false;
  const cancel = clock.wakeAt(clock.now() + 1e12, () => woken = true);
  await new Promise<void>((resolve) => clock.wakeAt(clock.now() + 4, resolve));
  cancel();
  assert.equal(woken, false);
});

for (const [name, clock] of [["immediates", systemClock()], ["ports", new SystemClock(messagePortQueue())]] as const) {
  Deno.test(`soon() with ${name} runs each function once, in order, after microtasks and not at once`, async () => {
    const order: string[] = [];
    const done = new Promise<void>((resolve) => {
      clock.soon(() => order.push("first"));
      clock.soon(() => {
        order.push("second");
        clock.soon(() => {
          order.push("from within");
          resolve();
        });
      });
    });
    queueMicrotask(() => order.push("microtask"));
    order.push("now");
    await done;
    assert.deepEqual(order, ["now", "microtask", "first", "second", "from within"]);
  });
}
