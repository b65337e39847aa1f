import assert from "node:assert/strict";
import { chartOf, readResults, tableOf } from "./bench_chart.ts";

const OUTPUT = `nats-server: v2.15.3
3 node(s), TLS false; per second, CPU µs each, p50 and p99 ms: ours | nats-server syncing | ratios of rates
consume and ack                    60040   22.0   0.00    0.00 |   30000   47.0   0.00    0.00 | 2.00 | rounds: 60040/30020 90000/20000 41000/40000
end to end at 2000/s                2000  788.0   8.50   36.80 |    2000  672.0  22.50   50.40 | 1.00 | rounds: 2000/2000
3 node(s), TLS true; per second, CPU µs each, p50 and p99 ms: ours | nats-server syncing | nats-server | ratios of rates
consume and ack                     5000   50.0   0.80    3.60 |   10000   42.0   0.50    4.50 |   20000   40.0   0.40    4.70 | 0.50 0.25 | rounds: 5000/10000
`;

Deno.test("a table has medians with their ranges, with TLS beside without", () => {
  assert.deepEqual(readResults(OUTPUT).flatMap((section) => tableOf(section).trim().split("\n").slice(4)), [
    "| Consume and ack | 60,000 (41,000–90,000) | 2 (1–4.5) | 5,000 (5,000–5,000) | 0.5 (0.5–0.5) |",
    "| End to end at 2000/s | 2,000 (2,000–2,000) |  |  |  |",
  ]);
});

Deno.test("the bars of twice and of half the rate are equally long, and a fixed rate has none", () => {
  const bars = chartOf(readResults(OUTPUT)).matchAll(/<rect x="(\d+)" y="\d+" width="(\d+)"/g);
  assert.deepEqual([...bars].map(([, x, width]) => [x, width]), [["370", "66"], ["304", "66"]]);
});

Deno.test("a failed run and other text are refused", () => {
  assert.throws(() => readResults(OUTPUT.replace("/10000", "/0")), /"Consume and ack" has failed/);
  assert.throws(() => readResults("hello"), /no output of/);
});
