/**
 * Makes a consumer that goes on where a durable stopped: first what that had not acknowledged, marked as delivered before,
 * then what it was never sent. It also finds a consumer's position, for a rollback.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { repliesOf, replyOf } from "./api_replies.ts";
import { finalSettings, isReady, type Place, type Settings, settingsMeanwhile, startOf } from "./consumer_place.ts";
import { CopyFailed } from "./copy_failed.ts";
import { AckPolicy, type ConsumerConfig, type ConsumerInfo, DeliverPolicy, type JsMsg } from "./library.ts";
import type { ConsumerPlan, StreamPlan } from "./plan.ts";
import type { Target } from "./target.ts";

const CONSUMER_NOT_FOUND = 10014;
const TOO_MANY_UNACKNOWLEDGED = 10121;
const AT_ONCE = 5_000;
const EXTRA_ACK_PENDING = 20_000;
const FETCH_TIMEOUT: Millis = 10_000;
const PAUSE: Millis = 50;
/** The interval at which the consumer is polled for outstanding acks. */
const LOOKS = 600;
/** The minimum delay before an application's pending messages are redelivered. */
const SHORT_WAIT: Millis = 1_000;
const NANOS_PER_MILLI = 1_000_000;

export class Handover {
  readonly #target: Target;
  readonly #clock: Clock;
  readonly #stream: Pick<StreamPlan, "channel" | "stream">;
  readonly #plan: ConsumerPlan;

  constructor(target: Target, clock: Clock, stream: Pick<StreamPlan, "channel" | "stream">, plan: ConsumerPlan) {
    this.#target = target;
    this.#clock = clock;
    this.#stream = stream;
    this.#plan = plan;
  }

  /** Returns `undefined` unless a finished consumer exists. */
  async find(): Promise<ConsumerInfo | undefined> {
    const info = await this.#info();
    return isReady(info?.config.description) ? info : undefined;
  }

  /** Rejects with CopyFailed if JetStream would refuse a consumer with this many pending messages. */
  async rehearse(unacknowledged: number): Promise<void> {
    if (await this.find() !== undefined) return;
    await this.remove();
    try {
      await this.#add(1, finalSettings(this.#plan));
      if (unacknowledged === 0) return;
      await this.#target.checkRightTo(`$JS.ACK.${this.#stream.stream}.${this.#plan.consumer}.right`);
      await this.remove();
      await this.#addMeanwhile(1, unacknowledged);
    } finally {
      await this.remove();
    }
  }

