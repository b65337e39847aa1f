/**
 * Histories of a stream with message schedules. A schedule is either due at once or not within the history, so that the
 * comparison after its publish waits for both servers to fire it. Recurring firings are not compared.
 */
import { SeededRandom } from "../support/seeded_random.ts";
import type { Fields, History, Message, Step } from "./history.ts";

const SCHEDULES = ["s.1", "s.2", "s.東"];
const TARGETS = ["t.1", "t.ü"];
export const DUE_SCHEDULE = "@at 2001-02-03T04:05:06Z";
const LATER = ["@at 2200-01-01T00:00:00+01:00", "@every 100h", "0 0 0 29 feb ?"];
const INVALID_PATTERNS = ["@at tomorrow", "@every 10ms", "@every 1d", "* * * * *", "0 0 0 30 2 *", "0 0 0 * * 7"];
/** Each makes most schedules invalid. */
const INVALID: readonly Fields[] = [
  ...INVALID_PATTERNS.map((pattern) => ({ "Nats-Schedule": pattern })),
  ...["", "s.1", "t.*", "elsewhere", "t..1"].map((subject) => ({ "Nats-Schedule-Target": subject })),
  ...["s.1", "t.1", "t.>", "elsewhere"].map((subject) => ({ "Nats-Schedule-Source": subject })),
  ...["Europe/Berlin", "Europe/Nowhere", "+02:00"].map((zone) => ({ "Nats-Schedule-Time-Zone": zone })),
  ...["soon", "10ms"].map((ttl) => ({ "Nats-Schedule-TTL": ttl })),
  { "Nats-Schedule-Rollup": "all" },
  { "Nats-Rollup": "all" },
  { "Nats-Scheduler": "s.2" },
];

export function generateScheduleHistory(seed: number, length: number): History {
  const random = new SeededRandom(seed);
  const maybe = (probability: number, fields: Fields): Fields => random.chance(probability) ? fields : {};
  const message = (subject: string, fields: Fields): Message => ({
    subject,
    size: random.pick([0, 5, 60]),
    fields: { ...maybe(0.2, { "Colour": "red" }), ...fields },
  });
  const schedule = (): Message =>
    message(random.pick(SCHEDULES), {
      "Nats-Schedule": random.chance(0.3) ? DUE_SCHEDULE : random.pick(LATER),
      "Nats-Schedule-Target": random.pick(TARGETS),
      ...maybe(0.25, { "Nats-Schedule-Source": "sensor" }),
      ...maybe(0.2, { "Nats-Schedule-TTL": random.pick(["1h", "7200", "never"]) }),
      ...maybe(0.2, { "Nats-Schedule-Rollup": "sub" }),
      ...maybe(0.1, { "Nats-Rollup": "sub" }),
      ...maybe(0.1, { "Nats-TTL": "2h" }),
      ...random.pick<Fields>([
        ...new Array(5).fill({}),
        { "Nats-Msg-Id": `id${random.below(9)}` },
        { "Nats-Expected-Last-Sequence": "@last+0" },
        random.pick(INVALID),
        random.pick(INVALID),
      ]),
    });
  const cancellation = (): Message =>
    message(random.pick([...TARGETS, "s.1"]), {
      "Nats-Schedule-Next": random.chance(0.9) ? "purge" : "2200-01-01T00:00:00Z",
      ...maybe(0.9, { "Nats-Scheduler": random.pick([...SCHEDULES, ...SCHEDULES, "sensor", "s.*"]) }),
    });
  const plain = () => message(random.pick(["sensor", "sensor", ...TARGETS, ...SCHEDULES]), {});
  const other = (): Step =>
    random.pick<Step>([
      { kind: "get", fields: { last_by_subj: random.pick([...TARGETS, ...SCHEDULES]) } },
      { kind: "purge", fields: { filter: random.pick(SCHEDULES) } },
      { kind: "delete message", fields: { seq: `@last-${random.below(3)}`, no_erase: true } },
      { kind: "update stream", fields: { allow_msg_schedules: random.chance(0.7) } },
      {
        kind: "update stream",
        fields: random.pick<Fields>([{ allow_msg_ttl: true }, { allow_msg_schedules: true, discard: "new" }]),
      },
    ]);
  const steps: Step[] = [{
    kind: "create stream",
    fields: {
      subjects: ["s.*", "t.*", "sensor"],
      retention: random.pick(["limits", "workqueue"]),
      ...maybe(0.9, { allow_msg_schedules: true }),
      ...maybe(0.7, { allow_msg_ttl: true }),
      ...maybe(0.3, { max_msgs_per_subject: 2 }),
      ...maybe(0.3, { republish: { src: "t.>", dest: "out.>" } }),
    },
  }];
  while (steps.length < length) {
    if (random.chance(0.2)) steps.push(other());
    else {
      const next = random.pick([schedule, schedule, schedule, cancellation, plain])();
      steps.push({ kind: "publish", messages: [next] });
      // The headers of the stored schedule, or of the message that it has produced.
      if (next.fields["Nats-Schedule"] !== undefined) steps.push({ kind: "get", fields: { seq: "@last+0" } });
    }
  }
  return steps;
}
