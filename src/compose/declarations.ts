/**
 * Creates and updates the streams and consumers that the configuration declares. It is a client of the JetStream API, so the
 * leader validates and commits each change, and any node can run it.
 *
 * - Applying a declaration is idempotent: of several nodes with the same file, only the first changes anything.
 * - Nothing is deleted, and a change that would remove stored messages is refused.
 * - One run is active at a time. A reload abandons the previous one between two requests.
 */
import type { Clock } from "../ports/clock.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import { type DeclaredStream, isTightened, removingSetting, type StreamUsage } from "../protocol/declared_streams.ts";
import {
  type ApiError,
  ApiErrors,
  type ConsumerConfig,
  isChannel,
  parseApiTime,
  readStreamConfig,
  type StreamConfig,
} from "../protocol/jetstream/mod.ts";
import { covers } from "../protocol/subjects/subjects.ts";
import type { Millis } from "../protocol/units.ts";

const REQUEST_TIMEOUT: Millis = 10_000;
const RETRY_MIN: Millis = 100;
const RETRY_MAX: Millis = 10_000;
/** A cluster may take this long to elect a leader or to admit its nodes before a retry is reported. */
const QUIET_TIME: Millis = 30_000;
const TRANSIENT: readonly number[] = [ApiErrors.notLeader.err_code, ApiErrors.noSuitablePeers.err_code];
const NO_LIMITS = { max_msgs: -1, max_bytes: -1, max_age: 0, max_msgs_per_subject: -1 };

export interface DeclarationDependencies {
  readonly bus: Pick<MessageBus, "request">;
  readonly clock: Clock;
  readonly log: Pick<Log, "notice">;
  /** Receives the current list of declarations that are not in effect, whenever it changes. */
  readonly report: (problems: readonly string[]) => void;
  /** Receives the names of the streams that will be tried again, after each attempt. */
  readonly retrying?: (streams: readonly string[]) => void;
}

interface StreamInfo {
  readonly config: StreamConfig;
  readonly state: { messages: number; bytes: number; first_ts: string; subjects?: Record<string, number> };
  readonly total?: number;
  /** The cluster's time, which this node's clock may not show. */
  readonly ts: string;
}

interface ConsumerInfo {
  readonly config: ConsumerConfig;
  readonly num_pending: number;
  readonly num_ack_pending: number;
}

class NotApplied extends Error {
  constructor(message: string, readonly isTransient = false) {
    super(message);
  }
}

export class Declarations {
  readonly #deps: DeclarationDependencies;
  #run = 0;
  #attempt: Promise<void> = Promise.resolve();
  #cancelRetry = () => {};
  #reported = "[]";

  constructor(deps: DeclarationDependencies) {
    this.#deps = deps;
  }

  /** Resolves after one attempt at each declaration. Transient failures are retried in the background. */
  apply(streams: readonly DeclaredStream[]): Promise<void> {
    this.stop();
    const { clock } = this.#deps;
    const run = this.#run;
    const quietUntil = clock.now() + QUIET_TIME;
    const refused: string[] = [];
    const attempt = (pending: readonly DeclaredStream[], delay: Millis): Promise<void> =>
      this.#attempt = this.#attempt.then(async () => {
        const retries = new Map<DeclaredStream, string[]>();
        for (const stream of pending) {
          const failures = await new StreamUpdate(stream, this.#deps, () => run === this.#run).apply();
          const texts = failures.map(({ message }) => message);
          if (failures.some(({ isTransient }) => isTransient)) retries.set(stream, texts);
          else refused.push(...texts);
        }
        if (run !== this.#run) return;
        this.#report([...refused, ...clock.now() < quietUntil ? [] : [...retries.values()].flat()]);
        this.#deps.retrying?.([...retries.keys()].map(({ name }) => name));
        if (retries.size === 0) return;
        const retry = () => void attempt([...retries.keys()], Math.min(2 * delay, RETRY_MAX));
        this.#cancelRetry = clock.wakeAt(clock.now() + delay, retry);
      });
    return attempt(streams, RETRY_MIN);
  }

  stop(): void {
    this.#run++;
    this.#cancelRetry();
  }

  #report(problems: readonly string[]): void {
    const text = JSON.stringify(problems);
    if (text !== this.#reported) this.#deps.report(problems);
    this.#reported = text;
  }
}

/** One attempt to apply the declaration of one stream and its consumers. */
class StreamUpdate {
  readonly #declared: DeclaredStream;
  readonly #deps: DeclarationDependencies;
  readonly #isCurrent: () => boolean;

  constructor(declared: DeclaredStream, deps: DeclarationDependencies, isCurrent: () => boolean) {
    this.#declared = declared;
    this.#deps = deps;
    this.#isCurrent = isCurrent;
  }

  /** A refused change of an existing stream does not hold up its consumers. */
  async apply(): Promise<NotApplied[]> {
    const { label, consumers } = this.#declared;
    const failures = await this.#step(label, () => this.#applyStream());
    if (failures.some(({ isTransient }) => isTransient)) return failures;
    for (const consumer of consumers) {
      const name = `consumer ${JSON.stringify(consumer.name)} of ${label}`;
      failures.push(...await this.#step(name, () => this.#applyConsumer(consumer)));
    }
    return failures;
  }

  async #step(label: string, apply: () => Promise<string | undefined>): Promise<NotApplied[]> {
    try {
      const change = await apply();
      if (change !== undefined) this.#deps.log.notice(`JetStream: ${change} ${label} from the configuration`);
      return [];
    } catch (error) {
      if (!(error instanceof NotApplied)) throw error;
      const retry = error.isTransient ? "; retrying" : "";
      const text = `JetStream: the declaration of ${label} is not in effect: ${error.message}${retry}`;
      return [new NotApplied(text, error.isTransient)];
    }
  }

