/** Writes and reads a plan as an editable file in the configuration language. */
import {
  ConfigError,
  type ConfigIo,
  ConfigMap,
  millisText,
  type Node,
  parseDuration,
  quoted,
} from "../../config/language/mod.ts";
import { parseFile } from "../../config/language/parser.ts";
import { type Millis, millisFromNanos } from "../../protocol/units.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { ConsumerPlan, Plan, StreamPlan } from "./plan.ts";

const HEAD = [
  "Maps channels to JetStream streams. Delete what should not be migrated, edit names and limits (0: none), and",
  "give the file to the other commands with --plan.",
];

export function planText({ streams, losses }: Plan): string {
  const notes = ["", "What JetStream does not keep:", ...losses.map((loss) => `- ${loss}`)];
  return [
    ...[...HEAD, ...losses.length === 0 ? [] : notes].map((line) => `# ${line}`.trimEnd()),
    "streams: [",
    ...streams.flatMap((stream) => ["  {", ...linesOf(stream).map((line) => `    ${line}`), "  }"]),
    "]",
    "",
  ].join("\n");
}

function linesOf(plan: StreamPlan): string[] {
  return [
    `channel: ${quoted(plan.channel)}`,
    `stream: ${quoted(plan.stream)}`,
    `storage: ${plan.storage}`,
    `replicas: ${plan.replicas}`,
    `max_msgs: ${plan.maxMessages}`,
    `max_bytes: ${plan.maxBytes}`,
    `max_age: ${quoted(millisText(plan.maxAge))}`,
    `max_consumers: ${plan.maxConsumers}`,
    ...plan.consumers.length === 0
      ? ["consumers: []"]
      : ["consumers: [", ...plan.consumers.map((consumer) => `  ${lineOf(consumer)}`), "]"],
  ];
}

function lineOf({ subscription, client, consumer, ackWait, maxPending }: ConsumerPlan): string {
  const whose = client === "" ? "" : `client: ${quoted(client)}, `;
  const limits = `ack_wait: ${quoted(millisText(ackWait))}, max_ack_pending: ${maxPending}`;
  return `{ ${whose}subscription: ${quoted(subscription)}, consumer: ${quoted(consumer)}, ${limits} }`;
}

/** Throws CopyFailed with the position of the mistake. */
export function readPlan(path: string, io: ConfigIo): readonly StreamPlan[] {
  try {
    const fields = new PlanEntries(parseFile(path, io), path);
    const streams = fields.list("streams").map((node) => streamOf(PlanEntries.of(node)));
    fields.end();
    checkNames(streams, path);
    return streams;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new CopyFailed("impossible", `the plan cannot be read: ${error.message}`, { cause: error });
  }
}

const NAME = /^[^ \t-\r.*>/\\]{1,255}$/;

function streamOf(fields: PlanEntries): StreamPlan {
  const stream: StreamPlan = {
    channel: fields.text("channel"),
    stream: fields.text(
      "stream",
      NAME,
      "a stream's name, without blanks, dots, slashes and wildcards",
    ),
    storage: fields.text("storage", /^(file|memory)$/, "file or memory") as StreamPlan["storage"],
    replicas: fields.whole("replicas", 1),
    maxMessages: fields.whole("max_msgs"),
    maxBytes: fields.whole("max_bytes"),
    maxAge: fields.duration("max_age"),
    maxConsumers: fields.whole("max_consumers"),
    consumers: fields.list("consumers").map((node) => consumerOf(PlanEntries.of(node))),
  };
  fields.end();
  return stream;
}

function consumerOf(fields: PlanEntries): ConsumerPlan {
  const consumer: ConsumerPlan = {
    subscription: fields.text("subscription"),
    client: fields.has("client") ? fields.text("client") : "",
    consumer: fields.text("consumer", NAME, "a consumer's name, without blanks, dots, slashes and wildcards"),
    ackWait: fields.duration("ack_wait"),
    maxPending: fields.whole("max_ack_pending", 1),
  };
  fields.end();
  return consumer;
}

function checkNames(streams: readonly StreamPlan[], path: string): void {
  const known = new Set<string>();
  for (const { channel, stream } of streams) {
    for (const name of [`channel ${quoted(channel)}`, `stream ${quoted(stream)}`]) {
      if (known.has(name)) throw new ConfigError(`${path}: ${name} appears twice`);
      known.add(name);
    }
  }
}

/** Reads the fields of one map, and tracks which were read. */
class PlanEntries {
  readonly #map: ConfigMap;
  readonly #place: string;
  readonly #asked = new Set<string>();

  constructor(map: ConfigMap, place: string) {
    this.#map = map;
    this.#place = place;
  }

  static of(node: Node): PlanEntries {
    if (node.value instanceof ConfigMap) return new PlanEntries(node.value, placeOf(node));
    throw new ConfigError(`${placeOf(node)}: { … } is expected here`);
  }

  has(name: string): boolean {
    return this.#map.entries.has(name);
  }

  list(name: string): readonly Node[] {
    const node = this.#node(name);
    return Array.isArray(node.value) ? node.value : wrong(name, node, "a list, [ … ]");
  }

  text(name: string, form = /./s, what = "text"): string {
    const node = this.#node(name);
    const { value } = node;
    // Names may look like numbers.
    const text = typeof value === "bigint" ? String(value) : value;
    return typeof text === "string" && form.test(text) ? text : wrong(name, node, what);
  }

  whole(name: string, least = 0): number {
    const node = this.#node(name);
    const value = typeof node.value === "bigint" ? Number(node.value) : -1;
    return Number.isSafeInteger(value) && value >= least ? value : wrong(name, node, `a whole number from ${least} on`);
  }

  duration(name: string): Millis {
    const node = this.#node(name);
    try {
      const duration = parseDuration(String(node.value));
      if (duration >= 0n) return millisFromNanos(duration);
    } catch {
      // The error is reported below.
    }
    return wrong(name, node, 'a duration, e.g. "24h"');
  }

  /** Throws if a field was not read, which means that it is unknown. */
  end(): void {
    for (const entry of this.#map.entries.values()) {
      if (!this.#asked.has(entry.key)) {
        throw new ConfigError(`${placeOf(entry)}: ${quoted(entry.key)} is not known here`);
      }
    }
  }

  #node(name: string): Node {
    this.#asked.add(name);
    const node = this.#map.entries.get(name);
    if (node === undefined) throw new ConfigError(`${this.#place}: ${name} is missing`);
    return node;
  }
}

function wrong(name: string, node: Node, expected: string): never {
  throw new ConfigError(`${placeOf(node)}: ${name} should be ${expected}`);
}

function placeOf({ file, at }: Node): string {
  return `${file}:${at.line}:${at.column}`;
}
