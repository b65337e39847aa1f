/**
 * Forwards messages that applications already publish to JetStream into the channel. They then reach unmigrated
 * subscribers directly, and migrated ones through the copy. A separate stream buffers them.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import { repliesOf, replyOf } from "./api_replies.ts";
import { CopyFailed } from "./copy_failed.ts";
import { AckPolicy, type JsMsg, type StreamConfig } from "./library.ts";
import type { StreamPlan } from "./plan.ts";
import type { Target } from "./target.ts";

/** Publishes to the channel; rejects with CopyFailed. */
export type Publish = (data: Uint8Array) => Promise<void>;

const CONSUMER = "bridge";
const AT_ONCE = 256;
const PAUSE: Millis = 1_000;
const FETCH_TIMEOUT: Millis = 1_000;
const STREAM_NOT_FOUND = 10059;
const CONSUMER_NOT_FOUND = 10014;

export class Bridge {
  readonly #target: Target;
  readonly #plan: StreamPlan;
  readonly #stream: string;

  constructor(target: Target, plan: StreamPlan) {
    this.#target = target;
    this.#plan = plan;
    this.#stream = `${plan.stream}_early`;
  }

  /** Starts accepting publishes. Rejects with CopyFailed if another stream has the subject. */
  async build(): Promise<void> {
    const { streams } = this.#target.manager;
    const config: Partial<StreamConfig> & { name: string } = {
      name: this.#stream,
      description: `What was published early for channel ${JSON.stringify(this.#plan.channel)}`,
      subjects: [this.#plan.channel],
      num_replicas: this.#plan.replicas,
      // A forwarded message is no longer needed here.
      retention: "workqueue" as StreamConfig["retention"],
    };
    if (await this.#left() === undefined) await replyOf(() => streams.add(config));
    else await replyOf(() => streams.update(this.#stream, { subjects: config.subjects! }));
    await this.#addConsumer();
  }

  /** Idempotent. */
  async #addConsumer(): Promise<void> {
    const consumer = { durable_name: CONSUMER, ack_policy: AckPolicy.Explicit, max_ack_pending: AT_ONCE };
    await replyOf(() => this.#target.manager.consumers.add(this.#stream, consumer));
  }

  /**
   * Recreates the consumer, so that a dead process's in-flight messages are redelivered now and not after the ack
   * wait.
   */
  async #takeOver(): Promise<void> {
    const { consumers } = this.#target.manager;
    const present = await replyOf(() => consumers.info(this.#stream, CONSUMER), CONSUMER_NOT_FOUND);
    if (present !== undefined) {
      if (present.num_waiting > 0 || present.num_ack_pending === 0) return;
      await replyOf(() => consumers.delete(this.#stream, CONSUMER));
    }
    await this.#addConsumer();
  }

  /** Forwards messages indefinitely, or with `untilEmpty` until none is left. Reports what blocks it. */
  async carry(publish: Publish, clock: Clock, untilEmpty: boolean, warn: (text: string) => void): Promise<void> {
    let told = "";
    for (;;) {
      try {
        if (untilEmpty && await this.#left() === 0) return;
        await this.#carryOn(publish, untilEmpty);
      } catch (error) {
        if (!(error instanceof CopyFailed) || error.code === "impossible") throw error;
        if (error.message !== told) warn(told = error.message);
        await sleep(clock, PAUSE);
      }
    }
  }

  async #carryOn(publish: Publish, untilEmpty: boolean): Promise<void> {
    await this.#takeOver();
    const consumer = await replyOf(() => this.#target.manager.jetstream().consumers.get(this.#stream, CONSUMER));
    const messages = await replyOf(() =>
      untilEmpty
        // Another process may consume them all.
        ? consumer.fetch({ max_messages: AT_ONCE, expires: FETCH_TIMEOUT })
        : consumer.consume({ max_messages: AT_ONCE, abort_on_missing_resource: true })
    );
    const inFlight = new Set<Promise<void>>();
    let failure: unknown;
    try {
      for await (const message of repliesOf(messages)) {
        const carried = this.#carryOne(message, publish).catch((error: unknown) => {
          failure ??= error;
          messages.stop();
        }).finally(() => inFlight.delete(carried));
        inFlight.add(carried);
      }
    } finally {
      messages.stop();
      await Promise.all(inFlight);
    }
    if (failure !== undefined) throw failure;
  }

  async isThere(): Promise<boolean> {
    return await this.#left() !== undefined;
  }

  /** Stops accepting publishes. Returns `false` if there is no bridge. */
  async close(): Promise<boolean> {
    if (await this.#left() === undefined) return false;
    const { streams } = this.#target.manager;
    await replyOf(() => streams.update(this.#stream, { subjects: [`_STAN.early.${this.#plan.channel}`] }));
    return true;
  }

  /** Rejects with CopyFailed while messages are left. */
  async remove(): Promise<void> {
    const left = await this.#left();
    if (left === undefined) return;
    if (left > 0) {
      throw new CopyFailed("again", `${left} messages of stream ${this.#stream} are not in the channel yet`);
    }
    await replyOf(() => this.#target.manager.streams.delete(this.#stream), STREAM_NOT_FOUND);
  }

  async #left(): Promise<number | undefined> {
    return (await this.#target.info(this.#stream))?.state.messages;
  }

  /** A failure causes a redelivery, so forwarding is at-least-once. */
  async #carryOne(message: JsMsg, publish: Publish): Promise<void> {
    try {
      await publish(message.data);
      // An ack would do the same, but needs a permission that not every user has.
      await this.#target.removeMessage(this.#stream, message.seq);
    } catch (error) {
      message.nak();
      throw error;
    }
  }
}
