/** Histories with consumer resets, the ack policy `flow_control`, and late acks. */
import { SeededRandom } from "../support/seeded_random.ts";
import type { Fields, History, Step } from "./history.ts";

const HOUR = 3_600e9;
const CONSUMERS = ["A", "B"];

export function consumerResetHistory(seed: number, length: number): History {
  const random = new SeededRandom(seed);
  const retention = random.pick(["limits", "interest", "workqueue"]);
  const subjects = random.pick([["a.ü"], ["a.*"]]);
  const consumers = retention === "workqueue" ? CONSUMERS.slice(0, 1) : CONSUMERS;
  const publish = (): Step => ({ kind: "publish", messages: [{ subject: "a.ü", size: 5, fields: {} }] });
  const steps: Step[] = [{ kind: "create stream", fields: { subjects, retention } }, publish(), publish()];
  for (const consumer of consumers) {
    const fields = { ack_policy: "explicit", ack_wait: HOUR, ...(retention === "limits" ? startOf(random) : {}) };
    steps.push({ kind: "create consumer", consumer, fields });
  }
  while (steps.length < length) {
    const consumer = random.pick(consumers);
    const kind = random.below(20);
    if (kind < 5) steps.push(publish());
    else if (kind < 10) steps.push({ kind: "pull", consumer, fields: { batch: random.between(1, 3), no_wait: true } });
    else if (kind < 15) {
      steps.push({ kind: "ack", consumer, back: random.below(3), repeat: false, body: random.pick(["+ACK", "-NAK"]) });
    } else if (kind < 19) {
      // After a reset beyond the end, nats-server keeps the skipped messages of an interest stream.
      const seq = random.pick([0, 0, "@last-3", "@last-1", "@last+1", retention === "interest" ? 0 : "@last+3"]);
      steps.push({ kind: "reset", consumer, fields: seq === 0 ? {} : { seq } });
    } else {
      steps.push({ kind: "create consumer", consumer: "F", fields: flowAcksOf(random) });
      steps.push({ kind: "reset", consumer: "F", fields: {} }, { kind: "delete consumer", consumer: "F" });
    }
  }
  return steps;
}

function startOf(random: SeededRandom): Fields {
  return random.pick<Fields>([
    {},
    {},
    { deliver_policy: "new" },
    { deliver_policy: "by_start_sequence", opt_start_seq: 2 },
    { deliver_policy: "by_start_time", opt_start_time: "@time-0" },
  ]);
}

/** Nobody subscribes to the deliver subject, because heartbeats would make the history depend on time. */
function flowAcksOf(random: SeededRandom): Fields {
  const change = random.pick<Fields>([
    ...[{}, {}, { idle_heartbeat: HOUR }, { max_ack_pending: 5 }, { max_ack_pending: -1 }] as Fields[],
    ...[{ deliver_subject: null }, { ack_wait: HOUR }, { backoff: [HOUR] }, { max_deliver: 2 }] as Fields[],
  ]);
  return { ack_policy: "flow_control", deliver_subject: "push.F", ...change };
}

/** Messages of an interest stream or a work queue reach `max_deliver`, and then get late acks. */
export function lateAckHistory(seed: number, length: number): History {
  const random = new SeededRandom(seed);
  const retention = random.pick(["interest", "interest", "workqueue"]);
  const consumers = retention === "workqueue" ? CONSUMERS.slice(0, 1) : CONSUMERS;
  const create = (consumer: string): Step[] => {
    const fields = { ack_policy: "explicit", ack_wait: HOUR, max_deliver: 2, deliver_subject: `push.${consumer}` };
    return [{ kind: "subscribe", consumer }, { kind: "create consumer", consumer, fields }];
  };
  const steps: Step[] = [
    { kind: "create stream", fields: { subjects: ["a.*"], retention } },
    ...consumers.flatMap(create),
  ];
  while (steps.length < length) {
    const consumer = random.pick(consumers);
    const ack = (body: string): Step => ({
      kind: "ack",
      consumer,
      back: random.below(2),
      repeat: body === "+ACK",
      body,
    });
    if (random.chance(0.2)) steps.push({ kind: "publish", messages: [{ subject: "a.ü", size: 5, fields: {} }] });
    else steps.push(ack(random.pick(["-NAK", "-NAK", "+ACK"])));
  }
  return steps;
}