  async #applyStream(): Promise<string | undefined> {
    const { name, config } = this.#declared;
    // The configuration was validated when the file was read.
    const wanted = readStreamConfig(config, { replicas: Infinity }) as StreamConfig;
    const create = (config: object) => this.#request(`STREAM.CREATE.${name}`, config, ApiErrors.streamExists);
    const isNew = await this.#request(`STREAM.INFO.${name}`, {}, ApiErrors.streamNotFound) === undefined;
    // A new stream may take over a STAN channel with messages, so its limits are applied as a checked update.
    if (isNew && isChannel(wanted)) await create({ ...config, ...NO_LIMITS });
    // A create succeeds without a change if the stream already has this configuration.
    if (await create(config) !== undefined) return isNew ? "created" : undefined;
    const present = (await this.#request<StreamInfo>(`STREAM.INFO.${name}`, {}))!;
    const setting = removingSetting(present.config, wanted, await this.#usageOf(present, wanted));
    if (setting !== undefined) {
      throw new NotApplied(
        `its ${setting} would remove stored messages. Purge them, or make the change with "nats stream edit", and reload`,
      );
    }
    await this.#request(`STREAM.UPDATE.${name}`, config);
    return isNew ? "created" : "updated";
  }

  async #usageOf({ config, state, ts }: StreamInfo, wanted: StreamConfig): Promise<StreamUsage> {
    const oldest = Number((parseApiTime(ts) ?? this.#deps.clock.wall()) - (parseApiTime(state.first_ts) ?? 0n));
    let longestSubject = 0;
    const needsCounts = isTightened(config.max_msgs_per_subject, wanted.max_msgs_per_subject);
    for (let offset = 0, total = needsCounts ? 1 : 0; offset < total;) {
      const page = (await this.#request<StreamInfo>(`STREAM.INFO.${config.name}`, { subjects_filter: ">", offset }))!;
      const counts = Object.values(page.state.subjects ?? {});
      longestSubject = counts.reduce((a, b) => Math.max(a, b), longestSubject);
      total = counts.length === 0 ? 0 : page.total ?? 0;
      offset += counts.length;
    }
    return { messages: state.messages, bytes: state.bytes, oldest, longestSubject };
  }

  async #applyConsumer({ name, config }: DeclaredStream["consumers"][number]): Promise<string | undefined> {
    const { name: stream_name } = this.#declared;
    const names = `${stream_name}.${name}`;
    const set = (action: string, expected?: ApiError) =>
      this.#request(`CONSUMER.CREATE.${names}`, { stream_name, config, action }, expected);
    const present = await this.#request<ConsumerInfo>(`CONSUMER.INFO.${names}`, {}, ApiErrors.consumerNotFound);
    if (await set("create", ApiErrors.consumerExists) !== undefined) {
      return present === undefined ? "created" : undefined;
    }
    if (present === undefined) throw new NotApplied("another client has just created it", true);
    if (present.num_pending + present.num_ack_pending > 0 && dropsFilter(present.config, config)) {
      const stream = (await this.#request<StreamInfo>(`STREAM.INFO.${stream_name}`, {}))!;
      if (stream.config.retention === "interest") {
        throw new NotApplied("its new filter could remove messages that it has not consumed. Drain it, and reload");
      }
    }
    await set("update");
    return "updated";
  }

  /** Returns the reply, or `undefined` for the `expected` error. Throws NotApplied for any other failure. */
  async #request<T extends object>(operation: string, body: object, expected?: ApiError): Promise<T | undefined> {
    if (!this.#isCurrent()) throw new NotApplied("a newer configuration has replaced it", true);
    const payload = new TextEncoder().encode(JSON.stringify(body));
    const reply = await this.#deps.bus.request(`$JS.API.${operation}`, payload, REQUEST_TIMEOUT);
    if (reply.kind !== "reply") throw new NotApplied(`the JetStream API did not reply (${reply.kind})`, true);
    const result = parseReply<T>(reply.payload);
    const { error } = result;
    if (error === undefined) return result;
    if (error.err_code === expected?.err_code) return undefined;
    throw new NotApplied(error.description, TRANSIENT.includes(error.err_code));
  }
}

/** Any client of the account can subscribe to the API and reply, so the reply may be anything. */
function parseReply<T>(payload: Uint8Array): T & { readonly error?: ApiError } {
  try {
    const result = JSON.parse(new TextDecoder().decode(payload));
    if (typeof result.error?.err_code === "number") return result;
    const hasState = typeof result.state?.first_ts === "string" || typeof result.num_pending === "number";
    if (typeof result.config?.name === "string" && hasState) return result;
  } catch {
    // Text that is not JSON is refused like any other unexpected reply.
  }
  throw new NotApplied("the reply is not from the JetStream API", true);
}

/** Returns whether the consumer may stop matching a subject that it matches now. */
function dropsFilter(present: Partial<ConsumerConfig>, wanted: Partial<ConsumerConfig>): boolean {
  const filtersOf = ({ filter_subject, filter_subjects }: Partial<ConsumerConfig>) =>
    filter_subjects?.length ? filter_subjects : [filter_subject || ">"];
  return !filtersOf(present).every((old) => filtersOf(wanted).some((filter) => covers(filter, old)));
}
