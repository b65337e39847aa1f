/**
 * What the clients were told, and what follows from that. The model knows nothing of the server: a request succeeded, was
 * refused, or got no reply, and only the last leaves its outcome open.
 */
import { type InvariantName, Violation } from "../simulation.ts";

export type Told = "done" | "refused" | "unknown";

export function violated(invariant: InvariantName, problem: string): never {
  throw new Violation(invariant, problem);
}

/** Something that one request creates and another may remove: a message, a consumer, a stream. */
export class Lifetime {
  created: Told = "unknown";
  removed: Told = "refused";

  constructor(readonly name: string) {}

  /** Records the reply to a removal. An earlier one without a reply may still have taken effect. */
  removal(told: Told): void {
    if (this.removed !== "done" && told !== "refused") this.removed = told;
  }

  check(exists: boolean): void {
    const told = `its creation is ${this.created}, and its removal ${this.removed}`;
    if (exists && (this.created === "refused" || this.removed === "done")) {
      violated("a reply is true", `${this.name} exists, but ${told}`);
    }
    if (!exists && this.created === "done" && this.removed === "refused") {
      violated("a reply is true", `${this.name} is gone, but ${told}`);
    }
  }
}

/** What one consumer has done with the messages, by their ids. */
export class ConsumerModel {
  /** An ack was sent, so the server may have it. */
  readonly acked = new Set<string>();
  readonly #confirmed = new Set<string>();
  /** The order of confirmations and pulls: a pull that was sent earlier may still bring the message. */
  readonly #confirmedAt = new Map<string, number>();
  #events = 0;

  /** `mayGiveUp`: it has `max_deliver`, and no dead letters. */
  constructor(readonly name: string, readonly wants: (subject: string) => boolean, readonly mayGiveUp: boolean) {}

  isConfirmed(id: string): boolean {
    return this.#confirmed.has(id);
  }

  confirmed(id: string): void {
    this.#confirmed.add(id);
    if (!this.#confirmedAt.has(id)) this.#confirmedAt.set(id, ++this.#events);
  }

  /** Called before a pull. The result checks each of its deliveries. */
  pulling(): (id: string) => void {
    const at = ++this.#events;
    return (id) => {
      if ((this.#confirmedAt.get(id) ?? Infinity) > at) return;
      violated("a reply is true", `${this.name} got ${id} again after its ack was confirmed`);
    };
  }
}

export class StreamModel {
  /** By id. */
  readonly messages = new Map<string, Lifetime & { readonly subject: string }>();
  readonly consumers: ConsumerModel[] = [];
  /** The sets of ids that one request has removed or not. */
  readonly #removedTogether: (readonly string[])[] = [];

  constructor(readonly name: string, readonly removesAcked: boolean) {}

  publishing(id: string, subject: string): Lifetime {
    const message = Object.assign(new Lifetime(`${id} of ${this.name}`), { subject });
    this.messages.set(id, message);
    return message;
  }

  /** Someone has read the message. */
  seen(id: string): void {
    const message = this.messages.get(id);
    if (message?.created === "refused") message.check(true);
  }

  removal(ids: readonly string[], told: Told): void {
    for (const id of ids) this.messages.get(id)!.removal(told);
    this.#removedTogether.push(ids.filter((id) => this.messages.get(id)!.created === "done"));
  }

  /** Returns a message that a consumer has to get and has not acknowledged. */
  findSkipped(isExempt: (id: string) => boolean = () => false): string | undefined {
    for (const [id, { created, removed, subject }] of this.messages) {
      if (created !== "done" || removed !== "refused" || isExempt(id)) continue;
      const waiting = this.consumers.find((each) => !each.mayGiveUp && each.wants(subject) && !each.acked.has(id));
      if (waiting !== undefined) return `${waiting.name} does not get ${id}`;
    }
  }

  /** `stored`: the ids in the stream. `isMoved`: whether a dead letter has replaced the message. */
  check(stored: readonly string[], isMoved: (id: string) => boolean = () => false): void {
    const present = new Set(stored);
    if (present.size < stored.length) violated("stored once", `${this.name} has a message twice`);
    for (const [id, message] of this.messages) {
      const takers = this.removesAcked ? this.consumers.filter(({ wants }) => wants(message.subject)) : [];
      const isReleased = takers.length > 0 && (takers.every(({ acked }) => acked.has(id)) || isMoved(id));
      if (present.has(id) && takers.length > 0 && takers.every((each) => each.isConfirmed(id))) {
        violated("a reply is true", `${message.name} is still there after all its acks were confirmed`);
      }
      if (!present.has(id) && !isReleased && takers.length > 0 && message.created === "done") {
        violated("removed only on evidence", `${message.name} is gone, and was not acknowledged`);
      }
      if (present.has(id) || !isReleased) message.check(present.has(id));
    }
    const half = this.#removedTogether.find((ids) => new Set(ids.map((id) => present.has(id))).size > 1);
    if (half !== undefined) violated("a reply is true", `one request has removed some of ${half} from ${this.name}`);
  }
}
