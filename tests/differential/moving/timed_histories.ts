/**
 * Histories whose timers are set before the move and fire before, during or after it: TTLs, `max_age` and schedules. The
 * comparison begins when all have fired, and sets none that fires.
 */
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { Fields, History, Step } from "../history.ts";

/** The milliseconds after which every timer has fired. */
export const TIMERS_END = 11_000;
export const SCHEDULE_TARGET = "a.zö";
const SECOND = 1e9;
const HOUR = 3_600 * SECOND;
const RELATIVE_SCHEDULE = /^(at|yearly) in (\d+)s$/;
/** Each fires exactly once. A recurring one then stays, unless its TTL ends before the second occurrence. */
const SCHEDULES: readonly Fields[] = [
  ...[2, 5, 9].flatMap((seconds) => ["at", "yearly"].map((kind) => ({ "Nats-Schedule": `${kind} in ${seconds}s` }))),
  { "Nats-Schedule": "@every 6s", "Nats-TTL": "10s" },
  { "Nats-Schedule": "@every 6s", "Nats-TTL": "10s", "Nats-Schedule-Rollup": "sub" },
];

export function timedHistory(random: SeededRandom): { readonly before: History; readonly after: History } {
  const publish = (subject: string, fields: Fields): Step => ({
    kind: "publish",
    messages: [{ subject, size: 5, fields }],
  });
  const pull = (batch: number): Step => ({ kind: "pull", consumer: "A", fields: { batch, no_wait: true } });
  const activity = (ttls: readonly string[]): Step[] =>
    Array.from({ length: 12 }, (): Step => {
      if (random.chance(0.15)) return pull(2);
      if (random.chance(0.15)) {
        return { kind: "ack", consumer: "A", back: random.below(3), repeat: false, body: "+ACK" };
      }
      return publish(random.pick(["a.x", "a.東"]), random.chance(0.7) ? { "Nats-TTL": random.pick(ttls) } : {});
    });
  const ages = random.chance(0.3);
  const stream: Fields = {
    ...{ subjects: ["a.*", "s.*"], retention: random.pick(["limits", "workqueue", "interest"]), allow_msg_ttl: true },
    ...ages ? { max_age: random.pick([2, 8]) * SECOND, duplicate_window: SECOND } : { allow_msg_schedules: true },
  };
  const before: Step[] = [
    { kind: "create stream", fields: stream },
    { kind: "create consumer", consumer: "A", fields: { ack_policy: "explicit", ack_wait: HOUR } },
    ...activity(["1s", "4s", "9s", "1h", "never"]),
    ...ages ? [] : [publish("s.ü", { ...random.pick(SCHEDULES), "Nats-Schedule-Target": SCHEDULE_TARGET })],
    { kind: "unsubscribe", consumer: "A" },
  ];
  return { before, after: [{ kind: "update stream", fields: { max_age: 0 } }, pull(3), ...activity(["1h"]), pull(30)] };
}

/** Gives a schedule its time. `now` is the wall time in milliseconds. */
export function scheduledAt(step: Step, now: number): Step {
  const [message] = step.kind === "publish" ? step.messages : [];
  const [, kind, seconds] = RELATIVE_SCHEDULE.exec(String(message?.fields["Nats-Schedule"])) ?? [];
  if (message === undefined || kind === undefined) return step;
  const time = new Date((Math.floor(now / 1_000) + Number(seconds)) * 1_000);
  const cron = [
    time.getUTCSeconds(),
    time.getUTCMinutes(),
    time.getUTCHours(),
    time.getUTCDate(),
    time.getUTCMonth() + 1,
  ];
  const pattern = kind === "at" ? `@at ${time.toISOString()}` : `${cron.join(" ")} *`;
  return { kind: "publish", messages: [{ ...message, fields: { ...message.fields, "Nats-Schedule": pattern } }] };
}
