/** Generates histories of atomic batches, fast batches and counters. */
import { SeededRandom } from "../support/seeded_random.ts";
import type { Fields, History, Message, Step } from "./history.ts";

export function generatePublishHistory(seed: number, length: number): History {
  return new PublishGenerator(new SeededRandom(seed)).history(length);
}

class PublishGenerator {
  readonly #random: SeededRandom;
  readonly #subjects: readonly string[];
  readonly #isCounter: boolean;
  /** The last sequence of each batch that was begun and not ended. */
  readonly #atomic = new Map<string, number>();
  readonly #fast = new Map<string, { readonly settings: string; last: number }>();
  #batches = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#subjects = random.chance(0.25) ? ["a.x"] : ["a.x", "a.y", "a.zö東"];
    this.#isCounter = random.chance(0.3);
  }

  history(length: number): History {
    const random = this.#random;
    const steps: Step[] = [{ kind: "create stream", fields: this.#streamConfig() }];
    const sequence = () => `@last-${random.below(3)}`;
    const makers: (readonly [weight: number, make: () => Step])[] = [
      [5, () => ({ kind: "publish", messages: [this.#message()] })],
      [12, () => ({ kind: "publish", messages: [this.#atomicMessage()] })],
      [12, () => ({ kind: "publish", messages: [this.#fastMessage()] })],
      [3, () => ({ kind: "get", fields: { seq: sequence() } })],
      [2, () => ({ kind: "delete message", fields: { seq: sequence(), no_erase: true } })],
      [1, () => ({ kind: "purge", fields: { filter: random.pick(this.#subjects), ...this.#maybe(0.5, { keep: 1 }) } })],
      [random.below(2), () => ({ kind: "update stream", fields: this.#streamUpdate() })],
    ];
    const weighted = makers.flatMap(([weight, make]) => new Array<() => Step>(weight).fill(make));
    while (steps.length < length) steps.push(random.pick(weighted)());
    return steps;
  }

  #streamConfig(): Fields {
    const random = this.#random;
    return {
      subjects: this.#subjects.length === 1 ? ["a.x"] : ["a.*"],
      ...(random.chance(0.9) ? { allow_atomic: true } : { persist_mode: "async" }),
      ...this.#maybe(0.95, { allow_batched: true }),
      ...(this.#isCounter ? { allow_msg_counter: true } : {}),
      ...this.#maybe(0.4, { allow_rollup_hdrs: true }),
      ...this.#maybe(0.15, { republish: { src: ">", dest: "out.>" } }),
      ...this.#maybe(0.1, { max_msg_size: random.between(100, 200) }),
      ...random.pick<Fields>([
        {},
        {},
        { max_msgs_per_subject: random.between(1, 3) },
        { max_msgs: random.between(3, 12), ...this.#maybe(this.#isCounter ? 0 : 0.7, { discard: "new" }) },
      ]),
    };
  }

  #streamUpdate(): Fields {
    const option = this.#random.pick(["allow_atomic", "allow_batched", "allow_msg_counter", "persist_mode"]);
    return { [option]: option === "persist_mode" ? "async" : this.#random.chance(0.7) };
  }

  #message(): Message {
    const random = this.#random;
    const subject = random.pick(this.#subjects);
    const id = this.#maybe(0.12, { "Nats-Msg-Id": `id${random.below(8)}` });
    if (random.chance(this.#isCounter ? 0.9 : 0.01)) {
      const increment = random.pick(["+1", "1", "-7", "0", "+0012", "-123456789012345678901234567890"]);
      return { subject, size: 0, fields: { "Nats-Incr": increment, ...id } };
    }
    if (this.#isCounter) {
      const fields = random.pick<Fields>([{}, { "Nats-Incr": "1.5" }, { "Nats-Incr": "1", "Nats-Rollup": "sub" }]);
      return random.chance(0.2) ? { subject, size: 1, fields: { "Nats-Incr": "1" } } : { subject, size: 0, fields };
    }
    const condition = random.pick<Fields>([
      { "Nats-Expected-Last-Sequence": random.pick(["@last+0", "@last+0", "@last+1", "0"]) },
      { "Nats-Expected-Last-Subject-Sequence": random.pick(["@last+0", "0"]) },
      { "Nats-Expected-Last-Subject-Sequence": "@last+0", "Nats-Expected-Last-Subject-Sequence-Subject": "a.*" },
      { "Nats-Rollup": random.pick(["sub", "sub", "all"]) },
      { "Nats-TTL": "1h" },
    ]);
    return { subject, size: random.pick([0, 5, 20, 150]), fields: random.chance(0.2) ? condition : id };
  }

  #atomicMessage(): Message {
    const random = this.#random;
    const id = this.#batchId(this.#atomic);
    const sequence = Math.max(1, (this.#atomic.get(id) ?? 0) + this.#step());
    const commit = random.chance(0.35) ? random.pick(["1", "1", "1", "1", "eob", "eob", "yes"]) : undefined;
    if (commit === undefined) this.#atomic.set(id, sequence);
    else this.#atomic.delete(id);
    const message = this.#message();
    const fields: Fields = {
      ...message.fields,
      "Nats-Batch-Id": id,
      ...this.#maybe(0.99, { "Nats-Batch-Sequence": sequence }),
      ...(commit === undefined ? {} : { "Nats-Batch-Commit": commit }),
      ...this.#maybe(this.#isCounter ? 0 : 0.01, { "Nats-Expected-Last-Msg-Id": "id0" }),
      ...this.#level(),
    };
    return { ...message, fields };
  }

  #fastMessage(): Message {
    const random = this.#random;
    const id = this.#batchId(this.#fast);
    const settings = `${random.pick([0, 1, 2, 3])}.${random.chance(0.02) ? "maybe" : random.pick(["ok", "fail"])}`;
    const batch = this.#fast.get(id) ?? { settings, last: 0 };
    const operation = batch.last === 0 ? random.pick([0, 0, 0, 0, 2]) : random.pick([1, 1, 1, 1, 1, 1, 1, 2, 3, 4]);
    batch.last += this.#step() - (operation === 4 ? 1 : 0);
    if (operation === 2 || operation === 3) this.#fast.delete(id);
    else this.#fast.set(id, batch);
    const message = this.#message();
    const fast = `${id}.${batch.settings}.${Math.max(batch.last, 0)}.${operation}`;
    return { ...message, fields: { ...message.fields, ...this.#level() }, fast };
  }

  /** Usually continues a batch; at most two of a kind are open. */
  #batchId(open: ReadonlyMap<string, unknown>): string {
    if (this.#random.chance(0.01)) return "x".repeat(65);
    const isNew = open.size === 0 || (open.size === 1 && this.#random.chance(0.1));
    return isNew ? `b${++this.#batches}` : this.#random.pick([...open.keys()]);
  }

  /** How far a batch's sequence advances: rarely, a message is repeated or lost. */
  #step(): number {
    return this.#random.chance(0.07) ? this.#random.pick([0, 2, 2, 4]) : 1;
  }

  #level(): Fields {
    return this.#maybe(0.05, { "Nats-Required-Api-Level": this.#random.pick([1, 1, 99]) });
  }

  #maybe(probability: number, fields: Fields): Fields {
    return this.#random.chance(probability) ? fields : {};
  }
}
