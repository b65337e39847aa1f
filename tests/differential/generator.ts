/** Generates the history of a seed. No timer fires within a history: every timeout in it is an hour or more. */
import { SeededRandom } from "../support/seeded_random.ts";
import type { Fields, History, Json, Message, Step } from "./history.ts";

const HOUR = 3_600e9;
const CONSUMERS = ["A", "B", "C"];

/** The subjects of a stream, the subjects to publish to, and filters that match some or none of those. */
const LAYOUTS = [
  { subjects: ["a.x"], published: ["a.x"], filters: ["a.x", "a.x", "a.*", "a.y"] },
  { subjects: ["a.*"], published: ["a.x", "a.y", "a.zö東"], filters: ["a.x", "a.y", "a.zö東", "a.*"] },
  { subjects: ["a.x", "b.y"], published: ["a.x", "b.y"], filters: ["a.x", "b.y", "*.y", ">"] },
  {
    subjects: ["a.>", "b"],
    published: ["a.x", "a.y", "a.x.1", "a.y.1", "b"],
    filters: ["a.x", "a.*", "a.*.1", "a.x.>", "a.>", "b"],
  },
];

export function generateHistory(seed: number, length: number): History {
  return new Generator(new SeededRandom(seed)).history(length);
}

type Choice<T> = readonly [weight: number, make: () => T];

