/**
 * Reads and sends what the machine decided to deliver, and takes in acks. A stored message is sent as it is; a
 * redelivered one gets two fields appended.
 */
import type { Clock } from "../../ports/clock.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import { withoutHeaders } from "../../protocol/message_headers.ts";
import { AckOffsets } from "../../protocol/publish_request.ts";
import { type Awaitable, isLater, type Sequence } from "../../protocol/units.ts";
import { writeVarint } from "../../protocol/varint.ts";
import { type Effect, isLeft, type Machine, type Subscription } from "../../streaming/mod.ts";
import type { MessageReader, Outbound, Recorder } from "../replica/mod.ts";

type Deliver = Extract<Effect, { kind: "deliver" }>;

/** MsgProto field 6 (redelivered) set, and the tag of field 7 (redeliveryCount). */
const REDELIVERED = [0x30, 0x01, 0x38] as const;
const REDELIVERY_ROOM = REDELIVERED.length + 5;

export class Deliverer {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #reader: MessageReader;
  readonly #outbound: Outbound;
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #refusals: LimitedLog;
  /** Bytes read for one effect in one go. */
  readonly #readBytes: number;
  readonly #ack = new AckOffsets();
  /** Deliveries since the start, redeliveries included, and the bytes of their envelopes. */
  outMessages = 0;
  outBytes = 0;
  #scratch = new Uint8Array(4096);
  #names = new WeakMap<Subscription, Uint8Array>();
  /** Channels to give out from at the end of the batch. */
  readonly #woken = new Set<string>();
  #acked = false;
  #hasFreshAcks = false;
  #isLater = false;
  /** Subscriptions whose messages are being read, until they are sent. */
  readonly #reading = new Map<Subscription, Promise<void>>();
  /** Effects that wait for the lease. */
  #held: Deliver[] = [];
  /** Sends what waited for the lease, then gives out what is new. Always the same function, so that it waits once. */
  readonly #resume = () => this.#deliverWaiting();

  constructor(
    parts: {
      machine: Machine;
      recorder: Recorder;
      reader: MessageReader;
      outbound: Outbound;
      bus: MessageBus;
      clock: Clock;
      log: Log;
      refusals: LimitedLog;
      readBytes?: number | undefined;
    },
  ) {
    this.#machine = parts.machine;
    this.#recorder = parts.recorder;
    this.#reader = parts.reader;
    this.#outbound = parts.outbound;
    this.#bus = parts.bus;
    this.#clock = parts.clock;
    this.#log = parts.log;
    this.#refusals = parts.refusals;
    this.#readBytes = parts.readBytes ?? bufferSizes().deliveries;
  }

  /** Accounts for a message of `size` stored bytes that a consumer has sent to a JetStream client. */
  countSent(subscription: Subscription, sequence: Sequence, size: number): void {
    if (this.#log.tracing) this.#log.trace(lineOf("Delivering msg to", subscription, sequence));
    this.outMessages++;
    this.outBytes += size;
  }

  /** Gives out what can be given out on these channels now. */
  channels(names: Iterable<string>): void {
    if (!this.#outbound.leading) return;
    if (this.#mustWait) {
      for (const name of names) this.#woken.add(name);
      return this.#resumeLater();
    }
    const now = this.#clock.now();
    for (const name of names) {
      const store = this.#recorder.channels.get(name);
      if (store !== undefined) this.#machine.deliver(name, store.messages.first, now);
    }
    this.#outbound.perform(this.#machine.takeEffects());
  }

  /** An ack came in on a subscription's ack inbox. Its effects wait for the end of the batch. */
  acknowledged(subscription: Subscription, buffer: Uint8Array, start: number, end: number): void {
    const ack = this.#ack;
    if (!ack.decode(buffer, start, end)) return this.#refusals.error(() => "Unable to unmarshal Ack: malformed");
    if (!this.#isFor(subscription, buffer)) {
      const subject = new TextDecoder().decode(buffer.subarray(ack.subjectStart, ack.subjectEnd));
      if (!this.#machine.state.channels.has(subject)) {
        this.#refusals.error(() => `Unable to process ack seq=${ack.sequence}, channel ${subject} not found`);
      }
      return;
    }
    if (this.#log.tracing && subscription.pending.has(ack.sequence)) {
      this.#log.trace(lineOf("Processing ack for", subscription, ack.sequence));
    }
    this.#machine.acknowledge(subscription, ack.sequence);
    this.#acked = true;
    if (subscription.group !== undefined) this.#ageAcksLater();
  }

  /** When this turn has read what had come from all connections. */
  #ageAcksLater(): void {
    if (this.#hasFreshAcks) return;
    this.#hasFreshAcks = true;
    this.#clock.soon(() => {
      this.#hasFreshAcks = false;
      this.#machine.ageAcks();
    });
  }

