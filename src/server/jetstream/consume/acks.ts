/** Handles the acks of JetStream clients, and confirms those that ask for it once they are committed. */
import { AtTurnEnd } from "../../../ports/clock.ts";
import { NotCommitted } from "../../../ports/journal.ts";
import type { Inbound } from "../../../ports/message_bus.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { MILLISECOND, samplePercent, SECOND } from "../../../protocol/jetstream/mod.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { findInSteps, runAtOnce, type Steps } from "../../../protocol/steps.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { Channel, Consumer } from "../../../streaming/mod.ts";
import { ByteTable, replyTo } from "../../publish/mod.ts";
import { type Ack, readAck } from "./ack_payload.ts";
import { AckSubjectReader } from "./ack_subject.ts";
import { AckSubscriptions } from "./ack_subscriptions.ts";
import type { Advisories } from "../advisories.ts";
import type { ConsumerServices, ServicesDependencies } from "./consumer_services.ts";
import { sendNoResponders } from "../statuses.ts";
import { Windows } from "../../../protocol/failover_windows.ts";
import { ArrivalTime, RequestBuffer } from "../../failover/mod.ts";

const decoder = new TextDecoder();
const NONE = new Uint8Array(0);
const PLAIN_ACK = new TextEncoder().encode("+ACK");
/** The number of consumers that are looked up by bytes, without decoding their names. */
const TABLE_ENTRIES = 65_536;
const BUFFER_BYTES = 16 * 1024 * 1024;

export interface AckDependencies extends Omit<ServicesDependencies, "abandoned" | "resumed" | "pinChanged"> {
  readonly services: ConsumerServices;
  readonly advisories: Advisories;
  readonly memory: { readonly budget: MemoryBudget };
}

export class Acks {
  readonly #deps: AckDependencies;
  readonly #subject: AckSubjectReader;
  readonly #consumers = new ByteTable<Consumer>(TABLE_ENTRIES);
  /** The reply subjects of the acks that await confirmation. */
  #unconfirmed = new Map<Channel, Uint8Array[]>();
  readonly #confirmation: AtTurnEnd;
  #subscriptions: AckSubscriptions | undefined;
  #isLeading = false;
  readonly #held: RequestBuffer<void>;
  readonly #arrival: ArrivalTime;
  readonly #sampler = new AckSampler();

  constructor(deps: AckDependencies) {
    this.#deps = deps;
    this.#held = new RequestBuffer(Windows.request, BUFFER_BYTES, deps.memory.budget.evictable);
    this.#arrival = new ArrivalTime(deps.clock);
    this.#subject = new AckSubjectReader(deps.domain);
    this.#confirmation = new AtTurnEnd(deps.clock, () => this.#confirm());
  }

