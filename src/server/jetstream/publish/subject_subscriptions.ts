/**
 * The subscriptions to one stream's subjects. Invariant: between two turns the active ones never overlap, so no publish
 * is received twice, and a subject that the stream had before and after an update is never without an active one.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { BusSubscription, Handler, Inbound, MessageBus, StoringStream } from "../../../ports/message_bus.ts";
import { findInSteps, type Steps } from "../../../protocol/steps.ts";
import { matches } from "../../../protocol/subjects/subjects.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { doInSlices } from "../../../ports/time_slices.ts";

const decoder = new TextDecoder();

interface Entry {
  readonly subscription: BusSubscription;
  /** An inactive subscription drops its messages. */
  isActive: boolean;
}

export class SubjectSubscriptions {
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  /** The update in progress. A later one replaces it, and begins with the subscriptions that exist by then. */
  #update: Steps | undefined;
  /** Resolves when the subscriptions match the subjects. */
  ready: Awaitable<void> = undefined;
  handler: Handler = () => {};
  stream: StoringStream = () => undefined;

  constructor({ bus, clock }: { readonly bus: MessageBus; readonly clock: Clock }) {
    this.#bus = bus;
    this.#clock = clock;
  }

  /** Many subjects are handled in slices. */
  update(subjects: readonly string[]): void {
    const update = this.#update = this.#match(subjects);
    this.ready = doInSlices(() => this.#update === update && this.step(), this.#clock);
  }

  /** Does one step of the update in progress. Returns whether more is left. */
  step(): boolean {
    return this.#update?.next().done === false;
  }

  /** Ignores all further publishes at once. Many subscriptions end in slices. */
  close(): void {
    this.handler = () => {};
    this.update([]);
  }

  *#match(subjects: readonly string[]): Steps {
    const entries = this.#entries;
    const obsolete = new Map(entries);
    yield* findInSteps(subjects, (subject) => void obsolete.delete(subject));
    const wanted: Entry[] = [];
    // A new subject may overlap an obsolete one, so all of them change places in one step.
    yield* findInSteps(subjects, (subject) => void wanted.push(entries.get(subject) ?? this.#add(subject)));
    for (const entry of obsolete.values()) entry.isActive = false;
    for (const entry of wanted) entry.isActive = true;
    yield* findInSteps(obsolete.keys(), (subject) => {
      obsolete.get(subject)!.subscription.unsubscribe();
      entries.delete(subject);
    });
  }

  #add(subject: string): Entry {
    const receive: Handler = (message) => {
      if (entry.isActive) this.handler(this.#asPermitted(message));
    };
    const stream: StoringStream = () => entry.isActive ? this.stream() : undefined;
    const entry: Entry = { subscription: this.#bus.subscribe(subject, receive, stream), isActive: false };
    this.#entries.set(subject, entry);
    return entry;
  }

  /**
   * A consumer's delivery keeps its stored subject, unless that is one of this stream's subjects: the sender chooses it,
   * and may have no permission to publish there.
   */
  #asPermitted(message: Inbound): Inbound {
    const { destination, buffer, subjectStart, subjectEnd } = message;
    if (destination === undefined) return message;
    const claimed = decoder.decode(buffer.subarray(subjectStart, subjectEnd));
    const isOwn = this.#entries.keys().some((subject) => matches(subject, claimed));
    return isOwn ? withSubject(message, destination) : message;
  }
}

function withSubject(message: Inbound, subject: Uint8Array): Inbound {
  const buffer = new Uint8Array(subject.length + message.payloadEnd - message.replyStart);
  buffer.set(subject);
  buffer.set(message.buffer.subarray(message.replyStart, message.payloadEnd), subject.length);
  const shift = subject.length - message.replyStart;
  return {
    buffer,
    subjectStart: 0,
    subjectEnd: subject.length,
    replyStart: subject.length,
    replyEnd: message.replyEnd + shift,
    headersStart: message.headersStart + shift,
    payloadStart: message.payloadStart + shift,
    payloadEnd: buffer.length,
    noResponders: message.noResponders,
  };
}
