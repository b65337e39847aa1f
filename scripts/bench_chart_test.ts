import assert from "node:assert/strict";
import { chartOf, readResults, tableOf } from "./bench_chart.ts";

const OUTPUT = `nats-server: v2.15.3
3 node(s); per second, CPU µs each, p50 and p99 ms: ours | nats-server | nats-server syncing | ratios of rates
consume and ack                    60040   22.0   0.00    0.00 |   40000   34.0   0.00    0.00 |   30000   47.0   0.00    0.00 | 1.50 2.00
end to end at 2000/s                2000  788.0   8.50   36.80 |    2000  800.0   1.60    3.90 |    2000  672.0  22.50   50.40 | 1.00 1.00
1 node(s); per second, CPU µs each, p50 and p99 ms: ours | nats-server | nats-server syncing | ratios of rates
kv get, 15 clients                  5000   50.0   0.80    3.60 |   20000   40.0   0.40    4.70 |   10000   42.0   0.50    4.50 | 0.25 0.50
`;

Deno.test("the tables have the syncing server before the default one", () => {
  assert.deepEqual(readResults(OUTPUT).flatMap((section) => tableOf(section).trim().split("\n").slice(4)), [
    "| Consume and ack | 60,000 | 2.00 | 1.50 | 22 / 47 / 34 |  |  |",
    "| End to end at 2000/s | 2,000 |  |  | 788 / 672 / 800 | 8.5 / 22.5 / 1.6 | 36.8 / 50.4 / 3.9 |",
    "| KV get, 15 clients | 5,000 | 0.50 | 0.25 | 50 / 42 / 40 | 0.8 / 0.5 / 0.4 | 3.6 / 4.5 / 4.7 |",
  ]);
});

Deno.test("the bars of twice and of half the rate are equally long, and a fixed rate has none", () => {
  const bars = chartOf(readResults(OUTPUT)).matchAll(/<rect x="(\d+)" y="\d+" width="(\d+)"/g);
  assert.deepEqual([...bars].map(([, x, width]) => [x, width]), [["370", "66"], ["304", "66"]]);
});

Deno.test("a failed run and other text are refused", () => {
  assert.throws(() => readResults(OUTPUT.replace("10000", "    0")), /"KV get, 15 clients" has failed/);
  assert.throws(() => readResults("hello"), /no output of/);
});
