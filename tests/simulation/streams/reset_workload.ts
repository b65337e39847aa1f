/** A reader of a consumer with the ack policy `flow_control`, which loses messages and then resets it, as a source does. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, type Message, parseAckSubject, randomSize } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const STREAM = "outbox";
const CONSUMER = `${STREAM}.reader`;

export class ResetWorkload implements Workload {
  readonly #environment: Environment;
  readonly #reader: Client;
  readonly #acknowledged: Sequence[] = [];
  #publisher: Promise<void> | undefined;
  /** The reader has every message up to this sequence. */
  #stored: Sequence = 0;
  /** The consumer sequence of the last message that the reader took; `undefined` from a gap until a reset. */
  #number: number | undefined = 0;
  #isOver = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#reader = new Client(environment, "outbox-reader");
  }

  async start(): Promise<void> {
    const { random, spawn } = this.#environment;
    const reader = this.#reader;
    await reader.createStream(STREAM, { subjects: ["outbox.*"], retention: random.pick(["workqueue", "interest"]) });
    reader.subscribe("copied", (message) => message.status === 0 ? this.#take(message) : this.#respond(message));
    const config = { ack_policy: "flow_control", deliver_subject: "copied", max_ack_pending: random.pick([3, 1_000]) };
    await reader.createConsumer(STREAM, "reader", config);
    this.#publisher = spawn(() => this.#publish(new Client(this.#environment, "outbox-publisher")));
    spawn(() => this.#resetAfterGaps());
  }

  async verify(): Promise<void> {
    await this.#publisher;
    const last = Math.max(0, ...this.#acknowledged);
    const problem = await converge(this.#environment, async () => {
      const { messages } = (await this.#reader.api(`STREAM.INFO.${STREAM}`)).state;
      if (this.#stored < last) return `the reader stays at ${this.#stored} of ${last}`;
      return messages === 0 ? undefined : `${STREAM} keeps ${messages} messages that were read`;
    });
    this.#isOver = true;
    if (problem !== undefined) throw new Violation("copies are complete", problem);
  }

  #take({ reply }: Message): void {
    const { sequence, number } = parseAckSubject(reply);
    if (this.#environment.isFaulty() && this.#reader.random.chance(0.03)) return;
    this.#environment.note(`the reader gets ${sequence} as #${number}`);
    // Only a reset repeats the consumer sequence 1, and it must not skip a message.
    if (number === 1 && sequence > this.#stored + 1) {
      throw new Violation("copies are complete", `a reset went to ${sequence}, but the reader has ${this.#stored}`);
    }
    const isNext = number === 1 || (number - 1 === this.#number && sequence <= this.#stored + 1);
    this.#number = isNext ? number : undefined;
    if (isNext) this.#stored = Math.max(this.#stored, sequence);
  }

  /** Handles a flow-control request or a heartbeat. */
  #respond({ reply, headers }: Message): void {
    if (Number(headers.get("Nats-Last-Stream") ?? 0) > this.#stored) this.#number = undefined;
    const subject = reply || headers.get("Nats-Consumer-Stalled");
    const position = { "Nats-Last-Stream": this.#stored, "Nats-Last-Consumer": this.#number ?? 0 };
    if (subject !== undefined) this.#reader.send(subject, "", "", position);
  }

  async #resetAfterGaps(): Promise<void> {
    for (; !this.#isOver; await this.#reader.pause(300)) {
      if (this.#number !== undefined) continue;
      this.#number = 0;
      await this.#reader.api(`CONSUMER.RESET.${CONSUMER}`);
    }
  }

  async #publish(client: Client): Promise<void> {
    for (let n = 1; this.#environment.isFaulty(); n++, await client.pause(100)) {
      const { seq, error } = await client.publish("outbox.東", `o${n}`, randomSize(client.random));
      if (error === undefined) this.#acknowledged.push(seq);
    }
  }
}