  /** Subscribes to acks. A follower buffers them. */
  listen(): void {
    const { bus, machine, domain } = this.#deps;
    this.#subscriptions ??= new AckSubscriptions(bus, machine.state, domain, (message) => {
      if (this.#isLeading) this.#handle(message);
      else this.#held.keep(message, undefined, this.#arrival.now);
    });
  }

  /** Called when this server becomes leader. Replays the acks that are still buffered, and handles all further ones. */
  open(): void {
    this.listen();
    this.#isLeading = true;
    runAtOnce(this.replayBuffered());
  }

  /** Replays the buffered acks, which the previous leader may not have reported. The machine must be leading. */
  *replayBuffered(): Steps {
    const acks = this.#held.take(this.#deps.clock.now() - Windows.request);
    yield* findInSteps(acks, ({ message, at }) => this.#replay(message, at));
  }

  /** Frees the acks that are too old for a replay. Called about once per second. */
  maintain(): void {
    this.#held.maintain(this.#deps.clock.now());
  }

  /** Called when this server stops leading. */
  yield(): void {
    this.#isLeading = false;
    this.#consumers.clear();
    this.#unconfirmed.clear();
    this.#confirmation.cancel();
  }

  close(): void {
    this.yield();
    this.#held.clear();
    this.#subscriptions?.close();
    this.#subscriptions = undefined;
  }

  consumersChanged(): void {
    this.#consumers.clear();
  }

  /** Without `channel`: any stream may have changed. */
  streamsChanged(channel?: string): void {
    if (channel === undefined) this.#subscriptions?.updateAll();
    else this.#subscriptions?.update(channel);
  }

  /** Only final acks are idempotent, and only while the consumer has not been created or reset since they arrived. */
  #replay(message: Inbound, at: Millis): void {
    const { buffer, subjectStart, subjectEnd } = message;
    const isAck = this.#subject.read(buffer, subjectStart, subjectEnd);
    if (!isAck || at <= (this.#consumerOf(buffer)?.since ?? Infinity)) return;
    const kind = ackIn(message)?.kind;
    if (kind === "ack" || kind === "term") this.#handle(message);
  }

  #handle(message: Inbound): void {
    const { machine, services, deliverer } = this.#deps;
    if (!this.#subject.read(message.buffer, message.subjectStart, message.subjectEnd)) return;
    const consumer = this.#consumerOf(message.buffer);
    const reply = replyTo(message);
    if (consumer === undefined || !hasAckSubjects(consumer)) {
      // Reply "no responders", unless the ack may be meant for another server's consumer.
      const isOurs = !this.#mayBeForeign && !this.#isHeardAfar(message);
      if (reply === undefined || !isOurs) return;
      const subject = decoder.decode(message.buffer.subarray(message.subjectStart, message.subjectEnd));
      return sendNoResponders(this.#deps.bus, reply, subject);
    }
    const ack = ackIn(message);
    if (ack === undefined || this.#isForeign(consumer, message)) return;
    const { now } = this.#arrival;
    if (ack.kind === "nak" || ack.kind === "progress") services.used(consumer);
    else services.acknowledged(consumer, now);
    const wasDelivered = machine.learnDelivered(consumer, this.#subject, now);
    if (wasDelivered) this.#apply(consumer, ack);
    deliverer.performSoon();
    if (reply === undefined) return;
    if (ack.kind === "next") return services.ask(consumer, reply, ack.request);
    if (!wasDelivered) return;
    const { channel } = consumer.sub;
    const others = this.#unconfirmed.get(channel);
    if (others === undefined) this.#unconfirmed.set(channel, [reply]);
    else others.push(reply);
    this.#confirmation.schedule();
  }

  /** Whether a consumer of another domain can have the ack subject that was read last. */
  get #mayBeForeign(): boolean {
    return this.#deps.domain !== "" && !this.#subject.isScoped;
  }

  /**
   * An ack that cannot be attributed counts as foreign: that costs a redelivery, whereas a wrong ack can lose a
   * message.
   */
  #isForeign(consumer: Consumer, message: Inbound): boolean {
    if (!this.#mayBeForeign) return false;
    const timestamp = this.#deps.services.sentTimestamp(consumer, this.#subject.sequence);
    return timestamp === undefined
      ? this.#isHeardAfar(message)
      : !this.#subject.hasTimestamp(message.buffer, timestamp);
  }

  #isHeardAfar({ buffer, subjectStart, subjectEnd }: Inbound): boolean {
    return this.#deps.bus.isHeardAfar?.(buffer.subarray(subjectStart, subjectEnd)) === true;
  }

  #apply(consumer: Consumer, ack: Ack): void {
    const { machine, clock, advisories } = this.#deps;
    const { sequence, deliveries, number } = this.#subject;
    if (ack.kind === "progress") return machine.postpone(consumer, sequence, undefined, clock.now());
    if (ack.kind === "nak") {
      if (!consumer.group.members.some(({ pending }) => pending.has(sequence))) return;
      advisories.message("refused", consumer, { sequence, deliveries, number });
      return machine.postpone(consumer, sequence, ack.delay, clock.now());
    }
    if (ack.kind === "term") {
      const { reason } = ack;
      advisories.message("ended", consumer, { sequence, deliveries, number, ...(reason === "" ? {} : { reason }) });
    } else if (consumer.config.sample_freq !== undefined) {
      const delayNanos = this.#sampler.sample(consumer, sequence, clock.now());
      if (delayNanos !== undefined) advisories.ackSample(consumer, { sequence, deliveries, number, delayNanos });
    }
    if (consumer.config.ack_policy === "explicit") machine.acknowledge(consumer.sub, sequence);
    else machine.acknowledgeUpTo(consumer, sequence, number);
  }

  /** Replies once the acks are durable: in a cluster, on a quorum. */
  #confirm(): void {
    const { machine, outbound } = this.#deps;
    outbound.perform(machine.takeEffects());
    for (const [channel, replies] of this.#unconfirmed) void this.#confirmOn(channel, replies);
    this.#unconfirmed = new Map();
  }

  async #confirmOn(channel: Channel, replies: readonly Uint8Array[]): Promise<void> {
    try {
      if (!await this.#deps.ackProposer.commitAcks(channel)) return;
    } catch (error) {
      // A client that gets no reply repeats its ack.
      if (error instanceof NotCommitted) return;
      throw error;
    }
    for (const reply of this.#deps.outbound.leading ? replies : []) this.#deps.bus.publish(reply, NONE);
  }

  #consumerOf(buffer: Uint8Array): Consumer | undefined {
    const { namesStart, namesEnd } = this.#subject;
    const known = this.#consumers.get(buffer, namesStart, namesEnd);
    if (known !== undefined) return known;
    const [stream = "", name = ""] = decoder.decode(buffer.subarray(namesStart, namesEnd)).split(".");
    const consumer = this.#deps.machine.state.streams.get(stream)?.consumers.get(name);
    if (consumer !== undefined) this.#consumers.add(buffer, namesStart, namesEnd, consumer);
    return consumer;
  }
}

/** Decodes the payload only if it is not the usual `+ACK`. */
function ackIn({ buffer, payloadStart, payloadEnd }: Inbound): Ack | undefined {
  const isPlain = sameBytes(PLAIN_ACK, 0, PLAIN_ACK.length, buffer, payloadStart, payloadEnd);
  return readAck(isPlain ? "" : decoder.decode(buffer.subarray(payloadStart, payloadEnd)));
}

function hasAckSubjects({ config: { ack_policy: policy } }: Consumer): boolean {
  return policy === "explicit" || policy === "all";
}

/** Picks the acks that a consumer's `sample_freq` asks to report. The samples are evenly spaced, not random. */
class AckSampler {
  /** The percentage points that each consumer has accumulated towards its next sample. */
  readonly #credit = new WeakMap<Consumer, number>();

  /**
   * Call this before the ack is applied. If the ack is a sample, returns the nanoseconds since the message's ack wait
   * began. Only the ack of a pending message can be one.
   */
  sample(consumer: Consumer, sequence: Sequence, now: Millis): number | undefined {
    const { config, sub, group } = consumer;
    const deadline = sub.pending.get(sequence);
    if (deadline === undefined) return undefined;
    const credit = (this.#credit.get(consumer) ?? 0) + samplePercent(config);
    this.#credit.set(consumer, credit % 100);
    if (credit < 100) return undefined;
    const { backoff = [], ack_wait: ackWait = 30 * SECOND } = config;
    const wait = backoff[Math.min(group.redeliveries.get(sequence) ?? 0, backoff.length - 1)] ?? ackWait;
    return Math.max(0, wait - (deadline - now) * MILLISECOND);
  }
}
