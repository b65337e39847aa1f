/**
 * Reads and sends what the machine decided to deliver, and handles acks. A stored message is sent as it is; a
 * redelivered one gets two fields appended.
 */
import type { Clock } from "../../ports/clock.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import { type MessageBus, readPaced } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import { withoutHeaders } from "../../protocol/messages/message_headers.ts";
import { AckOffsets } from "../../protocol/messages/publish_request.ts";
import { type Awaitable, isLater, type Sequence } from "../../protocol/units.ts";
import { writeVarint } from "../../protocol/bytes/varint.ts";
import { DELIVERY_BATCH, type Machine, type Subscription } from "../../streaming/mod.ts";
import {
  type MessageReader,
  type Outbound,
  PAUSED_DELIVERY_RETRY,
  type Recorder,
  type Timers,
} from "../replica/mod.ts";
import { SLICE_TIME, yieldAfter } from "../../ports/time_slices.ts";
import { type Provenance, replyFrom } from "../../protocol/provenance.ts";
import { byteTextOf } from "../../protocol/bytes/byte_text.ts";
import { type Deliver, DeliveryBacklog, withoutDone } from "./delivery_backlog.ts";

/** MsgProto field 6 (redelivered) set, and the tag of field 7 (redeliveryCount). */
const REDELIVERED = [0x30, 0x01, 0x38] as const;
const REDELIVERY_BYTES = REDELIVERED.length + 5;

export class Deliverer {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #reader: MessageReader;
  readonly #outbound: Outbound;
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #refusals: LimitedLog;
  /** The maximum number of bytes per store read. */
  readonly #readBytes: number;
  readonly #ack = new AckOffsets();
  /** Deliveries since the start, redeliveries included, and the bytes of their envelopes. */
  outMessages = 0;
  outBytes = 0;
  #recent: { readonly channel: string; readonly provenance: Provenance } | undefined;
  #scratch = new Uint8Array(4096);
  #names = new WeakMap<Subscription, Uint8Array>();
  /** The channels that need a delivery round at the end of the batch. */
  readonly #woken = new Set<string>();
  /** The channels whose deliveries wait until the store takes their records. */
  readonly #paused = new Set<string>();
  readonly #timers: Timers;
  #acked = false;
  #hasFreshAcks = false;
  #isLater = false;
  /** For each subscription that has a read in flight. */
  readonly #backlogs = new Map<Subscription, DeliveryBacklog>();
  /** Effects that wait for the lease. */
  #held: Deliver[] = [];
  /** Sends the held effects, then new messages. It is a single function object, so that it is queued only once. */
  readonly #resume = () => this.#deliverWaiting();

  constructor(
    deps: {
      machine: Machine;
      recorder: Recorder;
      reader: MessageReader;
      outbound: Outbound;
      bus: MessageBus;
      clock: Clock;
      timers: Timers;
      log: Log;
      refusals: LimitedLog;
      readBytes?: number | undefined;
    },
  ) {
    this.#machine = deps.machine;
    this.#recorder = deps.recorder;
    this.#reader = deps.reader;
    this.#outbound = deps.outbound;
    this.#bus = deps.bus;
    this.#clock = deps.clock;
    this.#timers = deps.timers;
    this.#log = deps.log;
    this.#refusals = deps.refusals;
    this.#readBytes = deps.readBytes ?? bufferSizes().deliveries;
  }