class Generator {
  readonly #random: SeededRandom;
  readonly #layout: typeof LAYOUTS[number];
  /** Consumers that were asked for and not deleted since. The server may have refused some of them. */
  readonly #consumers = new Map<string, "pull" | "push">();
  #stream: Fields = {};

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#layout = random.pick(LAYOUTS);
  }

  history(length: number): History {
    this.#stream = this.#streamConfig();
    const steps: Step[] = [{ kind: "create stream", fields: this.#stream }];
    // Each history leaves out some kinds of step, so that the others reach states that a uniform mix rarely does.
    const rare = this.#rareSteps().filter(() => this.#random.chance(0.6));
    while (steps.length < length) steps.push(...this.#choose([...this.#commonSteps(), ...rare]));
    return steps;
  }

  #commonSteps(): Choice<Step[]>[] {
    const count = this.#consumers.size;
    const pulling = [...this.#consumers.keys()].filter((name) => this.#consumers.get(name) === "pull");
    return [
      [30, () => [this.#publish()]],
      [count === 0 ? 12 : count < CONSUMERS.length ? 4 : 0, () => this.#createConsumer()],
      [pulling.length > 0 ? 18 : 0, () => [this.#pull(this.#random.pick(pulling))]],
      [count > 0 ? 22 : 0, () => [this.#ack()]],
    ];
  }

  #rareSteps(): Choice<Step[]>[] {
    const random = this.#random;
    return [
      [3, () => [{ kind: "purge", fields: this.#purge() }]],
      [5, () => [{ kind: "delete message", fields: { seq: this.#sequence(), no_erase: random.chance(0.7) } }]],
      [3, () => [{ kind: "get", fields: this.#get() }]],
      [this.#stream.allow_direct ? 4 : 0, () => [{ kind: "direct get", fields: this.#directGet() }]],
      [4, () => [{ kind: "update stream", fields: this.#streamUpdate() }]],
      [3, () => [{ kind: "update consumer", consumer: this.#consumer(), fields: this.#consumerUpdate() }]],
      [2, () => [this.#deleteConsumer()]],
      [3, () => [{ kind: random.pick(["subscribe", "unsubscribe"] as const), consumer: this.#consumer() }]],
      [1, () => [{ kind: "pause", consumer: this.#consumer(), fields: this.#pause() }]],
    ];
  }

  #streamConfig(): Fields {
    const random = this.#random;
    const config: Fields = {
      subjects: this.#layout.subjects,
      retention: random.pick(["limits", "limits", "interest", "workqueue"]),
      ...this.#maybe(0.3, { discard: "new" }),
      ...this.#maybe(0.3, { max_msgs: random.between(1, 8) }),
      ...this.#maybe(0.2, { max_bytes: random.between(100, 900) }),
      ...this.#maybe(0.3, { max_msgs_per_subject: random.between(1, 3) }),
      ...this.#maybe(0.1, { max_msg_size: random.between(30, 120) }),
      ...this.#maybe(0.05, { max_consumers: random.between(1, 2) }),
      ...this.#maybe(0.1, { first_seq: random.between(2, 500) }),
      ...this.#maybe(0.4, { allow_direct: true }),
      ...this.#maybe(0.05, { deny_delete: true }),
      ...this.#maybe(0.1, { republish: { src: ">", dest: "out.>", headers_only: random.chance(0.3) } }),
      ...this.#choose<Fields>([[12, () => ({})], [7, () => ({ allow_rollup_hdrs: true })], [
        1,
        () => ({ deny_purge: true }),
      ]]),
    };
    const perSubject = config.discard === "new" && config.max_msgs_per_subject !== undefined;
    return { ...config, ...this.#maybe(perSubject ? 0.5 : 0, { discard_new_per_subject: true }) };
  }

  #streamUpdate(): Fields {
    const random = this.#random;
    return this.#choose<Fields>([
      [4, () => ({ max_msgs: random.pick([-1, 1, 2, 3, 6]) })],
      [3, () => ({ max_bytes: random.pick([-1, 100, 250, 600]) })],
      [4, () => ({ max_msgs_per_subject: random.pick([-1, 1, 2, 3]) })],
      [2, () => ({ discard: random.pick(["old", "new"]) })],
      [2, () => ({ retention: random.pick(["limits", "interest", "interest", "workqueue"]) })],
      [2, () => ({ subjects: random.pick([this.#layout.subjects, ["a.x"], ["a.>", "b", "b.y"]]) })],
      [1, () => ({ max_msg_size: random.pick([-1, 40]) })],
      [1, () => ({ max_consumers: random.pick([-1, 1, 2]) })],
      [1, () => ({ [random.pick(["allow_rollup_hdrs", "allow_direct", "deny_delete"])]: random.chance(0.7) })],
    ]);
  }

  #publish(): Step {
    // What a consumer sees of pipelined messages depends on scheduling, so only a stream without consumers gets them.
    const count = this.#consumers.size === 0 && this.#random.chance(0.4) ? this.#random.between(2, 6) : 1;
    return { kind: "publish", messages: Array.from({ length: count }, () => this.#message()) };
  }

  #message(): Message {
    const random = this.#random;
    const id = () => `id${random.below(6)}`;
    return {
      subject: random.pick(this.#layout.published),
      size: random.pick([0, 1, 5, 5, 20, 20, 60, 150]),
      fields: {
        ...this.#maybe(0.1, { "Colour": "red" }),
        ...this.#maybe(0.15, { "Nats-Msg-Id": id() }),
        ...this.#maybe(this.#stream.allow_rollup_hdrs ? 0.12 : 0.01, {
          "Nats-Rollup": random.pick(["sub", "sub", "all"]),
        }),
        ...this.#choose<Fields>([
          [40, () => ({})],
          [
            3,
            () => ({ "Nats-Expected-Last-Sequence": random.pick(["@last+0", "@last+0", "@last-1", "@last+1", "0"]) }),
          ],
          [4, () => ({ "Nats-Expected-Last-Subject-Sequence": random.pick(["@subject", "@subject", "@last+0", "0"]) })],
          [1, () => ({
            "Nats-Expected-Last-Subject-Sequence": random.pick(["@subject", "@last+0", "0"]),
            "Nats-Expected-Last-Subject-Sequence-Subject": this.#filter(),
          })],
          [2, () => ({ "Nats-Expected-Last-Msg-Id": id() })],
          [1, () => ({ "Nats-Expected-Stream": "OTHER" })],
        ]),
      },
    };
  }

  #purge(): Fields {
    return {
      ...this.#maybe(0.5, { filter: this.#filter() }),
      ...this.#choose<Fields>([
        [1, () => ({})],
        [1, () => ({ seq: this.#sequence() })],
        [1, () => ({ keep: this.#random.between(1, 3) })],
      ]),
    };
  }

  #get(): Fields {
    return this.#choose<Fields>([
      [3, () => ({ seq: this.#sequence() })],
      [3, () => ({ last_by_subj: this.#filter() })],
      [3, () => ({ seq: this.#sequence(), next_by_subj: this.#filter() })],
      [1, () => ({ start_time: this.#time() })],
    ]);
  }

  #directGet(): Fields {
    const batch = this.#random.between(1, 4);
    return this.#choose<Fields>([
      [4, () => this.#get()],
      [2, () => ({ seq: this.#sequence(), batch, ...this.#maybe(0.5, { next_by_subj: this.#filter() }) })],
      [1, () => ({ multi_last: [this.#filter()], ...this.#maybe(0.4, { up_to_seq: this.#sequence() }) })],
    ]);
  }

  #createConsumer(): Step[] {
    const random = this.#random;
    const consumer = random.pick(CONSUMERS.filter((name) => !this.#consumers.has(name)));
    const push = random.chance(0.25);
    // A work queue refuses most ack policies and start positions.
    const variety = this.#stream.retention === "workqueue" ? 0.1 : 1;
    const acks = random.chance(0.35 * variety) ? random.pick(["all", "all", "none"]) : "explicit";
    const fields: Fields = {
      ack_policy: acks,
      ack_wait: HOUR,
      ...this.#maybe(push ? 1 : 0, { deliver_subject: `push.${consumer}` }),
      ...this.#maybe(0.5, this.#filters()),
      ...this.#maybe(0.5 * variety, this.#startPosition()),
      ...this.#maybe(acks === "none" ? 0.02 : 0.3, { max_ack_pending: random.between(1, 4) }),
      ...this.#maybe(0.3, { max_deliver: random.between(1, 3) }),
      ...this.#maybe(0.08, { headers_only: true }),
      ...this.#maybe(push ? 0 : 0.08, { max_waiting: random.between(1, 2) }),
      ...this.#maybe(push ? 0 : 0.05, { max_batch: 3 }),
    };
    this.#consumers.set(consumer, push ? "push" : "pull");
    const create: Step = { kind: "create consumer", consumer, fields };
    const subscribe: Step = { kind: "subscribe", consumer };
    return push ? random.pick([[subscribe, create], [create, subscribe]]) : [create];
  }

  #startPosition(): Fields {
    return this.#choose<Fields>([
      [2, () => ({ deliver_policy: "new" })],
      [2, () => ({ deliver_policy: "last" })],
      [2, () => ({ deliver_policy: "last_per_subject", filter_subject: this.#filter(), filter_subjects: null })],
      [3, () => ({ deliver_policy: "by_start_sequence", opt_start_seq: this.#sequence() })],
      [1, () => ({ deliver_policy: "by_start_time", opt_start_time: this.#time() })],
    ]);
  }

  #filters(): Fields {
    if (this.#random.chance(0.75)) return { filter_subject: this.#filter() };
    return { filter_subjects: [...new Set([this.#filter(), this.#filter()])] };
  }

  #consumerUpdate(): Fields {
    return this.#choose<Fields>([
      // An update always sets a filter, because nats-server stops notifying a consumer whose filter is removed.
      [3, () => ({ filter_subject: null, filter_subjects: null, ...this.#filters() })],
      [3, () => ({ max_ack_pending: this.#random.pick([-1, 1, 2, 5]) })],
      [2, () => ({ max_deliver: this.#random.pick([-1, 1, 2, 4]) })],
      [1, () => ({ description: "changed" })],
      [1, () => ({ ack_policy: "all" })],
    ]);
  }

  #deleteConsumer(): Step {
    const consumer = this.#consumer();
    this.#consumers.delete(consumer);
    return { kind: "delete consumer", consumer };
  }

  #pause(): Fields {
    return this.#maybe(0.5, { pause_until: "2200-01-01T00:00:00Z" });
  }

  #pull(consumer: string): Step {
    const random = this.#random;
    const fields: Fields = {
      batch: random.pick([1, 1, 2, 3, 5, 20]),
      ...this.#maybe(0.2, { max_bytes: random.pick([40, 100, 200, 500]) }),
      ...this.#choose<Fields>([
        [6, () => ({ no_wait: true })],
        [3, () => ({ expires: HOUR })],
        [1, () => ({ no_wait: true, expires: HOUR })],
        [1, () => ({})],
      ]),
    };
    return { kind: "pull", consumer, fields };
  }

  #ack(): Step {
    const random = this.#random;
    const body = this.#choose([
      [10, () => random.pick(["+ACK", "+ACK", ""])],
      [5, () => "-NAK"],
      [1, () => `-NAK {"delay":${HOUR}}`],
      [2, () => random.pick(["+TERM", "+TERM unreadable"])],
      [1, () => "+WPI"],
      [1, () => random.pick(["+NXT", '+NXT {"batch":2,"no_wait":true}'])],
    ]);
    return { kind: "ack", consumer: this.#consumer(), back: random.below(4), repeat: random.chance(0.1), body };
  }

  #consumer(): string {
    return this.#random.pick(this.#consumers.size === 0 ? CONSUMERS : [...this.#consumers.keys()]);
  }

  #filter(): string {
    return this.#random.pick(this.#layout.filters);
  }

  #sequence(): Json {
    return this.#random.chance(0.15) ? `@last+${this.#random.between(1, 3)}` : `@last-${this.#random.below(6)}`;
  }

  #time(): Json {
    return `@time-${this.#random.below(5)}`;
  }

  #maybe(probability: number, fields: Fields): Fields {
    return this.#random.chance(probability) ? fields : {};
  }

  #choose<T>(choices: readonly Choice<T>[]): T {
    let rest = this.#random.below(choices.reduce((sum, [weight]) => sum + weight, 0));
    return choices.find(([weight]) => (rest -= weight) < 0)![1]();
  }
}
