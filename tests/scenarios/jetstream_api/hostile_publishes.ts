/** Generates the messages of atomic batches, fast batches and counters: valid ones, and ones with one bad value. */
import type { SeededRandom } from "../../support/seeded_random.ts";

const BAD_VALUES = ["", "0", "-1", "2", "1.5", "1001", "eob", "x", "é".repeat(40), "__proto__", "9".repeat(5_000)];
const BAD_LINES = [
  ...["Nats-Batch-Refusal: 400 1 x", "Nats-Batch-Refusal: x", "Nats-Batch-Id: other", "Nats-Required-Api-Level: x"],
  ...['Nats-Counter-Sources: {"A":null}', "Nats-Counter-Sources: {", "Nats-Stream-Source: B 99", "Nats-Rollup: all"],
];

/** Each entry is a set of options that a stream can have together. */
export const PUBLISH_OPTIONS: readonly object[] = [
  { allow_atomic: true, allow_batched: true },
  { allow_atomic: true, allow_batched: true, allow_msg_counter: true },
  { allow_batched: true, persist_mode: "async" },
];

export interface HostilePublish {
  readonly data: string;
  readonly reply: string;
  readonly lines: readonly string[];
}

/** Returns a batch of one to three messages. */
export function hostileBatch(random: SeededRandom): HostilePublish[] {
  const value = (valid: string | number) => random.chance(0.06) ? random.pick(BAD_VALUES) : String(valid);
  const token = (valid: string | number) => value(valid).slice(0, 100) || "-";
  const [id, count, isFast, isCounter] = [
    `b${random.below(3)}`,
    random.between(1, 3),
    random.chance(0.5),
    random.chance(0.5),
  ];
  const gaps = random.pick(["ok", "fail"]);
  return Array.from({ length: count }, (_, i) => {
    const ends = i === count - 1 && random.chance(0.8);
    const operation = ends ? random.between(2, 4) : Math.min(i, 1);
    const atomic = [`Nats-Batch-Id: ${value(id)}`, `Nats-Batch-Sequence: ${value(i + 1)}`];
    if (ends) atomic.push(`Nats-Batch-Commit: ${value(random.pick(["1", "eob"]))}`);
    return {
      data: isCounter && random.chance(0.9) ? "" : random.pick(["data", '{"val":"1"}', '{"val":1}']),
      reply: isFast ? ["replies", ...[id, 2, gaps, i + 1, operation].map(token), "$FI"].join(".") : "replies",
      lines: [
        ...isFast ? [] : atomic,
        ...isCounter ? [`Nats-Incr: ${value(-3)}`] : [],
        ...random.chance(0.1) ? [random.pick(BAD_LINES)] : [],
      ],
    };
  });
}