  /** Accounts for a message of `size` stored bytes that a consumer has sent to a JetStream client. */
  countSent(subscription: Subscription, sequence: Sequence, size: number): void {
    if (this.#log.tracing) this.#log.trace(lineOf("Delivering msg to", subscription, sequence));
    this.outMessages++;
    this.outBytes += size;
  }

  /** Runs a delivery round on these channels. */
  channels(names: Iterable<string>): void {
    if (!this.#outbound.leading) return;
    if (this.#mustWait) {
      for (const name of names) this.#woken.add(name);
      return this.#resumeLater();
    }
    const now = this.#clock.now();
    for (const name of names) {
      const store = this.#recorder.channels.get(name);
      if (!this.#recorder.policy.mayDeliver(name)) this.#pause(name);
      else if (store !== undefined) this.#machine.deliver(name, store.messages.first, now);
    }
    this.#outbound.perform(this.#machine.takeEffects());
  }

  #pause(channel: string): void {
    if (this.#paused.has(channel)) return;
    this.#paused.add(channel);
    this.#timers.set(`paused/${channel}`, this.#clock.now() + PAUSED_DELIVERY_RETRY, () => {
      this.#paused.delete(channel);
      this.more(channel);
    });
  }

  /** Handles an ack from a subscription's ack inbox. Its effects wait for the end of the batch. */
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

  /** Ages the acks after this turn has read the input of all connections. */
  #ageAcksLater(): void {
    if (this.#hasFreshAcks) return;
    this.#hasFreshAcks = true;
    this.#clock.soon(() => {
      this.#hasFreshAcks = false;
      this.#machine.ageAcks();
    });
  }

  /** Schedules a delivery round for this channel, after the current input. */
  more(channel: string): void {
    this.#woken.add(channel);
    this.#later();
  }

  /** Performs the effects of the acks since the last call, and the scheduled delivery rounds. */
  batchEnded(): void {
    if (this.#acked) {
      this.#acked = false;
      this.#outbound.perform(this.#machine.takeEffects());
    }
    if (this.#held.length > 0 || this.#woken.size > 0) this.#outbound.whenLeased(this.#resume);
  }

  /** Nothing is sent without the lease, and held effects go first once it is renewed. */
  get #mustWait(): boolean {
    return !this.#outbound.holdsLease || this.#held.length > 0;
  }

  /** Resumes asynchronously, because the effects being performed may include more for the same subscriber. */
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

  /** Drops the queued work after a loss of leadership. The next leader knows what is pending. */
  forget(): void {
    if (this.#held.length > 0) this.#held = [];
    this.#woken.clear();
  }

  /** Schedules {@link batchEnded}, because the bus calls it only while input arrives. */
  #later(): void {
    if (this.#isLater) return;
    this.#isLater = true;
    this.#clock.soon(() => {
      this.#isLater = false;
      this.batchEnded();
    });
  }

  /** Performs a deliver effect as soon as the lease is held. Dropping it would delay redeliveries by an ack wait. */
  deliver(effect: Deliver): void {
    if (this.#mustWait) {
      this.#held.push(effect);
      return this.#resumeLater();
    }
    const backlog = this.#backlogs.get(effect.subscription);
    if (backlog !== undefined) return backlog.add(effect);
    const done = this.#deliverFrom(effect, 0);
    if (isLater(done)) void this.#keepOrder(effect.subscription, done);
  }

  /** Makes later deliveries to the subscription wait for this asynchronous read. */
  async #keepOrder(subscription: Subscription, done: Promise<void>): Promise<void> {
    const backlog = new DeliveryBacklog();
    this.#backlogs.set(subscription, backlog);
    await done;
    for (let next; (next = backlog.take()) !== undefined;) await this.#deliverFrom(next, 0);
    this.#backlogs.delete(subscription);
  }

  /** Sends the effect's messages from position `i`. Adjacent sequences are read in one call, up to the read limit. */
  #deliverFrom(effect: Deliver, i: number): Awaitable<void> {
    const { sequences } = effect;
    while (i < sequences.length) {
      const from = sequences[i]!;
      let last = i;
      while (last + 1 < sequences.length && sequences[last + 1] === sequences[last]! + 1) last++;
      const before = this.outBytes;
      const { inboxBytes } = effect.subscription;
      const send = (maxBytes: number) => this.#sendRun(effect, i, from, sequences[last]!, maxBytes);
      const run = readPaced(this.#bus, { nextSubject: inboxBytes }, send);
      if (isLater(run)) return run.then((next) => next === i ? undefined : this.#deliverFrom(effect, next));
      if (run === i) return;
      i = run;
      // Backpressure: after a large send, wait until the subscriber has caught up.
      const isMuch = this.outBytes - before >= this.#readBytes / 4;
      const caughtUp = isMuch ? this.#bus.caughtUp?.(inboxBytes) : undefined;
      if (caughtUp !== undefined) return caughtUp.then(() => this.#deliverFrom(effect, i));
    }
    // A long redelivery comes as many full effects at once, and other work runs between them.
    if (effect.counts !== undefined && sequences.length >= DELIVERY_BATCH) return yieldAfter(this.#clock, SLICE_TIME);
  }

  /** Sends the messages `from` to `to`, which begin at position `at`. Returns the next position, or `at` to stop. */
  #sendRun(effect: Deliver, at: number, from: Sequence, to: Sequence, maxBytes: number): Awaitable<number> {
    const { name, stream } = effect.subscription.channel;
    if (!this.#recorder.channels.has(name)) return at;
    const { tracing } = this.#log;
    let expected = from;
    let refused = false;
    const gone: Sequence[] = [];
    const finish = (next: Sequence): number => {
      for (; expected < next; expected++) gone.push(expected);
      this.#reportMissing(effect.subscription, gone);
      if (!refused) return at + (next - from);
      this.#refusedFrom(effect, at + (expected - from));
      return at;
    };
    const failed = (error: unknown): number => {
      this.#reportMissing(effect.subscription, gone);
      this.#broken(effect, at + (expected - from), error);
      return at;
    };
    try {
      const readBytes = Math.min(maxBytes, this.#readBytes);
      const next = this.#reader.read(name, from, to, readBytes, (sequence, buffer, start, end) => {
        for (; expected < sequence; expected++) gone.push(expected);
        // A stream may have removed messages that the store still holds.
        if (stream !== undefined && !stream.contents.retains(sequence)) return true;
        const count = effect.counts?.[at + (sequence - from)];
        // The message was acknowledged or reassigned to another member after it was selected.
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
    if (this.#scratch.length < length + REDELIVERY_BYTES) this.#scratch = new Uint8Array(2 * length + REDELIVERY_BYTES);
    const scratch = this.#scratch;
    scratch.set(buffer.subarray(start, end), 0);
    scratch.set(REDELIVERED, length);
    const after = writeVarint(scratch, length + REDELIVERED.length, count);
    return this.#publish(subscription, scratch, 0, after);
  }

  /**
   * STAN clients ignore headers, so a message that exceeds `maxPayload`, such as a dead letter, is sent without them.
   * A stream takes messages of `maxPayload`, which exceed it with their envelope.
   */
  #publish({ inboxBytes, channel }: Subscription, buffer: Uint8Array, start: number, end: number): boolean {
    const provenance = channel.stream && this.#provenanceOf(channel.name);
    if (this.#bus.publish(inboxBytes, buffer, start, end, provenance)) return true;
    if (end - start <= this.#bus.maxPayload) return false;
    const shorter = withoutHeaders(buffer.subarray(start, end));
    if (this.#bus.publish(inboxBytes, shorter, 0, shorter.length, provenance)) return true;
    return channel.stream !== undefined &&
      this.#bus.publishAs?.(inboxBytes, inboxBytes, new Uint8Array(0), shorter, 0, 0, shorter.length, provenance) ===
        true;
  }

  /** A channel that backs a stream has the stream's subject as its name. */
  #provenanceOf(channel: string): Provenance {
    if (this.#recent?.channel !== channel) this.#recent = { channel, provenance: replyFrom("", byteTextOf(channel)) };
    return this.#recent.provenance;
  }

  #notSent(subscription: Subscription, sequence: Sequence, size: number): void {
    const { connected, maxPayload } = this.#bus;
    const reason = size > maxPayload ? "maximum payload exceeded" : "invalid subject";
    const error = connected ? reason : "outbound buffer limit exceeded";
    this.#refusals.error(() => `${lineOf("Failed sending to", subscription, sequence)}, err=nats: ${error}`);
  }

  #reportMissing(subscription: Subscription, gone: readonly Sequence[]): void {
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

  /** Schedules the machine's new effects. They cannot run at once, because earlier ones may still be in progress. */
  performSoon(): void {
    this.#acked = true;
    this.#later();
  }

  /** Whether the ack names the subscription's channel. Other acks are ignored. */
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
