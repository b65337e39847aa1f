/**
 * Publishes the messages that streams capture, in the account or beyond its imports, and reports the verdicts in the
 * order of the offers. A stream receives them like those of any NATS client, so all its rules apply.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { AccountTap } from "../../ports/mqtt.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { readPublishConditions } from "../../protocol/jetstream/mod.ts";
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
  /** The number of offers per subject whose `done` has not run. */
  readonly #waiting = new Map<string, number>();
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

  /** Stays true while an earlier message waits, so that none overtakes it after its stream or import is removed. */
  isCaptured(subject: string): boolean {
    return this.#waiting.has(subject) || this.#capturesOf(subject).length > 0;
  }

  /** Returns what must be durable before the first offer, so that {@link holdersOf} can find the message. */
  attempt(id: string, subject: string): Attempt {
    let after = 0;
    const imported: Record<number, Sequence> = {};
    for (const { channel: { name, last }, account } of this.#capturesOf(subject).filter(isInvited)) {
      if (account === undefined) after = last;
      else imported[streamSeed(name)] = Math.min(last, imported[streamSeed(name)] ?? last);
    }
    return { id, after, imported };
  }

  /**
   * Returns the attempt itself, unless a stream has been restored or created again and now ends before its mark. The
   * message would be stored there where {@link holdersOf} does not search.
   */
  rewound(attempt: Attempt, subject: string): Attempt {
    const now = this.attempt(attempt.id, subject);
    const lower = Object.entries(now.imported ?? {}).filter(([key, last]) => last < (attempt.imported?.[+key] ?? 0));
    if (lower.length === 0 && now.after >= attempt.after) return attempt;
    const imported = { ...attempt.imported, ...Object.fromEntries(lower) };
    return { id: attempt.id, after: Math.min(now.after, attempt.after), imported };
  }

  /** Publishes the message once the log's records so far are committed. `done` runs as a task of the account. */
  offer(message: MqttMessage, attempt: Attempt | undefined, done: (verdict: Verdict) => void, holders?: Holders): void {
    const { subject, payload } = message;
    const cancels: Cancel[] = [];
    this.#countWaiting(subject, 1);
    const token = this.#add({ done: (verdict) => (this.#countWaiting(subject, -1), done(verdict)), cancels });
    this.#log.after(() => {
      const { clock, host, outcomes, streamIn } = this.#deps;
      const captures = this.#capturesOf(subject);
      const tally = new Tally(captures, holders, {
        decide: (verdict) => this.#decide(token, verdict),
        refusedBy: (capture, why) => this.#report(capture, why),
      });
      if (captures.length > 0 && captures.every((each) => tally.holds(each))) return this.#decide(token, STORED);
      cancels.push(clock.wakeAt(clock.now() + host.limits.streamTimeout, () => this.#decide(token, TIMED_OUT)));
      const { headers, reply: response } = toNats(message, attempt?.id);
      // To await a stream takes the reply subject, and an uninvited one must not cut a request off from its response.
      const awaits = response === "" || captures.some(isInvited);
      this.#tap.publish(subject, payload, { headers, reply: awaits ? this.#tap.inbox + token : response }, {
        isRepeat: holders !== undefined && holders.size > 0,
        admits: ({ account, stream }, reply) => {
          const channel = streamIn(account, stream);
          if (channel === undefined) return false;
          const capture = captures.find((each) => each.channel === channel) ?? { channel, account };
          if (tally.holds(capture)) return false;
          if (!awaits) return true;
          tally.offered(capture);
          cancels.push(outcomes.listen(channel.name, reply, {
            queued: () => tally.queued(capture),
            decided: (refusal) => tally.decided(capture, refusal),
          }));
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
    for (const { channel, account } of this.#capturesOf(message.subject).filter(isInvited)) {
      const last = account === undefined ? after : imported?.[streamSeed(channel.name)] ?? 0;
      if (wanted !== undefined && await this.#hasStored(channel, wanted, last)) holders.add(channel.name);
    }
    return holders;
  }

  close(): void {
    for (const offer of this.#offers.values()) stopWaiting(offer);
    this.#offers.clear();
  }

  /** The uninvited ones are last, because the first entry counts for a stream that several imports reach. */
  #capturesOf(subject: string): Capture[] {
    const { machine: { state: { subjects, streams } }, streamIn } = this.#deps;
    const name = streams.size > 1 ? subjects.findCovering(subject)?.value : undefined;
    const own = name === undefined ? undefined : streams.get(name);
    const captures: Capture[] = own === undefined ? [] : [{ channel: own }];
    for (const { account, stream, isUninvited } of this.#tap.importedStreamsOf(subject)) {
      const channel = streamIn(account, stream);
      if (channel !== undefined) captures.push({ channel, account, isUninvited });
    }
    return captures.sort((a, b) => Number(isInvited(b)) - Number(isInvited(a)));
  }

  #report({ channel, account, isUninvited }: Capture, why: string): void {
    if (account === undefined) return;
    if (isUninvited === true) this.#deps.counters.uncaptured++;
    this.#deps.problems.error(() =>
      `MQTT: stream ${JSON.stringify(channel.stream.config.name)} of account ${JSON.stringify(account)} has refused ` +
      `a message from account ${JSON.stringify(this.#deps.account)}: ${why}`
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

  #countWaiting(subject: string, by: 1 | -1): void {
    const count = (this.#waiting.get(subject) ?? 0) + by;
    if (count === 0) this.#waiting.delete(subject);
    else this.#waiting.set(subject, count);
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

function isInvited({ isUninvited }: Capture): boolean {
  return isUninvited !== true;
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
