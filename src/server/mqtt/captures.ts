/**
 * Publishes the messages that streams capture, in the account or beyond its imports, and reports the verdicts in the
 * order of the offers. A stream receives them like those of any NATS client, so all its rules apply.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { AccountTap } from "../../ports/mqtt.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { type ApiError, readPublishConditions } from "../../protocol/jetstream/mod.ts";
import { type MqttMessage, toNats } from "../../protocol/mqtt/mod.ts";
import { streamSeed } from "../../protocol/request_keys.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { IDS_MAX, type StreamChannel } from "../../streaming/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import type { AccountDependencies, Schedule } from "./dependencies.ts";
import type { Attempt } from "./records.ts";
import type { SessionLog } from "./session_log.ts";
import { type Capture, type Holders, STORED, Tally, type Verdict } from "./tally.ts";

const TIMED_OUT: Verdict = { kind: "failed", text: "a stream has not replied in time", mayBeStored: true };

interface Offer {
  readonly done: (verdict: Verdict) => void;
  verdict?: Verdict;
  readonly cancels: Cancel[];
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

  isCaptured(subject: string): boolean {
    return this.#capturesOf(subject).length > 0;
  }

  /** Returns what must be durable before the first offer, so that {@link holdersOf} can find the message. */
  attempt(id: string, subject: string): Attempt {
    let after = 0;
    const imported: Record<number, Sequence> = {};
    for (const { channel: { name, last }, account } of this.#capturesOf(subject)) {
      if (account === undefined) after = last;
      else imported[streamSeed(name)] = Math.min(last, imported[streamSeed(name)] ?? last);
    }
    return { id, after, imported };
  }

  /** Publishes the message once the log's records so far are committed. `done` runs as a task of the account. */
  offer(message: MqttMessage, attempt: Attempt | undefined, done: (verdict: Verdict) => void, holders?: Holders): void {
    const offer: Offer = { done, cancels: [] };
    const token = this.#add(offer);
    this.#log.after(() => {
      const { clock, host, outcomes, streamIn } = this.#deps;
      const captures = this.#capturesOf(message.subject);
      const tally = new Tally(captures, holders, {
        decide: (verdict) => this.#decide(token, verdict),
        refusedBy: (capture, refusal) => this.#report(capture, refusal),
      });
      if (tally.isHeldByAll) return this.#decide(token, STORED);
      const { cancels } = offer;
      cancels.push(clock.wakeAt(clock.now() + host.limits.streamTimeout, () => this.#decide(token, TIMED_OUT)));
      const parts = { headers: toNats(message, attempt?.id).headers, reply: this.#tap.inbox + token };
      this.#tap.publish(message.subject, message.payload, parts, {
        isRepeat: holders !== undefined && holders.size > 0,
        admits: ({ account, stream }, reply) => {
          const channel = streamIn(account, stream)?.name;
          if (channel === undefined || !tally.admits(channel)) return false;
          cancels.push(outcomes.listen(channel, reply, (refusal) => tally.decided(channel, refusal)));
          return true;
        },
      });
      tally.published();
    });
  }

  /** Runs `done` as a task of the account, after those of all earlier offers. */
  afterOffers(done: () => void): void {
    this.#decide(this.#add({ done, cancels: [] }), STORED);
  }

  /** Rejects with StoreFailed. */
  async holdersOf(message: MqttMessage, { id, after, imported }: Attempt): Promise<Holders> {
    const wanted = idIn(toNats(message, id).headers);
    const holders = new Set<string>();
    await this.#deps.publisher.drain();
    for (const { channel, account } of this.#capturesOf(message.subject)) {
      const last = account === undefined ? after : imported?.[streamSeed(channel.name)] ?? 0;
      if (wanted !== undefined && await this.#hasStored(channel, wanted, last)) holders.add(channel.name);
    }
    return holders;
  }

  close(): void {
    for (const offer of this.#offers.values()) stopWaiting(offer);
    this.#offers.clear();
  }

  #capturesOf(subject: string): Capture[] {
    const { machine: { state: { subjects, streams } }, streamIn } = this.#deps;
    const name = streams.size > 1 ? subjects.findCovering(subject)?.value : undefined;
    const own = name === undefined ? undefined : streams.get(name);
    const captures: Capture[] = own === undefined ? [] : [{ channel: own }];
    for (const { account, stream, isUninvited } of this.#tap.importedStreamsOf(subject)) {
      const channel = streamIn(account, stream);
      if (channel !== undefined) captures.push({ channel, account, isUninvited });
    }
    return captures;
  }

  #report({ channel, account }: Capture, { description }: ApiError): void {
    if (account === undefined) return;
    this.#deps.problems.error(() =>
      `MQTT: stream ${JSON.stringify(channel.stream.config.name)} of account ${JSON.stringify(account)} has refused ` +
      `a message from account ${JSON.stringify(this.#deps.account)}: ${description}`
    );
  }

  /** The stream's duplicate window may have ended since, or it may have none, so the messages before it are read. */
  async #hasStored(channel: StreamChannel, id: string, after: Sequence): Promise<boolean> {
    const pauses = new Pauses(this.#deps.clock);
    for (let from = after + 1; (channel.stream.ids.find(id) ?? 0) <= after;) {
      const stored = await readStored(this.#deps, channel, from, channel.last);
      if (stored !== undefined && idIn(stored.headers) === id) break;
      if (stored === undefined || knowsIdsUpTo(channel, this.#deps.clock.wall() - stored.time)) return false;
      from = stored.sequence + 1;
      if (pauses.isDue) await pauses.pause();
    }
    return true;
  }

  #add(offer: Offer): number {
    const token = ++this.#lastToken;
    this.#unfinished++;
    this.#offers.set(token, offer);
    return token;
  }

  #decide(token: number, verdict: Verdict): void {
    const offer = this.#offers.get(token);
    if (offer === undefined) return;
    offer.verdict ??= verdict;
    stopWaiting(offer);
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

function idIn(headers: Uint8Array): string | undefined {
  return readPublishConditions(headers, 0, headers.length)?.id;
}

function stopWaiting({ cancels }: Offer): void {
  for (const cancel of cancels.splice(0)) cancel();
}

/** Whether the stream has evicted no id of a message of at most this age. */
function knowsIdsUpTo({ stream: { ids, config } }: StreamChannel, age: Nanos): boolean {
  return ids.size < IDS_MAX && age < config.duplicate_window;
}