  /** A round for this channel when the input at hand is handled. */
  more(channel: string): void {
    this.#woken.add(channel);
    this.#later();
  }

  /** Performs what acks brought about since the last call, and the rounds that were asked for. */
  batchEnded(): void {
    if (this.#acked) {
      this.#acked = false;
      this.#outbound.perform(this.#machine.takeEffects());
    }
    if (this.#held.length > 0 || this.#woken.size > 0) this.#outbound.whenLeased(this.#resume);
  }

  /** Without a lease nothing goes out, and with it again what waited for it goes first. */
  get #mustWait(): boolean {
    return !this.#outbound.holdsLease || this.#held.length > 0;
  }

  /** Not within whatever is being performed: that may have more to say to the same subscriber. */
  #resumeLater(): void {
    if (this.#outbound.holdsLease) this.#later();
    else this.#outbound.whenLeased(this.#resume);
  }

  #deliverWaiting(): void {
    const held = this.#held;
    const woken = [...this.#woken];
    this.forget();
    const now = this.#clock.now();
    for (const effect of held) {
      const due = withoutDone(effect);
      this.#machine.sentLate(due.subscription, due.sequences, now);
      this.deliver(due);
    }
    if (woken.length > 0) this.channels(woken);
  }

  /** This server does not lead any more: the next leader knows what is pending. */
  forget(): void {
    if (this.#held.length > 0) this.#held = [];
    this.#woken.clear();
  }

  /** The end of a batch comes by itself while input flows; otherwise it is asked for. */
  #later(): void {
    if (this.#isLater) return;
    this.#isLater = true;
    this.#clock.soon(() => {
      this.#isLater = false;
      this.batchEnded();
    });
  }

  /**
   * Performs a deliver effect: now, or as soon as the lease is there; otherwise redeliveries would wait for their next
   * time.
   */
  deliver(effect: Deliver): void {
    if (this.#mustWait) {
      this.#held.push(effect);
      return this.#resumeLater();
    }
    const before = this.#reading.get(effect.subscription);
    const done = before === undefined ? this.#deliverFrom(effect, 0) : before.then(() => this.#deliverFrom(effect, 0));
    if (isLater(done)) this.#keepOrder(effect, done);
  }

  /** What a slow store is still reading goes out before whatever comes next for the same subscription. */
  #keepOrder(effect: Deliver, done: Promise<void>): void {
    const ended = done.then(() => {
      if (this.#reading.get(effect.subscription) === ended) this.#reading.delete(effect.subscription);
    });
    this.#reading.set(effect.subscription, ended);
  }

  /** Sends from position `i` of the effect on; runs of adjacent sequences are read in one call, as far as they are not large. */
  #deliverFrom(effect: Deliver, i: number): Awaitable<void> {
    const { sequences } = effect;
    while (i < sequences.length) {
      const from = sequences[i]!;
      let last = i;
      while (last + 1 < sequences.length && sequences[last + 1] === sequences[last]! + 1) last++;
      const before = this.outBytes;
      const run = this.#sendRun(effect, i, from, sequences[last]!);
      if (isLater(run)) return run.then((next) => next === i ? undefined : this.#deliverFrom(effect, next));
      if (run === i) return;
      i = run;
      const { inboxBytes } = effect.subscription;
      // Whoever was sent much is given the time to take it before there is more.
      const isMuch = this.outBytes - before >= this.#readBytes / 4;
      const caughtUp = isMuch ? this.#bus.caughtUp?.(inboxBytes) : undefined;
      if (caughtUp !== undefined) return caughtUp.then(() => this.#deliverFrom(effect, i));
    }
  }

  /**
   * Sends the messages `from` to `to`, which begin at position `at`; answers the position to go on from, or `at` to
   * stop.
   */
  #sendRun(effect: Deliver, at: number, from: Sequence, to: Sequence): Awaitable<number> {
    const { name, stream } = effect.subscription.channel;
    if (!this.#recorder.channels.has(name)) return at;
    // Where some may be gone that the store still has.
    const sparse = stream !== undefined && (stream.index ?? stream.deletions).size > 0 ? stream : undefined;
    const { tracing } = this.#log;
    let expected = from;
    let refused = false;
    const gone: Sequence[] = [];
    const finish = (next: Sequence): number => {
      for (; expected < next; expected++) gone.push(expected);
      this.#tellGone(effect.subscription, gone);
      if (!refused) return at + (next - from);
      this.#refusedFrom(effect, at + (expected - from));
      return at;
    };
    const failed = (error: unknown): number => {
      this.#tellGone(effect.subscription, gone);
      this.#broken(effect, at + (expected - from), error);
      return at;
    };
    try {
      const next = this.#reader.read(name, from, to, this.#readBytes, (sequence, buffer, start, end) => {
        for (; expected < sequence; expected++) gone.push(expected);
        if (sparse !== undefined && !isLeft(sparse, sequence)) return true;
        const count = effect.counts?.[at + (sequence - from)];
        // Acked, or given to another member, since it was chosen.
        if (count !== undefined && !effect.subscription.pending.has(sequence)) {
          expected = sequence + 1;
          return true;
        }
        const maySend = this.#outbound.holdsLease && effect.subscription.initialised;
        if (tracing && maySend) {
          const what = count === undefined ? "Delivering msg to" : "Redelivering msg to";
          this.#log.trace(lineOf(what, effect.subscription, sequence));
        }
        if (!maySend || !this.#send(effect.subscription, buffer, start, end, count)) {
          if (maySend) this.#notSent(effect.subscription, sequence, end - start);
          refused = true;
          return false;
        }
        expected = sequence + 1;
        this.outMessages++;
        this.outBytes += end - start;
        return true;
      });
      return isLater(next)
        ? next.then((n) => finish(refused ? expected : n), failed)
        : finish(refused ? expected : next);
    } catch (error) {
      return failed(error);
    }
  }

  #send(
    subscription: Subscription,
    buffer: Uint8Array,
    start: number,
    end: number,
    count: number | undefined,
  ): boolean {
    if (count === undefined) return this.#publish(subscription, buffer, start, end);
    const length = end - start;
    if (this.#scratch.length < length + REDELIVERY_ROOM) this.#scratch = new Uint8Array(2 * length + REDELIVERY_ROOM);
    const scratch = this.#scratch;
    scratch.set(buffer.subarray(start, end), 0);
    scratch.set(REDELIVERED, length);
    const after = writeVarint(scratch, length + REDELIVERED.length, count);
    return this.#publish(subscription, scratch, 0, after);
  }

  /** Streaming clients pass over headers: where NATS does not take a message with them, a dead letter's say, it goes without. */
  #publish({ inboxBytes }: Subscription, buffer: Uint8Array, start: number, end: number): boolean {
    if (this.#bus.publish(inboxBytes, buffer, start, end)) return true;
    return end - start > this.#bus.maxPayload &&
      this.#bus.publish(inboxBytes, withoutHeaders(buffer.subarray(start, end)));
  }

  #notSent(subscription: Subscription, sequence: Sequence, size: number): void {
    const { connected, maxPayload } = this.#bus;
    const reason = size > maxPayload ? "maximum payload exceeded" : "invalid subject";
    const error = connected ? reason : "outbound buffer limit exceeded";
    this.#refusals.error(() => `${lineOf("Failed sending to", subscription, sequence)}, err=nats: ${error}`);
  }

  #tellGone(subscription: Subscription, gone: readonly Sequence[]): void {
    if (gone.length === 0) return;
    for (const sequence of gone) this.#machine.missing(subscription, sequence);
    this.performSoon();
  }

  #refusedFrom(effect: Deliver, position: number): void {
    this.#machine.undelivered(effect.subscription, effect.sequences.slice(position), this.#clock.now());
    this.performSoon();
  }

  #broken(effect: Deliver, position: number, error: unknown): void {
    if (!(error instanceof StoreFailed)) throw error;
    const sequence = effect.sequences[position] ?? 0;
    this.#log.error(
      `Error looking up message ${effect.subscription.channel.name}:${sequence} (${error.message})`,
    );
    this.#refusedFrom(effect, position);
  }

  /** The machine was told something. Not at once: the effects at hand may still be being performed. */
  performSoon(): void {
    this.#acked = true;
    this.#later();
  }

  /** Whether the ack names the subscription's channel: otherwise it is useless. */
  #isFor(subscription: Subscription, buffer: Uint8Array): boolean {
    let name = this.#names.get(subscription);
    if (name === undefined) {
      name = new TextEncoder().encode(subscription.channel.name);
      this.#names.set(subscription, name);
    }
    const { subjectStart, subjectEnd } = this.#ack;
    if (name.length !== subjectEnd - subjectStart) return false;
    for (let i = 0; i < name.length; i++) if (name[i] !== buffer[subjectStart + i]) return false;
    return true;
  }
}

function lineOf(what: string, { clientId, id, channel }: Subscription, sequence: Sequence): string {
  return `[Client:${clientId}] ${what} subid=${id}, subject=${channel.name}, seq=${sequence}`;
}

/** What was acknowledged while it waited, or went to another member, does not go out any more. */
function withoutDone(effect: Deliver): Deliver {
  const { subscription: { pending }, sequences, counts } = effect;
  const isDue = (_: unknown, i: number) => pending.has(sequences[i]!);
  if (sequences.every(isDue)) return effect;
  return {
    ...effect,
    sequences: sequences.filter(isDue),
    ...(counts === undefined ? {} : { counts: counts.filter(isDue) }),
  };
}
