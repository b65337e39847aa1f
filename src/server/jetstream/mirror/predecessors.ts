/**
 * Deletes the durable consumer that an earlier stream of the same name has left on the origin. After the loss of its disk, a
 * server creates its streams again, and their consumers have new names. The old one would retain every message for ever.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import { type ApiError, ApiErrors, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import {
  apiSubject,
  type ConsumerRequest,
  countIn,
  errorIn,
  objectIn,
  originFilters,
  type Reply,
} from "./mirror_protocol.ts";

/** Longer than a live stream waits between two attempts to connect. */
const IDLE_TIME: Millis = 12_000;
/** The consumers of an origin that are searched. */
const CONSUMERS_MAX = 100_000;

export interface PredecessorDependencies {
  readonly clock: Clock;
  request(subject: string, body?: object): Promise<Reply>;
  deleted(consumer: string): void;
}

export class Predecessors {
  readonly #deps: PredecessorDependencies;
  readonly #origin: StreamSource;
  readonly #name: string;
  readonly #metadata: ConsumerRequest["metadata"];
  #cancel: Cancel | undefined;
  /** Identifies the search in progress. */
  #search: object | undefined;
  #isDone = false;

  /** `name` and `metadata` are those of this stream's own consumer. */
  constructor(
    deps: PredecessorDependencies,
    origin: StreamSource,
    name: string,
    metadata: ConsumerRequest["metadata"],
  ) {
    this.#deps = deps;
    this.#origin = origin;
    this.#name = name;
    this.#metadata = metadata;
  }

  /**
   * The origin has created this stream's durable consumer. A predecessor's messages are lost with it, so its name must
   * identify it: without a domain, another server may have a stream of the same name.
   */
  connected(): void {
    const hasDomain = Object.keys(this.#metadata).some((key) => key.endsWith(".domain"));
    if (hasDomain && !this.#isDone && /^\$JS\.[^.]+\.API$/.test(this.#origin.external?.api ?? "")) this.#begin();
  }

  /** A work queue that admits one consumer keeps the messages of a deleted one. */
  refused({ err_code: code }: ApiError): void {
    const { consumerWorkQueueUnfiltered: unfiltered, consumerWorkQueueNotUnique: notUnique } = ApiErrors;
    if (code === unfiltered.err_code || code === notUnique.err_code) this.#begin();
    else this.stop();
  }

  stop(): void {
    this.#cancel?.();
    this.#search = undefined;
  }

  #begin(): void {
    if (this.#search !== undefined) return;
    const search = this.#search = {};
    void this.#run(() => this.#search === search).then(() => this.#search === search && this.stop());
  }

  /** A host that has lost its power counts as connected until its pings time out, so the search repeats. */
  async #run(isCurrent: () => boolean): Promise<void> {
    const { clock, request, deleted } = this.#deps;
    for (let idleBefore: string[] = [];;) {
      const found = await this.#find();
      this.#isDone = found?.length === 0;
      if (found === undefined) return;
      const idle = found.filter(({ push_bound: isBound }) => isBound !== true).map(({ name }) => String(name));
      const abandoned = idle.filter((name) => idleBefore.includes(name));
      for (const name of abandoned) {
        if (!isCurrent()) return;
        const reply = await request(`${apiSubject(this.#origin, "CONSUMER.DELETE")}.${name}`);
        if (errorIn(reply) === undefined) deleted(name);
      }
      if (!isCurrent() || abandoned.length === found.length) return;
      idleBefore = idle;
      await new Promise<void>((resolve) => this.#cancel = clock.wakeAt(clock.now() + IDLE_TIME, resolve));
    }
  }

  /** Returns `undefined` if the origin does not list its consumers. */
  async #find(): Promise<Reply[] | undefined> {
    const found: Reply[] = [];
    for (let offset = 0; offset < CONSUMERS_MAX;) {
      const reply = await this.#deps.request(apiSubject(this.#origin, "CONSUMER.LIST"), { offset });
      if (errorIn(reply) !== undefined) return undefined;
      const consumers: readonly unknown[] = Array.isArray(reply.consumers) ? reply.consumers : [];
      for (const info of consumers.map(objectIn)) if (this.#isPredecessor(info)) found.push(info);
      if (consumers.length === 0 || (offset += consumers.length) >= countIn(reply.total)) break;
    }
    return found;
  }

  /** Whether the consumer was made for this stream name, domain and filters. */
  #isPredecessor({ name, config: given }: Reply): boolean {
    const config = objectIn(given);
    const theirs = Object.entries(objectIn(config.metadata)).filter(([key]) =>
      /^_nats\.\w+\.(stream|domain)$/.test(key)
    );
    const isSameStream = theirs.length === Object.keys(this.#metadata).length &&
      theirs.every(([key, value]) => value === this.#metadata[key]);
    const filters = config.filter_subjects ?? (config.filter_subject ? [config.filter_subject] : []);
    // The name becomes a token of a subject.
    return isSameStream && JSON.stringify(filters) === JSON.stringify(originFilters(this.#origin)) &&
      config.sourcing === true && name !== this.#name && /^JS_[\w-]+$/.test(String(name));
  }
}
