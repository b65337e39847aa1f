/** A difference together with its circumstances, and the questions that known differences ask about them. */
import { matches } from "../../src/protocol/subjects/subjects.ts";
import type { Fields, History, Json, Message, Step } from "./history.ts";
import type { Difference } from "./observation.ts";

export interface Sighting extends Difference {
  readonly step: Step;
  readonly before: History;
  /** The whole observations of nats-server and of this server. */
  readonly oracle: Fields;
  readonly ours: Fields;
  /** The subject of every message that the stream has accepted, by sequence. */
  readonly published: ReadonlyMap<number, string>;
}

/** Returns the value at a dotted path, or `undefined`. */
export function at(value: Json | undefined, path: string): Json | undefined {
  return path.split(".").reduce((inner, name) => (inner as Fields | null | undefined)?.[name], value);
}

/** Whether this step or an earlier one satisfies `test`. */
export function happened({ step, before }: Sighting, test: (step: Step) => boolean): boolean {
  return test(step) || before.some(test);
}

/** A rollup is a purge on nats-server. */
export function purges(step: Step): boolean {
  return step.kind === "purge" ||
    (step.kind === "publish" && step.messages.some(({ fields }) => "Nats-Rollup" in fields));
}

export function firstMessage(step: Step): Message | undefined {
  return step.kind === "publish" ? step.messages[0] : undefined;
}

export function naks(step: Step): boolean {
  return step.kind === "ack" && step.body.startsWith("-NAK");
}

export interface ConsumerField {
  readonly name: string;
  /** The path inside the consumer info, such as `ack_floor.stream_seq`. */
  readonly field: string;
  readonly oracle: Fields;
  readonly ours: Fields;
}

/** Returns `undefined` unless the difference is in a consumer info, whether observed or part of a reply. */
export function consumerField({ path, oracle, ours }: Sighting): ConsumerField | undefined {
  const [, prefix, field] = /^(consumers\.\w+|received\.reply\.0)\.(.+)$/.exec(path) ?? [];
  if (prefix === undefined || at(oracle, `${prefix}.delivered`) === undefined) return undefined;
  const info = at(oracle, prefix) as Fields;
  return { name: info.name as string, field: field!, oracle: info, ours: at(ours, prefix) as Fields };
}

/** Whether the stream now has a message that matches the consumer's filters after one sequence and up to the other. */
function hasMessageBetween({ oracle, published }: Sighting, info: Fields, a: number, b: number): boolean {
  const first = at(oracle, "stream.state.first_seq") as number;
  const deleted = (at(oracle, "stream.state.deleted") ?? []) as number[];
  const filters = (at(info, "config.filter_subjects") ?? [at(info, "config.filter_subject") ?? ">"]) as string[];
  return [...published].some(([sequence, subject]) =>
    sequence > Math.min(a, b) && sequence <= Math.max(a, b) && sequence >= first && !deleted.includes(sequence) &&
    filters.some((filter) => matches(filter, subject))
  );
}

/** Whether nats-server's cursor or ack floor is further, with no message for the consumer in between. */
export function isAheadInGap(sighting: Sighting): boolean {
  const consumer = consumerField(sighting);
  return consumer?.field.endsWith(".stream_seq") === true && isGreater(sighting) &&
    !hasMessageBetween(sighting, consumer.oracle, Number(sighting.expected), Number(sighting.actual));
}

/** Whether nats-server's number is the greater one. */
export function isGreater({ expected, actual }: Sighting): boolean {
  return Number(expected) > Number(actual);
}

/** Returns both servers' replies to a published message if the difference is in those. */
export function publishReplies({ step, path, oracle, ours }: Sighting): (Json | undefined)[] {
  const [reply] = /^received\.reply\.\d+/.exec(path) ?? [];
  return step.kind === "publish" && reply !== undefined ? [at(oracle, reply), at(ours, reply)] : [];
}

/** Returns the number of messages in nats-server's stream that match the filters of the consumer that differs. */
export function storedFor(sighting: Sighting): number {
  const { oracle } = consumerField(sighting)!;
  return [...sighting.published.keys()].filter((each) => hasMessageBetween(sighting, oracle, each - 1, each)).length;
}

export function isLastDeleted(observation: Json): boolean {
  const deleted = at(observation, "stream.state.deleted") as number[] | undefined;
  return deleted?.at(-1) === at(observation, "stream.state.last_seq");
}

export function isPendingCount(sighting: Sighting): boolean {
  return sighting.path.endsWith(".ack.pending") || consumerField(sighting)?.field === "num_pending";
}

export function mayHaveExhausted(sighting: Sighting): boolean {
  return happened(sighting, naks) &&
    happened(sighting, (step) => "fields" in step && Number(step.fields.max_deliver) > 0);
}

/** Whether nats-server has delivered fewer messages, or has fewer left to deliver. */
export function isUnderserved(sighting: Sighting): boolean {
  return ["num_pending", "delivered.consumer_seq"].includes(consumerField(sighting)?.field ?? "") &&
    !isGreater(sighting);
}

export function switchesToInterest(step: Step): boolean {
  return step.kind === "update stream" && step.fields.retention === "interest";
}

export function changesFilter(consumer: string | undefined): (step: Step) => boolean {
  return (step) =>
    step.kind === "update consumer" && step.consumer === consumer &&
    ("filter_subject" in step.fields || "filter_subjects" in step.fields);
}
