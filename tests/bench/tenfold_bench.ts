/**
 * Compares the CPU time of the server's main thread for MQTT workloads of a usual size and of ten times that. Each size
 * runs on a new server, after a warm-up at the usual size. Needs Linux.
 *
 *     deno run -A tests/bench/tenfold_bench.ts [PATTERN]
 */
import { AN_HOUR, connect, device, field, publish, settle, sized, subscribe } from "../support/shapes/mqtt.ts";
import { Target } from "../support/shapes/target.ts";
import { overlapping, times } from "../support/shapes/texts.ts";

/** `prefix` keeps the warm-up apart. */
type Workload = (target: Target, count: number, prefix: string) => Promise<unknown>;

async function inHundreds(count: number, act: (i: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += 100) await Promise.all(times(100, (i) => act(from + i)));
}

const WORKLOADS: Record<string, readonly [usual: number, Workload]> = {
  "sessions": [1_000, (target, count, prefix) =>
    inHundreds(count, async (i) => {
      const hello = connect(`${prefix}${i}`, { properties: `\x11${AN_HOUR}` });
      (await settle(target.dial("mqtt"), hello, subscribe([`${prefix}/${i}/#`]))).close();
    })],
  "overlapping filters": [1_000, async (target, count, prefix) => {
    const filters = overlapping(14, "+", "/").slice(0, count).map((each) => `${prefix}/${each}`);
    const wire = await device(target, subscribe(filters, "\x0b\x01"));
    for (let i = 0; i < 200; i++) await settle(wire, publish(`${prefix}${"/a".repeat(14)}`));
  }],
  "wills": [1_000, async (target, count, prefix) => {
    const reader = await device(target, subscribe([`${prefix}/#`]));
    await inHundreds(count, async (i) => {
      const will = sized("") + field(`${prefix}/${i}`) + field("gone");
      (await settle(target.dial("mqtt"), connect(`${prefix}${i}`, { will }))).close();
    });
    await settle(reader);
  }],
  "retained messages": [5_000, async (target, count, prefix) => {
    const wire = await device(target, times(count, (i) => `\x31${sized(`${field(`${prefix}/${i}`)}\0x`)}`).join(""));
    await wire.ask(`${prefix}/${count - 1}`, subscribe([`${prefix}/#`]));
  }],
};

async function measure(workload: Workload, usual: number, count: number): Promise<number> {
  await using target = new Target(4_096, 2_048);
  await workload(await target.ready(), usual, "warm");
  const begun = target.time;
  await workload(target, count, "real");
  return Math.round(target.time - begun);
}

for (const [name, [usual, workload]] of Object.entries(WORKLOADS)) {
  if (!new RegExp(Deno.args[0] ?? "").test(name)) continue;
  const [small, large] = [await measure(workload, usual, usual), await measure(workload, usual, 10 * usual)];
  console.log(`${name}: ${small} ms for ${usual}, ${large} ms for ${10 * usual}: ${(large / small).toFixed(1)} times`);
}
