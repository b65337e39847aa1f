/**
 * Publishes the messages that a stream of the account captures, and reports the stream's verdicts in the order of the
 * offers. The stream receives them like those of any NATS client, so all its rules apply.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { AccountTap } from "../../ports/mqtt.ts";
import { readPublishConditions } from "../../protocol/jetstream/mod.ts";
import { type MqttMessage, toNats } from "../../protocol/mqtt/mod.ts";
import type { Nanos } from "../../protocol/units.ts";
import { IDS_MAX, type StreamChannel } from "../../streaming/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import type { AccountDependencies, Schedule } from "./dependencies.ts";
import type { Attempt } from "./records.ts";
import type { SessionLog } from "./session_log.ts";
import { Pauses } from "../../ports/time_slices.ts";

/** `unknown`: the stream has not replied in time. */
export type Verdict = { readonly kind: "stored" | "unknown" } | { readonly kind: "refused"; readonly text: string };

const STORED: Verdict = { kind: "stored" };
const decoder = new TextDecoder();

interface Offer {
  readonly done: (verdict: Verdict) => void;
  verdict?: Verdict;
  cancelTimer?: Cancel;
}

export class Captures {
  readonly #deps: AccountDependencies;
  readonly #tap: AccountTap;
  readonly #log: SessionLog;
  readonly #schedule: Schedule;
  /** By the last token of their reply subjects. */
  readonly #offers = new Map<number, Offer>();
  #firstToken = 1;
  #lastToken = 0;
  /** The offers whose `done` has not run. */
  #unfinished = 0;
  #inbox: string | undefined;
  /** The offers to streams with `no_ack` in this turn. */
  #unacknowledged: number[] = [];

  constructor(deps: AccountDependencies, tap: AccountTap, log: SessionLog, schedule: Schedule) {
    this.#deps = deps;
    this.#tap = tap;
    this.#log = log;
    this.#schedule = schedule;
  }

  /** Whether every offer's `done` has run. */
  get isIdle(): boolean {
    return this.#unfinished === 0;
  }

  /** Returns the stream that captures a subject, if there is one. */
  streamOf(subject: string): StreamChannel | undefined {
    const { subjects, streams } = this.#deps.machine.state;
    const name = streams.size > 1 ? subjects.findCovering(subject)?.value : undefined;
    return name === undefined ? undefined : streams.get(name);
  }

  /** Publishes the message once the log's records so far are committed. `done` runs as a task of the account. */
  offer(message: MqttMessage, attempt: Attempt | undefined, done: (verdict: Verdict) => void): void {
    const offer: Offer = { done };
    const token = this.#add(offer);
    this.#log.after(() => {
      const { clock, host } = this.#deps;
      const { headers } = toNats(message, attempt?.id);
      const stream = this.streamOf(message.subject)?.stream;
      this.#inbox ??= this.#tap.openInbox((token, ack) => this.#decide(Number(token), verdictOf(ack)));
      const timeout = clock.now() + host.limits.streamTimeout;
      offer.cancelTimer = clock.wakeAt(timeout, () => this.#decide(token, { kind: "unknown" }));
      this.#tap.publish(message.subject, message.payload, { headers, reply: this.#inbox + token });
      if (stream === undefined) this.#decide(token, STORED);
      else if (stream.config.no_ack === true) this.#awaitCommit(token);
    });
  }

  /** Runs `done` as a task of the account, after those of all earlier offers. */
  afterOffers(done: () => void): void {
    this.#decide(this.#add({ done }), STORED);
  }

  /**
   * Whether the stream has the message of an earlier attempt. Its duplicate window may have ended since, or it may have
   * none, so the messages before that window are read. Rejects with StoreFailed.
   */
  async hasStored(message: MqttMessage, { id, after }: Attempt): Promise<boolean> {
    const idIn = (headers: Uint8Array) => readPublishConditions(headers, 0, headers.length)?.id;
    const wanted = idIn(toNats(message, id).headers);
    const channel = this.streamOf(message.subject);
    const pauses = new Pauses(this.#deps.clock);
    await this.#deps.publisher.drain();
    if (channel === undefined || wanted === undefined) return false;
    for (let from = after + 1; (channel.stream.ids.find(wanted) ?? 0) <= after;) {
      const stored = await readStored(this.#deps, channel, from, channel.last);
      if (stored !== undefined && idIn(stored.headers) === wanted) break;
      if (stored === undefined || knowsIdsUpTo(channel, this.#deps.clock.wall() - stored.time)) return false;
      from = stored.sequence + 1;
      if (pauses.isDue) await pauses.pause();
    }
    return true;
  }

  close(): void {
    for (const { cancelTimer } of this.#offers.values()) cancelTimer?.();
    this.#offers.clear();
  }

  #add(offer: Offer): number {
    const token = ++this.#lastToken;
    this.#unfinished++;
    this.#offers.set(token, offer);
    return token;
  }

  /** A stream with `no_ack` reports neither success nor refusal, so its commit has to do. */
  #awaitCommit(token: number): void {
    if (this.#unacknowledged.push(token) > 1) return;
    this.#deps.clock.soon(async () => {
      const tokens = this.#unacknowledged.splice(0);
      await this.#deps.publisher.drain();
      for (const each of tokens) this.#decide(each, STORED);
    });
  }

  #decide(token: number, verdict: Verdict | undefined): void {
    const offer = this.#offers.get(token);
    if (offer === undefined || verdict === undefined) return;
    offer.verdict ??= verdict;
    offer.cancelTimer?.();
    for (let first; (first = this.#offers.get(this.#firstToken)) && first.verdict !== undefined;) {
      const { done, verdict } = first;
      this.#offers.delete(this.#firstToken++);
      this.#schedule(() => {
        this.#unfinished--;
        done(verdict);
      });
    }
  }
}

/** Whether the stream has evicted no id of a message of at most this age. */
function knowsIdsUpTo({ stream: { ids, config } }: StreamChannel, age: Nanos): boolean {
  return ids.size < IDS_MAX && age < config.duplicate_window;
}

/** Returns `undefined` for anything but a stream's reply to a publish. */
function verdictOf(ack: Uint8Array): Verdict | undefined {
  const text = decoder.decode(ack);
  if (text.startsWith('{"stream":')) return STORED;
  const description = /^\{"error":.*?"description":"((?:[^"\\]|\\.)*)".*"stream":/.exec(text)?.[1];
  return description === undefined ? undefined : { kind: "refused", text: description };
}
