/**
 * The subscriptions to one stream's subjects. Invariant: between two turns they never overlap, so no publish is received
 * twice, and a subject that the stream had before and after an update is never without one.
 */
import type { Clock } from "../../ports/clock.ts";
import type { BusSubscription, Handler, MessageBus } from "../../ports/message_bus.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { doInSlices } from "../replica/mod.ts";

/** One step subscribes to this many subjects. */
const STEP_SIZE = 256;

export class SubjectSubscriptions {
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #subscriptions = new Map<string, BusSubscription>();
  /** The subjects that are yet to be subscribed. */
  #missing: string[] = [];
  /** Resolves when all subjects are subscribed. */
  ready: Awaitable<void> = undefined;
  handler: Handler = () => {};
  readonly #receive: Handler = (message) => this.handler(message);

  constructor({ bus, clock }: { readonly bus: MessageBus; readonly clock: Clock }) {
    this.#bus = bus;
    this.#clock = clock;
  }

  /** With `mayYield`, many added subjects are subscribed in slices, unless they could replace removed ones. */
  update(subjects: readonly string[], mayYield = false): void {
    const wanted = new Set(subjects);
    const obsolete = [...this.#subscriptions].filter(([subject]) => !wanted.has(subject));
    const missing = this.#missing = subjects.filter((subject) => !this.#subscriptions.has(subject));
    const step = () => missing === this.#missing && this.#subscribeSome();
    if (mayYield && obsolete.length === 0) this.ready = doInSlices(step, this.#clock);
    else while (step());
    for (const [subject, subscription] of obsolete) {
      subscription.unsubscribe();
      this.#subscriptions.delete(subject);
    }
  }

  /** Ignores all further publishes at once. With `mayYield`, many subscriptions end in slices. */
  close(mayYield: boolean): void {
    this.handler = () => {};
    this.#missing = [];
    const all = [...this.#subscriptions.values()];
    this.#subscriptions.clear();
    const step = () => {
      for (const subscription of all.splice(-STEP_SIZE)) subscription.unsubscribe();
      return all.length > 0;
    };
    if (mayYield) void doInSlices(step, this.#clock);
    else while (step());
  }

  /** Returns whether more are missing. */
  #subscribeSome(): boolean {
    for (const subject of this.#missing.splice(0, STEP_SIZE)) {
      this.#subscriptions.set(subject, this.#bus.subscribe(subject, this.#receive));
    }
    return this.#missing.length > 0;
  }
}
