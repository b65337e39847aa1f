/**
 * Generates API requests, publish headers and acks: valid ones, and valid ones with some parts replaced by bad values.
 */
import type { SeededRandom } from "../../support/seeded_random.ts";
import { PUBLISH_OPTIONS } from "./hostile_publishes.ts";

const SECOND = 1_000_000_000;
export const STREAMS = ["A", "B", "C"];
const SCHEDULES = { allow_msg_schedules: true };
const CONSUMERS = ["c", "d"];
const TIME = "2024-01-01T00:00:00Z";

const NUMBERS = [
  0,
  1,
  2,
  -1,
  -2,
  0.5,
  1e8,
  SECOND,
  2 ** 31,
  2 ** 32,
  2 ** 52,
  2 ** 53,
  2 ** 63,
  -(2 ** 63),
  2 ** 64,
  1e30,
];
const TEXTS = [
  ...[
    "",
    " ",
    ".",
    "*",
    ">",
    "a..b",
    "a.>.b",
    "A.*",
    "A.>",
    "B.>",
    "A.1",
    "a/b",
    "a\\b",
    "a b",
    "a\r\nPUB b 0",
    "\0",
    "\ud800",
    "é",
  ],
  ...["__proto__", "constructor", "$JS.A", "$JS.API.>", "_STAN.admin.sim.channel.rm", "$1", "$9", "{{split(1,1)}}"],
  ...["{{partition(0)}}", "0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "1969-01-01T00:00:00Z", "2000", "100%"],
  ...["x".repeat(255), "x".repeat(5_000), "*.".repeat(1_000) + "x", `*.${"x".repeat(40_000)}`],
];
const STRUCTURES = [null, true, false, [], {}, [null], [[]], [""], { a: null }, { src: "A.>" }, { dest: ">" }, {
  name: "A",
}];
const MALFORMED = [
  "{",
  "null",
  "[]",
  '"',
  "1",
  "-1",
  "1e999",
  "\0",
  "[".repeat(9_000),
  '{"a":'.repeat(9_000),
  '{"__proto__":{}}',
];

const HEADERS = [
  ...["Msg-Id", "Expected-Stream", "Expected-Last-Sequence", "Expected-Last-Subject-Sequence", "Expected-Last-Msg-Id"],
  ...["Expected-Last-Subject-Sequence-Subject", "Rollup", "TTL", "Stream-Source", "Batch-Id", "Incr", "Schedule"],
  ...["Required-Api-Level", "Marker-Reason", "Stream", "Sequence"],
].map((name) => `Nats-${name}`);
const HEADER_VALUES = ["all", "SUB", "never", "1s", "A", "A 1", "A x y z", "9".repeat(400), `${"9".repeat(400)}h`];
const ACKS = ["", "+ACK", "-NAK", "+WPI", "+TERM", "+NXT", "-NAK 1e400h", `-NAK ${"9".repeat(400)}h`, "+TERM \0", "?"];

export interface ApiCall {
  readonly operation: string;
  readonly body: string;
}

export class HostileRequests {
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  call(): ApiCall {
    const random = this.#random;
    const [operation, valid] = random.pick(this.#validCalls());
    if (random.chance(0.03)) return { operation, body: random.pick(MALFORMED) };
    const suffix = random.chance(0.03) ? `.${random.pick(["x", "constructor", "é"])}` : "";
    return { operation: operation + suffix, body: JSON.stringify(random.chance(0.3) ? valid : this.#mutate(valid)) };
  }

  headers(): string[] {
    const random = this.#random;
    const value = () => String(random.pick([...HEADER_VALUES, ...HEADER_VALUES, ...NUMBERS, ...TEXTS]));
    return Array.from({ length: random.below(3) }, () => `${random.pick(HEADERS)}: ${value()}`);
  }

  /** Derives an ack from the reply subject of a delivery. */
  ack(subject: string): { readonly subject: string; readonly body: string } {
    const random = this.#random;
    const tokens = subject.split(".");
    if (random.chance(0.4)) {
      tokens.splice(random.between(2, tokens.length), random.below(2), String(random.pick(NUMBERS)));
    }
    const json = JSON.stringify(this.#mutate({ delay: SECOND, batch: 1, expires: SECOND }));
    const argument = random.pick(["", "", json, random.pick(MALFORMED)]);
    return { subject: tokens.join("."), body: `${random.pick(ACKS)} ${argument}`.trim() };
  }

  /** Stream and consumer creation appear several times, because they have the most fields. */
  #validCalls(): [operation: string, body: object][] {
    const random = this.#random;
    const [s, c] = [random.pick(STREAMS), random.pick(CONSUMERS)];
    const stream = this.#streamConfig(s);
    const consumer = {
      stream_name: s,
      config: this.#consumerConfig(s, c),
      ...this.#some({ pedantic: true, action: "create" }),
    };
    const get = random.pick([
      ...[{ seq: 1 }, { last_by_subj: `${s}.1` }, { seq: 1, next_by_subj: `${s}.*` }, {
        start_time: TIME,
        no_hdr: true,
      }],
      ...[{ seq: 1, batch: 3, max_bytes: 100 }, { multi_last: [`${s}.*`], up_to_seq: 5 }, {
        multi_last: [">"],
        up_to_time: TIME,
      }],
    ]);
    const pull = {
      batch: 2,
      expires: SECOND,
      ...this.#some({ no_wait: true, max_bytes: 500, idle_heartbeat: 1e8, group: "g" }),
    };
    return [
      ...new Array(4).fill([`STREAM.CREATE.${s}`, stream]),
      ...new Array(3).fill([`STREAM.UPDATE.${s}`, stream]),
      ...new Array(4).fill([`CONSUMER.CREATE.${s}.${c}`, consumer]),
      ...new Array(3).fill([`CONSUMER.MSG.NEXT.${s}.${c}`, pull]),
      [`CONSUMER.DURABLE.CREATE.${s}.${c}`, consumer],
      [`CONSUMER.CREATE.${s}`, { stream_name: s, config: { name: c } }],
      ["INFO", {}],
      ["STREAM.NAMES", { offset: 0, subject: `${s}.1` }],
      ["STREAM.LIST", { offset: 0, subject: ">" }],
      [`STREAM.INFO.${s}`, { offset: 0, subjects_filter: ">", deleted_details: true }],
      [`STREAM.PURGE.${s}`, random.pick([{ filter: `${s}.1`, keep: 1 }, { seq: 2 }])],
      [`STREAM.DELETE.${s}`, {}],
      [`STREAM.MSG.GET.${s}`, get],
      [`STREAM.MSG.DELETE.${s}`, { seq: 2, no_erase: true }],
      [`STREAM.LEADER.STEPDOWN.${s}`, { placement: { preferred: "nobody" } }],
      [`DIRECT.GET.${s}`, get],
      [`DIRECT.GET.${s}.${s}.1`, { no_hdr: true }],
      [`CONSUMER.NAMES.${s}`, { offset: 0 }],
      [`CONSUMER.LIST.${s}`, { offset: 0 }],
      [`CONSUMER.INFO.${s}.${c}`, {}],
      [`CONSUMER.DELETE.${s}.${c}`, {}],
      [`CONSUMER.PAUSE.${s}.${c}`, { pause_until: TIME }],
      [`CONSUMER.RESET.${s}.${c}`, random.pick([{}, { seq: 2 }])],
      [`CONSUMER.UNPIN.${s}.${c}`, { group: "g" }],
      [`CONSUMER.LEADER.STEPDOWN.${s}.${c}`, { placement: { preferred: "nobody" } }],
    ];
  }

  #streamConfig(name: string): object {
    const other = this.#random.pick(STREAMS.filter((each) => each !== name));
    const rule = { src: `${other}.*`, dest: `${name}.$1` };
    const input = this.#random.pick([
      ...[{ subjects: [`${name}.1`] }, { subjects: [`${name}.*`] }, { subjects: [`${name}.>`] }, {
        subjects: [`${name}.>`],
      }],
      { mirror: { name: other, opt_start_seq: 1, filter_subject: `${other}.1` } },
      { subjects: [`${name}.*`], sources: [{ name: other, opt_start_time: TIME, subject_transforms: [rule] }] },
      { sources: [{ name: other, consumer: { name: "c", deliver_subject: "pushed" } }] },
      { sources: [{ name: other, external: { api: "$JS.hub.API", deliver: "d" } }] },
    ]);
    const options = this.#some({
      ...{
        retention: this.#random.pick(["interest", "workqueue"]),
        discard: "new",
        storage: "memory",
        num_replicas: 1,
      },
      ...{
        max_msgs: 5,
        max_bytes: 1_000,
        max_age: 200 * SECOND,
        max_msgs_per_subject: 2,
        max_msg_size: 500,
        max_consumers: 2,
      },
      ...{ duplicate_window: SECOND, first_seq: 3, allow_rollup_hdrs: true, allow_msg_ttl: true, compression: "s2" },
      ...{ subject_delete_marker_ttl: SECOND, description: "d", metadata: { a: "b" }, placement: { tags: ["t"] } },
      consumer_limits: { max_ack_pending: 10, inactive_threshold: 100 * SECOND },
      subject_transform: { src: `${name}.*`, dest: `${name}.{{wildcard(1)}}` },
      republish: { src: `${name}.>`, dest: `${other}.>`, headers_only: false },
    });
    return {
      name,
      allow_direct: true,
      ...input,
      ...options,
      ...this.#random.pick([{}, {}, ...PUBLISH_OPTIONS, SCHEDULES, SCHEDULES]),
    };
  }

  #consumerConfig(stream: string, name: string): object {
    const random = this.#random;
    const start = random.pick([
      ...[{}, {}, { deliver_policy: "last" }, { deliver_policy: "last_per_subject", filter_subject: `${stream}.*` }],
      { deliver_policy: "by_start_sequence", opt_start_seq: 2 },
      { deliver_policy: "by_start_time", opt_start_time: TIME },
      { filter_subjects: [`${stream}.1`, `${stream}.2`] },
    ]);
    const priorities = { priority_policy: "pinned_client", priority_groups: ["g"], priority_timeout: SECOND };
    const mode = random.chance(0.5)
      ? {
        deliver_subject: "pushed",
        idle_heartbeat: SECOND,
        ...this.#some({ flow_control: true, rate_limit_bps: 8_000 }),
      }
      : { ...this.#some({ max_waiting: 2, max_batch: 5, max_expires: SECOND }), ...random.pick([{}, {}, priorities]) };
    const options = this.#some({
      ...{ ack_wait: SECOND, max_deliver: 3, backoff: [SECOND], max_ack_pending: 5, replay_policy: "original" },
      ...{
        sample_freq: "50%",
        headers_only: true,
        inactive_threshold: 5 * SECOND,
        pause_until: TIME,
      },
    });
    const extensions = random.pick([
      ...[{}, {}, { metadata: { a: "b" } }, { metadata: { "nss.order_by": random.pick(["subject", "1,2"]) } }],
      { max_deliver: 1, ack_wait: SECOND, metadata: { "nss.dead_letter": `${random.pick(STREAMS)}.1` } },
    ]);
    return {
      ...extensions,
      durable_name: name,
      ack_policy: random.pick(["explicit", "explicit", "all", "none", "flow_control"]),
      ...start,
      ...mode,
      ...options,
    };
  }

  #some(options: object): object {
    return Object.fromEntries(Object.entries(options).filter(() => this.#random.chance(0.2)));
  }

  /**
   * Replaces or removes one value, at any depth. A replacement usually has the right type, so that it gets past the
   * parser.
   */
  #mutate(value: unknown): unknown {
    const random = this.#random;
    const keys = typeof value === "object" && value !== null ? Object.keys(value) : [];
    if (keys.length > 0 && random.chance(0.95)) {
      const key = random.chance(0.03)
        ? "unknown"
        : keys.includes("config") && random.chance(0.8)
        ? "config"
        : random.pick(keys);
      const copy = structuredClone(value) as Record<string, unknown>;
      copy[key] = random.chance(0.1) ? undefined : this.#mutate(copy[key]);
      return copy;
    }
    if (random.chance(0.2)) return random.pick<unknown>([...STRUCTURES, ...STRUCTURES, 1, "a"]);
    return typeof value === "number" ? random.pick(NUMBERS) : random.pick(TEXTS);
  }
}
