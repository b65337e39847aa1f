/** Histories that are interrupted by a move. Each has its own stream and subjects, so that many share a server. */
import { SeededRandom } from "../../support/seeded_random.ts";
import { FEATURES } from "../features.ts";
import { generateHistory } from "../generator.ts";
import { type Fields, type History, type Json, originOf, type Step } from "../history.ts";
import { timedHistory } from "./timed_histories.ts";

export interface MovedHistory {
  readonly seed: number;
  readonly feature: string;
  readonly stream: string;
  readonly prefix: string;
  readonly steps: History;
  /** The number of steps before the move. */
  readonly cut: number;
}

const HOUR = 3_600e9;
/** The request fields and headers whose values are subjects. */
const SUBJECT_FIELDS = new Set([
  ...["subjects", "filter", "filter_subject", "filter_subjects", "deliver_subject", "src", "dest"],
  ...["last_by_subj", "next_by_subj", "multi_last", "Nats-Expected-Last-Subject-Sequence-Subject"],
  ...["Nats-Schedule-Target", "Nats-Schedule-Source", "Nats-Scheduler"],
]);
/** Half of the histories are core ones, or derived from them. nats-server does not order by key. */
const MIX = ["core", "reset", "copies", "publish", "core", "schedules", "keys", "late-acks", "core"];
/** One history in this many has timers. */
const TIMED_EVERY = 8;

export function movedHistory(seed: number, length: number, ordersByKey: boolean): MovedHistory {
  const random = new SeededRandom(seed);
  const stream = `S${String(seed).padStart(7, "0")}`;
  const prefix = `h${seed}.`;
  if (seed % TIMED_EVERY === 1) {
    const { before, after } = timedHistory(random);
    const steps = [...before, ...after].map((step) => isolated(step, prefix));
    return { seed, feature: "timers", stream, prefix, steps, cut: before.length };
  }
  const feature = MIX[seed % MIX.length] ?? "core";
  const base = (FEATURES.get(feature) ?? generateHistory)(seed, length);
  const whole = feature === "copies"
    ? copying(base, stream, random)
    : feature === "keys" && ordersByKey
    ? byKey(base)
    : base;
  const cut = random.between(length / 4, length * 3 / 4);
  const [before, after] = [whole.slice(0, cut), whole.slice(cut)];
  const consumers = [...new Set(before.flatMap((step) => "consumer" in step ? [step.consumer] : []))]
    // The heartbeats of a consumer with the ack policy `flow_control` depend on time.
    .filter((name) => name !== "F");
  const each = (kind: "subscribe" | "unsubscribe") => consumers.map((consumer): Step => ({ kind, consumer }));
  // Pull requests and subscriptions belong to a connection, so they end before the move.
  const first = [...before, ...each("unsubscribe")];
  const second: Step[] = [{ kind: "get", fields: { seq: "@last+0" } }, ...each("subscribe"), ...after.map(inNewBatch)];
  return {
    seed,
    feature,
    stream,
    prefix,
    steps: [...first, ...second].map((step) => isolated(step, prefix)),
    cut: first.length,
  };
}

function byKey(history: History): History {
  const ordered = { ack_policy: "explicit", metadata: { "nss.order_by": "subject" } };
  return history.map((step) =>
    step.kind === "create consumer" ? { ...step, fields: { ...step.fields, ...ordered } } : step
  );
}

/** Makes the stream a mirror, or gives it a source. It refuses no message, so the session can wait for each copy. */
function copying(history: History, stream: string, random: SeededRandom): History {
  return history.flatMap((step): Step[] => {
    if (step.kind === "update stream") return [];
    if (step.kind === "publish") {
      return [{ ...step, messages: step.messages.slice(0, 1).map((each) => ({ ...each, fields: {} })) }];
    }
    // The size of the source header depends on the server.
    if (step.kind === "pull") return [{ ...step, fields: { ...step.fields, max_bytes: 0 } }];
    if (step.kind !== "create stream") return [step];
    const { subjects = [], retention = "limits", max_msgs = -1, max_msgs_per_subject = -1, allow_direct = false } =
      step.fields;
    const name = originOf(stream);
    const link = random.pick<Fields>([{ mirror: { name } }, { sources: [{ name }] }, {
      sources: [{ name, filter_subject: ">" }],
    }]);
    return [
      { kind: "create origin", fields: { subjects, retention: random.pick(["limits", "limits", "workqueue"]) } },
      { kind: "create stream", fields: { ...link, retention, max_msgs, max_msgs_per_subject, allow_direct } },
    ];
  });
}

/** An open batch is not moved, so the history continues none. */
function inNewBatch(step: Step): Step {
  if (step.kind !== "publish") return step;
  const messages = step.messages.map(({ fast, fields, ...rest }) => ({
    ...rest,
    ...(fast !== undefined && { fast: `m${fast}` }),
    fields: "Nats-Batch-Id" in fields ? { ...fields, "Nats-Batch-Id": `m${fields["Nats-Batch-Id"]}` } : fields,
  }));
  return { ...step, messages };
}

/** Returns the history with new names for the ids that none of the `kept` messages has. */
export function withKeptIds({ steps, cut }: MovedHistory, kept: readonly Fields[]): History {
  const headers = kept.map(({ hdrs = "" }) => atob(String(hdrs))).join("");
  const renamed = (fields: Fields): Fields => {
    const id = fields["Nats-Msg-Id"];
    const isKept = id === undefined || headers.includes(`Nats-Msg-Id: ${id}\r\n`);
    return isKept ? fields : { ...fields, "Nats-Msg-Id": `m${id}` };
  };
  return steps.map((step, i) =>
    i < cut || step.kind !== "publish"
      ? step
      : { ...step, messages: step.messages.map((each) => ({ ...each, fields: renamed(each.fields) })) }
  );
}

function isolated(step: Step, prefix: string): Step {
  const prefixed = (value: Json, isSubject: boolean): Json => {
    if (typeof value === "string") return isSubject && value !== "" ? prefix + value : value;
    if (Array.isArray(value)) return value.map((each) => prefixed(each, isSubject));
    return typeof value === "object" && value !== null ? inFields(value) : value;
  };
  const inFields = (fields: Fields): Fields =>
    Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [name, prefixed(value, SUBJECT_FIELDS.has(name))]),
    );
  if (step.kind === "publish") {
    const messages = step.messages.map((each) => ({
      ...each,
      subject: prefix + each.subject,
      fields: inFields(each.fields),
    }));
    return { ...step, messages };
  }
  if (!("fields" in step)) return step;
  // A long run would outlast the default duplicate window. A mirror has none.
  const hasWindow = step.kind === "create stream" && !("mirror" in step.fields);
  return { ...step, fields: { ...(hasWindow && { duplicate_window: HOUR }), ...inFields(step.fields) } };
}
