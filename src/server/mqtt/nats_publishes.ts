/**
 * The messages for which a NATS client or a consumer asks for QoS 1. Only MQTT sessions get them: a stream that feeds the
 * broker would otherwise capture its own messages.
 */
import type { NatsPublish, NatsPublishResult } from "../../ports/mqtt.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import { millisFromNanos } from "../../protocol/units.ts";
import { deliveryIn } from "../jetstream/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { aged } from "./records.ts";
import { isBridge } from "./router.ts";
import type { Recipient } from "./subscriptions.ts";
import type { BufferMemory } from "../../protocol/memory_buffers.ts";
import { skipsFullQueues } from "../../protocol/jetstream/mod.ts";

/** What a message counts for besides its bytes. */
const MESSAGE_BYTES = 256;

const TOO_MANY = "too many publishes are waiting";

type Done = (result: NatsPublishResult) => void;

export class NatsPublishes {
  readonly #run: (task: (parts: AccountParts) => void) => void;
  readonly #memory: BufferMemory;
  #waitingBytes = 0;
  #isClosed = false;

  /** `run` schedules a task of the account. */
  constructor(run: (task: (parts: AccountParts) => void) => void, memory: BufferMemory) {
    this.#memory = memory;
    this.#run = run;
  }

  /** Calls `done` after the commit. */
  receive(request: NatsPublish, done: Done): void {
    if (!this.#schedule(request.message, (parts) => publish(parts, request, done))) done(refusal(TOO_MANY));
  }

  /** Queues a plain NATS message for the bridges among its recipients. */
  forward(message: MqttMessage, recipients: readonly Recipient[]): void {
    if (!recipients.some(isBridge)) return;
    const queue = ({ router, subscriptions }: AccountParts) =>
      router.queueForBridges(message, subscriptions.bridgesOf(message, undefined), this);
    if (!this.#schedule(message, queue)) { for (const { session } of recipients) session.limit?.missed(TOO_MANY); }
  }

  /** Returns `false` if too much is waiting. */
  #schedule(message: MqttMessage, task: (parts: AccountParts) => void): boolean {
    const size = MESSAGE_BYTES + message.subject.length + message.properties.length + message.payload.length;
    // Each account may have one message waiting, so the others cannot stop it.
    if (this.#waitingBytes > 0 && this.#memory.bytes > this.#memory.limit) return false;
    this.#count(size);
    this.#run((parts) => {
      this.#count(-size);
      task(parts);
    });
    return true;
  }

  /** The tasks that wait are dropped. */
  close(): void {
    this.#count(-this.#waitingBytes);
    this.#isClosed = true;
  }

  #count(bytes: number): void {
    if (this.#isClosed) return;
    this.#waitingBytes += bytes;
    this.#memory.add(bytes);
  }
}

function publish(parts: AccountParts, request: NatsPublish, done: Done): void {
  const { log, router, retained, subscriptions, counters, problems, traffic, account } = parts;
  const message = currentMessage(parts, request);
  // An expired message still replaces the retained one.
  const recipients = message.lifetime === 0 ? [] : subscriptions.recipientsOf(message, undefined);
  const waits = waitsForQueues(parts, request);
  const text = router.refusalOf(message, recipients) ??
    (waits ? router.refusalToQueue(message, recipients) : undefined);
  if (text !== undefined) {
    counters.refused++;
    const line = () => `MQTT: a message from NATS in account ${JSON.stringify(account)} is not stored: ${text}`;
    problems.refusal(text, line);
    return log.after(() => done(refusal(text)));
  }
  traffic.received++;
  traffic.receivedBytes += message.payload.length;
  const missedBefore = traffic.missed;
  if (message.retain) retained.set(message);
  if (waits) router.routeAdmitted(message, recipients);
  else router.route(message, recipients);
  const missed = traffic.missed - missedBefore;
  log.afterQuorum(() => done({ queued: recipients.filter(({ qos }) => qos > 0).length - missed, missed }));
}

/** Nobody reads a consumer's count of missed queues, so by default its stream keeps the message until all have space. */
function waitsForQueues(parts: AccountParts, { ackSubject }: NatsPublish): boolean {
  if (ackSubject === undefined) return false;
  const { stream = "", consumer = "" } = deliveryIn(ackSubject) ?? {};
  const config = parts.machine.state.streams.get(stream)?.consumers.get(consumer)?.config;
  return config === undefined || !skipsFullQueues(config);
}

/** The lifetime of a consumer's message began when its stream stored it. */
function currentMessage({ clock, machine }: AccountParts, { message, ackSubject }: NatsPublish): MqttMessage {
  const delivery = message.lifetime === undefined || ackSubject === undefined ? undefined : deliveryIn(ackSubject);
  if (delivery === undefined) return message;
  const channel = machine.state.streams.get(delivery.stream);
  // The timestamps of another account's or server's stream are taken for wall times.
  const age = channel ? clock.agesIn(channel).of(delivery.sequence, delivery.time) : clock.earliest() - delivery.time;
  return aged(message, Math.max(0, millisFromNanos(age)));
}

function refusal(description: string): NatsPublishResult {
  return { error: { code: 503, description } };
}
