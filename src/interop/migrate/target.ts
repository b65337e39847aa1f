/** The target of a migration, accessed through the JetStream API. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import { failureOf, refusalOf, repliesOf, replyOf } from "./api_replies.ts";
import { CopyFailed } from "./copy_failed.ts";
import {
  type ApiError,
  type JetStreamManager,
  jetstreamManager,
  type NatsConnection,
  type StreamConfig,
  type StreamInfo,
} from "./library.ts";
import type { StreamPlan } from "./plan.ts";

type Named = Pick<StreamPlan, "stream" | "channel">;

/** The subjects that one channel is copied to. */
export interface Destination {
  readonly stream: string;
  /** Stored under the channel's name. */
  readonly subject: string;
  /** The subject of the empty gap fillers, which are purged later. */
  readonly gapSubject: string;
}

/** A message as the stream stores it. */
export interface StoredMessage {
  readonly subject: string;
  readonly data: Uint8Array;
  /** The expected sequence that it was published with, if any. */
  readonly expected: Sequence | undefined;
}

/** A stream restore in progress. */
export interface Restoration {
  readonly config: object;
  send(piece: Uint8Array): Promise<void>;
  /** Finishes the restore and returns the stream's state. */
  end(): Promise<StreamInfo["state"]>;
}

/** Each attempt can take a full request timeout. */
const OPENING_TRIES = 5;
const API_TIMEOUT: Millis = 5_000;
const PIECE_TIMEOUT: Millis = 30_000;
/** The server reads the whole archive again at the end. */
const RESTORE_TIMEOUT: Millis = 300_000;

/** A message that is valid only during the iteration. */
export interface ReadMessage {
  readonly sequence: Sequence;
  readonly data: Uint8Array;
}

const READ_AT_ONCE = 2_000;
const READ_TIMEOUT: Millis = 10_000;
export const EXPECTED = "Nats-Expected-Last-Sequence";
const STREAM_NOT_FOUND = 10059;
const CONSUMER_NOT_FOUND = 10014;
const MESSAGE_NOT_FOUND = 10037;
const NO_MORE_CONSUMERS = 10026;
const NAME_IN_USE = 10058;
const NANOS_PER_MILLI = 1_000_000;

export class Target {
  readonly connection: NatsConnection;
  readonly manager: JetStreamManager;
  /** Permission errors by subject. */
  readonly #denials = new Map<string, string>();

  /** Rejects with CopyFailed if the server has no JetStream. */
  static async open(connection: NatsConnection): Promise<Target> {
    const manager = await replyOf(() => jetstreamManager(connection, { checkAPI: false }));
    for (let tries = 1;; tries++) {
      try {
        await manager.getAccountInfo();
        return new Target(connection, manager);
      } catch (cause) {
        const { code, message } = failureOf(cause);
        // A cluster that has just started is silent for a while, whereas a server without JetStream fails at once.
        const mayBeStarting = code === "again" && (cause as Error).name !== "JetStreamNotEnabled";
        if (mayBeStarting && tries < OPENING_TRIES) continue;
        throw new CopyFailed("impossible", `there is no JetStream at ${connection.getServer()}: ${message}`, { cause });
      }
    }
  }

  private constructor(connection: NatsConnection, manager: JetStreamManager) {
    this.connection = connection;
    this.manager = manager;
    void this.#listen();
  }

  /** Returns the permission error for a publish to this subject. NATS sends no reply to a denied message. */
  denialOf(subject: string): string | undefined {
    return this.#denials.get(subject);
  }

