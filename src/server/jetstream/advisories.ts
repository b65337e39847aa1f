/** Publishes JetStream's advisories and metrics. An event is built only if its subject has a subscriber. */
import type { Clock } from "../../ports/clock.ts";
import type { EventBus, MessageBus } from "../../ports/message_bus.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import { millisFromNanos, type Sequence } from "../../protocol/units.ts";
import type { Consumer } from "../../streaming/mod.ts";
import type { PinChange } from "./consume/priority_group.ts";
import { PUBLISH } from "../../protocol/provenance.ts";

export type Action = "create" | "delete" | "modify";

const ACTION_SUBJECTS: Readonly<Record<Action, string>> = { create: "CREATED", delete: "DELETED", modify: "UPDATED" };

/** The subject token and the type of each advisory about a message. */
const MESSAGE_WORDS = {
  refused: ["MSG_NAKED", "nak"],
  ended: ["MSG_TERMINATED", "terminated"],
  exhausted: ["MAX_DELIVERIES", "max_deliver"],
} as const;

/** `deliveries` counts the deliveries of this message; `number` is the consumer sequence. */
export interface Delivery {
  readonly sequence: Sequence;
  readonly deliveries: number;
  readonly number?: number;
  /** Why the delivery was terminated. */
  readonly reason?: string;
}

export type TransferStep = `${"snapshot" | "restore"}_${"create" | "complete"}`;

export type LeadershipEvent = "leader_elected" | "quorum_lost";

export interface Leadership {
  readonly leader: string;
  readonly replicas: readonly object[];
}

export interface AdvisoryDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly nuid: Nuid;
  readonly domain?: string;
  /** Returns a bus in the system account, if there is one. */
  readonly systemBus?: () => EventBus | undefined;
  /** Returns the account's name; empty if the server has no accounts. */
  readonly accountName?: () => string;
}

export interface AuditedRequest {
  readonly server: string;
  readonly subject: string;
  readonly request: string;
  readonly response: string;
  readonly client: object | undefined;
}

const encoder = new TextEncoder();
const AUDIT = encoder.encode("$JS.EVENT.ADVISORY.API");

export class Advisories {
  readonly #deps: AdvisoryDependencies;

  constructor(deps: AdvisoryDependencies) {
    this.#deps = deps;
  }

  /** Describes the client of the request that is being received, if an advisory may name it. */
  clientOf(replyType: string | undefined): object | undefined {
    const { bus } = this.#deps;
    const isTransfer = replyType === "stream_snapshot_response" || replyType === "stream_restore_response";
    return isTransfer || (replyType !== "" && bus.isHeard?.(AUDIT) === true) ? bus.requester?.() : undefined;
  }

  audit({ request, client = {}, ...rest }: AuditedRequest): void {
    this.#publish("API", "api_audit", { ...rest, client, request: request || undefined });
  }

  /** `until`: RFC 3339. */
  pause(stream: string, consumer: string, paused: boolean, until: string): void {
    const content = { stream, consumer, paused, pause_until: until };
    this.#publish(`CONSUMER.PAUSE.${stream}.${consumer}`, "consumer_pause", content);
  }

  /** A consumer's pause has begun with its creation, or has run out. */
  ownPause({ name, config, sub }: Consumer, paused: boolean): void {
    if (config.pause_until !== undefined) this.pause(sub.channel.stream.config.name, name, paused, config.pause_until);
  }

  /** `delayNanos`: the time from the delivery to its ack. */
  ackSample({ name, sub }: Consumer, sample: Delivery & { readonly delayNanos: number }): void {
    const { sequence, deliveries, number, delayNanos } = sample;
    const stream = sub.channel.stream?.config.name ?? "";
    const content = {
      stream,
      consumer: name,
      consumer_seq: number,
      stream_seq: sequence,
      ack_time: Math.round(delayNanos),
    };
    // The published schema names the count `delivered`, and nats-server sends it as `deliveries`.
    const counts = { delivered: deliveries, deliveries };
    this.#publish(`CONSUMER.ACK.${stream}.${name}`, "consumer_ack", { ...content, ...counts }, "metric");
  }

  stream(stream: string, action: Action): void {
    this.#publish(`STREAM.${ACTION_SUBJECTS[action]}.${stream}`, "stream_action", { stream, action });
  }

  /** The start or the end of a backup or a restore. */
  transfer(stream: string, step: TransferStep, facts: object, client: object = {}): void {
    this.#publish(`STREAM.${step.toUpperCase()}.${stream}`, step, { stream, client, ...facts });
  }

  /** A stream or one of its consumers has a new leader, or none. The system account gets a copy. */
  leadership(
    event: LeadershipEvent,
    stream: string,
    consumer: string | undefined,
    { leader, replicas }: Leadership,
  ): void {
    const [kind, names] = consumer === undefined ? ["stream", stream] : ["consumer", `${stream}.${consumer}`];
    const [subject, type] = [`${kind.toUpperCase()}.${event.toUpperCase()}.${names}`, `${kind}_${event}`];
    const content = { stream, consumer, leader: leader || undefined, replicas };
    this.#publish(subject, type, content);
    this.system(subject, type, { ...content, account: this.#deps.accountName?.() });
  }

  /** Publishes an advisory in the system account. */
  system(subject: string, type: string, content: object): void {
    const bus = this.#deps.systemBus?.();
    if (bus !== undefined) this.#publish(subject, type, content, "advisory", bus);
  }

  batchAbandoned(stream: string, batch: string, reason: string): void {
    this.#publish(`STREAM.BATCH_ABANDONED.${stream}`, "stream_batch_abandoned", { stream, batch, reason });
  }

  consumer(stream: string, consumer: string, action: Exclude<Action, "modify">): void {
    const subject = `CONSUMER.${ACTION_SUBJECTS[action]}.${stream}.${consumer}`;
    this.#publish(subject, "consumer_action", { stream, consumer, action });
  }

  pin({ name: consumer, config, sub }: Consumer, change: PinChange): void {
    const stream = sub.channel.stream?.config.name ?? "";
    const word = "reason" in change ? "unpinned" : "pinned";
    const account = this.#deps.accountName?.() || "$G";
    const content = { account, stream, consumer, group: config.priority_groups?.[0] ?? "", ...change };
    this.#publish(`CONSUMER.${word.toUpperCase()}.${stream}.${consumer}`, `consumer_group_${word}`, content);
  }

  message(what: keyof typeof MESSAGE_WORDS, { name, sub }: Consumer, delivery: Delivery): void {
    const stream = sub.channel.stream?.config.name ?? "";
    const [subject, type] = MESSAGE_WORDS[what];
    const { sequence: stream_seq, deliveries, number: consumer_seq, reason } = delivery;
    const content = { stream, consumer: name, consumer_seq, stream_seq, deliveries, reason };
    this.#publish(`CONSUMER.${subject}.${stream}.${name}`, type, content);
  }

  #publish(
    subject: string,
    type: string,
    content: object,
    kind: "advisory" | "metric" = "advisory",
    bus: EventBus = this.#deps.bus,
  ): void {
    const { clock, nuid, domain } = this.#deps;
    const to = encoder.encode(`$JS.EVENT.${kind.toUpperCase()}.${subject}`);
    if (!bus.isHeard!(to)) return;
    const timestamp = new Date(millisFromNanos(clock.wall())).toISOString();
    const head = { type: `io.nats.jetstream.${kind}.v1.${type}`, id: nuid.next(), timestamp };
    const bytes = encoder.encode(JSON.stringify({ ...head, ...content, domain: domain || undefined }));
    bus.publish(to, bytes, 0, bytes.length, PUBLISH);
  }
}