  /** The stream must have every message up to `place.lastSent`. An unfinished consumer is recreated. */
  async make(place: Place): Promise<void> {
    if (await this.find() !== undefined) return;
    await this.remove();
    const { consumers } = this.#target.manager;
    const { stream } = this.#stream;
    const { state } = (await this.#target.info(stream))!;
    const start = startOf(place, state.first_seq);
    if (start > place.lastSent) return await this.#add(start, finalSettings(this.#plan));
    await this.#addMeanwhile(start, place.pending.length);
    const count = state.num_deleted === 0 ? place.lastSent - start + 1 : await this.#count(start, place.lastSent);
    const waiting = await this.#acknowledge(count, new Set(place.pending));
    const { description, ...settings } = finalSettings(this.#plan);
    await replyOf(() => consumers.update(stream, this.#plan.consumer, settings));
    // The pending messages are now redelivered first, without delay.
    for (const message of waiting) message.nak();
    await replyOf(() => this.#target.connection.flush());
    await replyOf(() => consumers.update(stream, this.#plan.consumer, { description }));
  }

  /** Rejects with CopyFailed. */
  async #add(start: Sequence, settings: Settings): Promise<void> {
    const config: Partial<ConsumerConfig> = {
      durable_name: this.#plan.consumer,
      ack_policy: AckPolicy.Explicit,
      filter_subject: this.#stream.channel,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: start,
      max_deliver: -1,
    };
    const { consumers } = this.#target.manager;
    const add = () => consumers.add(this.#stream.stream, { ...config, ...settings });
    if (await replyOf(add, TOO_MANY_UNACKNOWLEDGED) !== undefined) return;
    throw new CopyFailed(
      "impossible",
      `the servers with JetStream do not let a consumer have ${settings.max_ack_pending} messages that are not ` +
        `acknowledged: raise their limit, or set max_ack_pending of ${this.#plan.consumer} in a plan (--plan)`,
    );
  }

  /** Uses the highest `max_ack_pending` that the servers allow, which positions the consumer fastest. */
  async #addMeanwhile(start: Sequence, unacknowledged: number): Promise<void> {
    const { maxPending } = this.#plan;
    try {
      await this.#add(start, settingsMeanwhile(unacknowledged + EXTRA_ACK_PENDING));
    } catch (error) {
      if ((error as CopyFailed).code === "again") throw error;
      await this.#add(start, settingsMeanwhile(Math.max(unacknowledged + 1, maxPending)));
    }
  }

  async remove(): Promise<void> {
    const { consumers } = this.#target.manager;
    await replyOf(() => consumers.delete(this.#stream.stream, this.#plan.consumer), CONSUMER_NOT_FOUND);
  }

  /** Returns the consumer's position. Rejects with CopyFailed if an application still uses it. */
  async place(info: ConsumerInfo): Promise<Place> {
    if (info.num_waiting > 0 || info.push_bound === true) {
      throw new CopyFailed("impossible", `an application uses consumer ${this.#plan.consumer}: stop it first`);
    }
    const lastSent = info.delivered.stream_seq;
    const pending = new Set<Sequence>();
    if (info.num_ack_pending === 0) return { lastSent, pending: [] };
    const { stream } = this.#stream;
    const { consumer: name } = this.#plan;
    const { consumers } = this.#target.manager;
    // With `max_ack_pending` reached, only pending messages are redelivered.
    const settings = { ack_wait: SHORT_WAIT * NANOS_PER_MILLI, max_ack_pending: 1, headers_only: true };
    await replyOf(() => consumers.update(stream, name, settings));
    const consumer = await replyOf(() => this.#target.manager.jetstream().consumers.get(stream, name));
    for (let looks = 0; looks < LOOKS; looks++) {
      const batch = await replyOf(() => consumer.fetch({ max_messages: info.num_ack_pending, expires: FETCH_TIMEOUT }));
      for await (const { seq } of repliesOf(batch)) {
        if (seq <= lastSent) pending.add(seq);
        if (pending.size >= info.num_ack_pending) return { lastSent, pending: [...pending].sort((a, b) => a - b) };
      }
      const left = (await this.#info())?.num_ack_pending ?? 0;
      if (left <= pending.size) return { lastSent, pending: [...pending].sort((a, b) => a - b) };
    }
    throw new CopyFailed("again", `consumer ${name} does not report its unacknowledged messages`);
  }

  #info(): Promise<ConsumerInfo | undefined> {
    const { consumers } = this.#target.manager;
    return replyOf(() => consumers.info(this.#stream.stream, this.#plan.consumer), CONSUMER_NOT_FOUND);
  }

  async #count(first: Sequence, last: Sequence): Promise<number> {
    let count = 0;
    for await (const _ of this.#target.messages(this.#stream, first, last)) count++;
    return count;
  }

  /** Fetches `count` messages, acknowledges those that are not pending, and returns the others. */
  async #acknowledge(count: number, pending: ReadonlySet<Sequence>): Promise<readonly JsMsg[]> {
    const { stream } = this.#stream;
    const { consumer: name } = this.#plan;
    const consumer = await replyOf(() => this.#target.manager.jetstream().consumers.get(stream, name));
    const waiting: JsMsg[] = [];
    for (let left = count; left > 0;) {
      const before = left;
      const batch = await replyOf(() =>
        consumer.fetch({ max_messages: Math.min(left, AT_ONCE), expires: FETCH_TIMEOUT })
      );
      for await (const message of repliesOf(batch)) {
        if (pending.has(message.seq)) waiting.push(message);
        else message.ack();
        left--;
      }
      if (left === before) {
        throw new CopyFailed("again", `consumer ${name} does not receive the messages up to its position`);
      }
    }
    await this.#waitForAcks(waiting.length);
    return waiting;
  }

  /** Acks get no reply. They have all arrived when only the pending messages are unacknowledged. */
  async #waitForAcks(pending: number): Promise<void> {
    for (let looks = 0; looks < LOOKS; looks++) {
      if ((await this.#info())?.num_ack_pending === pending) return;
      await sleep(this.#clock, PAUSE);
    }
    throw new CopyFailed("again", `consumer ${this.#plan.consumer} does not accept acknowledgements`);
  }
}