  async #listen(): Promise<void> {
    for await (const status of this.connection.status()) {
      if (status.type !== "error") continue;
      const [, subject] = /permissions violation for publish to "(.*)"/i.exec(status.error.message) ?? [];
      if (subject !== undefined) this.#denials.set(subject, status.error.message);
    }
  }

  /** Creates the stream for a channel that starts at `first`, unless it exists. Rejects with CopyFailed. */
  async prepare(plan: StreamPlan, clusterId: string, first: Sequence): Promise<Destination> {
    const found = await this.info(plan.stream) ?? await this.#create(plan, clusterId, first);
    if (found.config.description !== describe(plan, clusterId)) {
      throw new CopyFailed(
        "impossible",
        `stream ${plan.stream} exists and is no copy of this channel: give it another name in the plan`,
      );
    }
    const gapSubject = gapSubjectOf(plan.stream);
    const { subjects } = found.config;
    if (!subjects.includes(gapSubject)) {
      throw new CopyFailed(
        "impossible",
        `stream ${plan.stream} is open to publishers: nothing is copied to it any more`,
      );
    }
    const copied = copySubject(plan.channel);
    return { stream: plan.stream, subject: subjects.includes(copied) ? copied : plan.channel, gapSubject };
  }

  /** Adds the channel's name to the stream's subjects, while the copy continues. */
  async admitPublishers({ stream, channel }: Named): Promise<void> {
    const subjects = [...new Set([copySubject(channel), gapSubjectOf(stream), channel])];
    const present = (await this.info(stream))?.config.subjects ?? [];
    // Before 2.10 the stream has that subject from the start.
    if (present.includes(copySubject(channel))) await replyOf(() => this.manager.streams.update(stream, { subjects }));
  }

  /** Leaves the channel's name as the stream's only subject. */
  async endCopy({ stream, channel }: Named): Promise<void> {
    const config = { subjects: [channel], subject_transform: undefined } as unknown as Partial<StreamConfig>;
    await replyOf(() => this.manager.streams.update(stream, config));
  }

  /** Returns whether applications can publish to the stream: not yet, beside the copy, or alone. */
  async openness({ stream, channel }: Named): Promise<"closed" | "opening" | "open"> {
    const subjects = (await this.info(stream))?.config.subjects ?? [];
    if (!subjects.includes(channel)) return "closed";
    if (!subjects.includes(gapSubjectOf(stream))) return "open";
    return subjects.includes(copySubject(channel)) ? "opening" : "closed";
  }

  /** Returns a consumer's last delivered sequence and its ack-pending count; `undefined` if it does not exist. */
  async placeOf(
    stream: string,
    consumer: string,
  ): Promise<{ readonly delivered: Sequence; readonly unacknowledged: number } | undefined> {
    const info = await replyOf(() => this.manager.consumers.info(stream, consumer), CONSUMER_NOT_FOUND);
    return info && { delivered: info.delivered.stream_seq, unacknowledged: info.num_ack_pending };
  }

  /** `undefined`: there is no such stream. */
  info(stream: string): Promise<StreamInfo | undefined> {
    return replyOf(() => this.manager.streams.info(stream), STREAM_NOT_FOUND);
  }

  /** `undefined`: the stream does not have it any more. */
  async message(stream: string, sequence: Sequence): Promise<StoredMessage | undefined> {
    const found = await replyOf(() => this.manager.streams.getMessage(stream, { seq: sequence }), MESSAGE_NOT_FOUND);
    if (found === undefined || found === null) return undefined;
    const { subject, data, header } = found;
    const expected = header?.get(EXPECTED) ?? "";
    return { subject, data, expected: expected === "" ? undefined : Number(expected) + 1 };
  }

  /** Deletes a message if it still exists. That also removes it from consumers' pending sets. */
  async removeMessage(stream: string, sequence: Sequence): Promise<void> {
    try {
      await replyOf(() => this.manager.streams.deleteMessage(stream, sequence, false));
    } catch (error) {
      // Several error codes mean that the message is already gone.
      if ((error as CopyFailed).code === "again" || await this.message(stream, sequence) !== undefined) throw error;
    }
  }

  /** Yields the stream's messages of the channel between the two sequences. */
  async *messages(named: Named, first: Sequence, last: Sequence): AsyncGenerator<ReadMessage> {
    const { stream, channel } = named;
    const { consumers } = this.manager.jetstream();
    const options = { filter_subjects: channel, opt_start_seq: first };
    const consumer = await replyOf(() => consumers.get(stream, options), NO_MORE_CONSUMERS);
    if (consumer === undefined) return yield* this.#messagesOneByOne(named, first, last);
    try {
      let { num_pending: left } = await replyOf(() => consumer.info(true));
      while (left > 0) {
        const batch = await replyOf(() => consumer.fetch({ max_messages: READ_AT_ONCE, expires: READ_TIMEOUT }));
        let count = 0;
        for await (const { seq, data, info } of repliesOf(batch)) {
          if (seq > last) return;
          yield { sequence: seq, data };
          count++;
          left = seq === last ? 0 : info.pending;
          if (left === 0) break;
        }
        if (count === 0) throw new CopyFailed("again", `stream ${stream} does not go on with its messages`);
      }
    } finally {
      await consumer.delete().catch(() => {});
    }
  }

  /** Slower, but needs no consumer. */
  async *#messagesOneByOne({ stream, channel }: Named, first: Sequence, last: Sequence): AsyncGenerator<ReadMessage> {
    const { streams } = this.manager;
    for (let next = first; next <= last;) {
      const query = { seq: next, next_by_subj: channel };
      const found = await replyOf(() => streams.getMessage(stream, query), MESSAGE_NOT_FOUND);
      if (found === undefined || found === null || found.seq > last) return;
      yield { sequence: found.seq, data: found.data };
      next = found.seq + 1;
    }
  }

  /** Purges the gap fillers. Their sequences stay in use. */
  async removeGaps({ stream, gapSubject }: Destination): Promise<void> {
    const { streams } = this.manager;
    const { state } = await replyOf(() => streams.info(stream, { subjects_filter: gapSubject }));
    if (!state.subjects?.[gapSubject]) return;
    // Before 2.10 a purge moves all consumers to the end of the stream, whatever its subject filter.
    if (this.isSince2_10 || state.consumer_count === 0) {
      await replyOf(() => streams.purge(stream, { filter: gapSubject }));
      return;
    }
    for (let from = 1;;) {
      const query = { seq: from, next_by_subj: gapSubject };
      const gap = await replyOf(() => streams.getMessage(stream, query), MESSAGE_NOT_FOUND);
      if (gap === undefined || gap === null) return;
      await this.removeMessage(stream, gap.seq);
      from = gap.seq + 1;
    }
  }

  async #create(plan: StreamPlan, clusterId: string, first: Sequence): Promise<StreamInfo> {
    const config = { ...this.#configOf(plan, clusterId), ...(this.isSince2_10 ? { first_seq: first } : {}) };
    const made = await replyOf(() => this.manager.streams.add(config), NAME_IN_USE);
    // The stream did not exist a moment ago.
    if (made === undefined) throw new CopyFailed("again", `the name of stream ${plan.stream} is not free yet`);
    return made;
  }

  /** With subject transforms the stream gets a private subject, so that applications cannot publish to it yet. */
  #configOf(plan: StreamPlan, clusterId: string): Partial<StreamConfig> & { name: string } {
    const { channel, stream, storage, replicas, maxMessages, maxBytes, maxAge, maxConsumers } = plan;
    const copied = copySubject(channel);
    return {
      name: stream,
      description: describe(plan, clusterId),
      subjects: [this.isSince2_10 ? copied : channel, gapSubjectOf(stream)],
      storage: storage as StreamConfig["storage"],
      retention: "limits" as StreamConfig["retention"],
      discard: "old" as StreamConfig["discard"],
      num_replicas: replicas,
      max_msgs: maxMessages || -1,
      max_bytes: maxBytes || -1,
      max_age: maxAge * NANOS_PER_MILLI,
      max_consumers: maxConsumers || -1,
      ...(this.isSince2_10 ? { subject_transform: { src: copied, dest: channel } } : {}),
    };
  }

  /** Rejects with CopyFailed if NATS denies a publish to `subject`. The subject needs no subscriber. */
  async checkRightTo(subject: string): Promise<void> {
    try {
      await this.connection.request(subject, "", { timeout: API_TIMEOUT });
    } catch (cause) {
      const { message } = cause as Error;
      if (/permissions violation/i.test(message)) throw new CopyFailed("impossible", message, { cause });
    }
  }

  /** Starts a stream restore. */
  async beginRestoration(plan: StreamPlan, clusterId: string): Promise<Restoration> {
    // A restore that is started but never sent blocks the stream's name for a while.
    await this.checkRightTo(`$JS.SNAPSHOT.RESTORE.${plan.stream}.right`);
    return await this.restore(this.#configOf(plan, clusterId), {});
  }

  async restore<Config extends { readonly name: string }>(config: Config, state: object): Promise<Restoration> {
    const api = `$JS.API.STREAM.RESTORE.${config.name}`;
    const { deliver_subject } = await this.request<{ deliver_subject: string }>(api, { config, state });
    const ask = async (bytes: Uint8Array, timeout: Millis) => {
      const response = await replyOf(() => this.connection.request(deliver_subject, bytes, { timeout }));
      if (response.data.length === 0) return undefined;
      const text = response.string();
      if (!text.startsWith("{")) throw new CopyFailed("again", `stream ${config.name} is not restored: ${text}`);
      return checked<{ state: StreamInfo["state"] }>(JSON.parse(text));
    };
    return {
      config,
      send: async (piece) => void await ask(piece, PIECE_TIMEOUT),
      end: async () => {
        const response = await ask(new Uint8Array(0), RESTORE_TIMEOUT);
        if (response === undefined) throw new CopyFailed("again", `stream ${config.name} is not confirmed`);
        return response.state;
      },
    };
  }

  /** Returns a message's timestamp in RFC 3339; `undefined` if the stream does not have it. */
  async timeOf(stream: string, sequence: Sequence): Promise<string | undefined> {
    if (sequence === 0) return undefined;
    const found = await replyOf(() => this.manager.streams.getMessage(stream, { seq: sequence }), MESSAGE_NOT_FOUND);
    return found?.timestamp;
  }

  async remove({ stream }: Named): Promise<void> {
    await replyOf(() => this.manager.streams.delete(stream), STREAM_NOT_FOUND);
  }

  get maxPayload(): number {
    return this.connection.info!.max_payload;
  }

  /** Sends a request of the JetStream API. Rejects with CopyFailed. */
  async request<T>(subject: string, body: object): Promise<T> {
    const response = await replyOf(() =>
      this.connection.request(subject, JSON.stringify(body), { timeout: API_TIMEOUT })
    );
    return checked<T>(response.json());
  }

  /** From 2.10 on, streams can start at any sequence and transform subjects. */
  get isSince2_10(): boolean {
    const [major = 0, minor = 0] = (this.connection.info?.version ?? "").split(".").map(Number);
    return major > 2 || (major === 2 && minor >= 10);
  }
}

function describe({ channel }: Named, clusterId: string): string {
  return `Copy of channel ${JSON.stringify(channel)} of the streaming cluster ${clusterId}`;
}

/** Throws CopyFailed if the reply is an error. */
function checked<T>(response: unknown): T {
  const { error } = response as { error?: ApiError };
  if (error === undefined) return response as T;
  throw refusalOf(error);
}

function copySubject(channel: string): string {
  return `_STAN.copy.${channel}`;
}

function gapSubjectOf(stream: string): string {
  return `_STAN.gap.${stream}`;
}
