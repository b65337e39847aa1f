/** A client that puts, replaces and deletes its own keys in a KV bucket, and models what the bucket must hold. */
import type { Sequence } from "../../../src/protocol/units.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { JetStreamClient } from "./jetstream_client.ts";

export const BUCKET = "bucket";
const HISTORY = 2;
const KEYS = 3;

/** The configuration of the stream behind the bucket. */
export const bucketConfig = {
  name: BUCKET,
  subjects: [`${BUCKET}.>`],
  num_replicas: 3,
  max_msgs_per_subject: HISTORY,
  discard: "new",
  allow_rollup_hdrs: true,
};

export class BucketKeeper {
  readonly #client: JetStreamClient;
  readonly #random: SeededRandom;
  /** By subject: the sequences that the bucket retains. */
  readonly #kept = new Map<string, Sequence[]>();
  #steps = 0;

  constructor(client: JetStreamClient, random: SeededRandom) {
    this.#client = client;
    this.#random = random;
  }

  /** `<sequence> <subject>` of all messages. */
  get expected(): string[] {
    return [...this.#kept].flatMap(([subject, sequences]) => sequences.map((sequence) => `${sequence} ${subject}`));
  }

  /** Changes one key, and returns a line for the trace. */
  async step(): Promise<string> {
    const { name } = this.#client;
    const subject = `${BUCKET}.${name}.ü${this.#random.between(1, KEYS)}`;
    const kept = this.#kept.get(subject) ?? [];
    const how = this.#random.pick(["put", "put", "put", "replace", "purge", "delete"] as const);
    if (how === "purge") {
      await this.#client.api(`STREAM.PURGE.${BUCKET}`, { filter: subject });
      this.#kept.set(subject, []);
    } else if (how === "delete" && kept.length > 0) {
      await this.#delete(kept.at(-1)!);
      this.#kept.set(subject, kept.slice(0, -1));
    } else {
      const lines = [`Nats-Expected-Last-Subject-Sequence: ${kept.at(-1) ?? 0}`];
      if (how === "replace") lines.push("Nats-Rollup: sub");
      const sequence = await this.#client.publish(subject, `${name} ${++this.#steps}`, how, lines);
      this.#kept.set(subject, how === "replace" ? [sequence] : [...kept, sequence].slice(-HISTORY));
    }
    return `${how} ${subject}`;
  }

  /** A retry after a lost reply finds the message already deleted. */
  async #delete(sequence: Sequence): Promise<void> {
    try {
      await this.#client.api(`STREAM.MSG.DELETE.${BUCKET}`, { seq: sequence });
    } catch (error) {
      if (!(error instanceof Error && /not found|no message found/.test(error.message))) throw error;
    }
  }
}
