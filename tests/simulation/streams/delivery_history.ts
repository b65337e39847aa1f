/** Everything that the servers sent for one consumer, as seen on the network, and the invariants that it must satisfy. */
import type { Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";

export interface Delivery {
  /** The leadership that sent it. */
  readonly term: string;
  readonly sequence: Sequence;
  /** The consumer sequence. */
  readonly number: number;
  /** 1 for a first delivery. */
  readonly deliveries: number;
}

export class DeliveryHistory {
  readonly #deliveries: Delivery[] = [];
  readonly #sent = new Set<Sequence>();
  /** Messages whose ack the server has confirmed. */
  readonly confirmed = new Set<Sequence>();
  /** The ack floors that consumer info reported, each with the number of deliveries up to then. */
  readonly #floors: { readonly floor: Sequence; readonly count: number }[] = [];
  /** The last first delivery of the current term. */
  #lastFirst: Sequence = 0;
  #highestNumber = 0;

  constructor(readonly name: string, readonly hasAcks: boolean) {}

  record(delivery: Delivery): void {
    const { term, sequence, number, deliveries } = delivery;
    const previous = this.#deliveries.at(-1);
    // A new leader may not know the last deliveries of the old one. It repeats them, or learns of them from acks.
    if (previous?.term !== term) this.#lastFirst = 0;
    else if (number <= previous.number || number > this.#highestNumber + 1) {
      throw new Violation("ordered dispatch", `${this.name}: consumer sequence ${number} follows ${previous.number}`);
    }
    if (deliveries === 1 && sequence <= this.#lastFirst) {
      throw new Violation("ordered dispatch", `${this.name}: first delivery of ${sequence} after ${this.#lastFirst}`);
    }
    if (this.confirmed.has(sequence)) {
      throw new Violation("one holder at a time", `${this.name}: ${sequence} was sent after its ack was confirmed`);
    }
    if (deliveries === 1) this.#lastFirst = sequence;
    this.#highestNumber = Math.max(this.#highestNumber, number);
    this.#sent.add(sequence);
    this.#deliveries.push(delivery);
  }

  /** `confirmedBefore` is the number of confirmed acks when the consumer info was requested. */
  recordInfo(ackPending: number, floor: Sequence, confirmedBefore: number): void {
    this.#floors.push({ floor, count: this.#deliveries.length });
    const most = this.#sent.size - confirmedBefore;
    if (ackPending <= most) return;
    const problem = `${ackPending} messages are ack-pending, but only ${most} were sent and not acknowledged`;
    throw new Violation("only sent messages are pending", `${this.name}: ${problem}`);
  }

  /** `retained` lists the consumer's messages that the stream has at the end. It had them ever since their publish. */
  verify(retained: readonly Sequence[]): void {
    const sent = new Set<Sequence>();
    let next = 0;
    const firstUnsent = () => {
      while (sent.has(retained[next]!)) next++;
      return retained[next] ?? Infinity;
    };
    for (const [count, { term, sequence, number }] of this.#deliveries.entries()) {
      const passed = this.#floors.find((info) => this.hasAcks && info.count === count && info.floor >= firstUnsent());
      if (passed !== undefined) {
        const problem = `the ack floor ${passed.floor} covers ${firstUnsent()}, which was never sent`;
        throw new Violation("only sent messages are pending", `${this.name}: ${problem}`);
      }
      // Without acks a crash may lose deliveries, provided that the consumer sequence reveals it.
      const previous = this.#deliveries[count - 1] ?? { term: "", number: 0 };
      if (!this.hasAcks && previous.term !== term && number !== previous.number + 1) {
        while (firstUnsent() < sequence) next++;
      }
      if (firstUnsent() < sequence) {
        throw new Violation("ordered dispatch", `${this.name}: ${sequence} was sent, but ${firstUnsent()} was not yet`);
      }
      sent.add(sequence);
    }
    if (this.hasAcks && firstUnsent() < Infinity) {
      throw new Violation("no message blocks a consumer", `${this.name}: ${firstUnsent()} was never sent`);
    }
  }
}
