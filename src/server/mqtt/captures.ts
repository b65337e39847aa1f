/**
 * Publishes the messages that streams capture, in the account or beyond its imports, and reports the verdicts in the
 * order of the offers. A stream receives them like those of any NATS client, so all its rules apply. The streams that can
 * refuse a message get it first. All other recipients in NATS get it after those have stored it.
 */
import type { Cancel } from "../../ports/clock.ts";
import type { AccountTap, StreamWatch } from "../../ports/mqtt.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { readPublishConditions } from "../../protocol/jetstream/mod.ts";
import { isBridgeState, type MqttMessage, toNats } from "../../protocol/mqtt/mod.ts";
import { streamSeed } from "../../protocol/operations/request_keys.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { IDS_MAX, type StreamChannel } from "../../streaming/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import type { AccountDependencies, Schedule } from "./dependencies.ts";
import { type Attempt, recordSizeOf } from "./records.ts";
import type { SessionLog } from "./session_log.ts";
import { type Capture, type Holders, STORED, Tally, type Verdict } from "./tally.ts";

const TIMED_OUT: Verdict = {
  kind: "failed",
  text: "a stream has not replied in time",
  mayBeStored: true,
  isForSpace: false,
};

const WITHDRAWN: Verdict = { ...TIMED_OUT, text: "an earlier message has been refused" };

export interface Offer {
  readonly message: MqttMessage;
  readonly attempt?: Attempt | undefined;
  readonly holders?: Holders | undefined;
  /** Nobody could publish a will again, so the other recipients get it even if a stream refuses it. */
  readonly isWill?: boolean;
  /** Asked just before the message is published. A withdrawn offer fails, and reaches nobody. */
  readonly isWithdrawn?: () => boolean;
  /** Gets the verdict of the streams that can refuse the message at once, so that later offers can be withdrawn. */
  readonly onDecided?: (verdict: Verdict) => void;
}

export class Captures {
  readonly #deps: AccountDependencies;
  readonly #tap: AccountTap;
  readonly #log: SessionLog;
  readonly #schedule: Schedule;
  /** The two steps of the offers. */
  readonly #announcements = new InOrder();
  readonly #verdicts = new InOrder();
  /** Each stops one wait for streams. */
  readonly #waits = new Set<Cancel>();
  /** The number of offers per subject whose `done` has not run. */
  readonly #waiting = new Map<string, number>();
  /**
   * An almost full disk refuses a message only at its commit, and may still take a smaller one. While a message that may
   * not fit is undecided, later ones are therefore held, so that they can be withdrawn.
   */
  #isHolding = false;
  readonly #held: (() => void)[] = [];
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
    let after: Sequence | undefined;
    const imported: Record<number, Sequence> = {};
    for (const { channel: { name, last }, account } of this.#capturesOf(subject).filter(isInvited)) {
      if (account === undefined) after = Math.min(last, after ?? last);
      else imported[streamSeed(name)] = Math.min(last, imported[streamSeed(name)] ?? last);
    }
    return { id, after: after ?? 0, imported };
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
  offer(offer: Offer, done: (verdict: Verdict) => void): void {
    const { subject } = offer.message;
    this.#countWaiting(subject, 1);
    const announce = this.#announcements.takePlace();
    const finish = this.#takeVerdictPlace((verdict) => (this.#countWaiting(subject, -1), done(verdict)));
    this.#inTurn(() => this.#publish(offer, (task) => announce(() => this.#schedule(task)), finish));
  }

  #inTurn(publish: () => void): void {
    this.#log.after(() => this.#isHolding ? this.#held.push(publish) : publish());
  }

  #publishHeld(): void {
    this.#isHolding = false;
    while (!this.#isHolding && this.#held.length > 0) this.#held.shift()?.();
  }

  /** Whether the disks can take this size for each stream, even in one commit with all waiting publishes. */
  #hasSpaceFor(captures: readonly Capture[], size: number): boolean {
    const { journal, publisher, recorder } = this.#deps;
    const bytes = publisher.unstoredBytes + captures.length * size;
    return captures.every(({ channel }) => recorder.policy.refusalToGrow(channel.name, bytes) === undefined) &&
      journal.hasSpaceFor?.(bytes) !== false;
  }

  /** `announce` runs the second step. */
  #publish(offer: Offer, announce: Schedule, finish: (verdict: Verdict) => void): void {
    const { message, attempt, holders, isWill } = offer;
    if (offer.isWithdrawn?.() === true) return announce(() => finish(WITHDRAWN));
    const { subject, payload } = message;
    const captures = this.#capturesOf(subject);
    const invited = captures.filter(isInvited);
    const others = captures.filter((each) => !invited.some(({ channel }) => channel === each.channel));
    const request = toNats(message, attempt?.id);
    // To await a stream takes the reply subject, and an uninvited one must not cut a request off from its response.
    const awaits = request.reply === "" || invited.length > 0;
    const parts = awaits ? { headers: request.headers, reply: this.#tap.inbox + ++this.#lastToken } : request;
    const isRepeat = holders !== undefined && holders.size > 0;
    const isHeld = isRepeat && invited.every(({ channel }) => holders.has(channel.name));
    // The other recipients may have got a message that all streams hold. The followers would replay any repetition.
    const audience = isHeld ? "streams" : isRepeat ? "local" : "all";
    let passOn = (watch: StreamWatch) => this.#tap.publish(subject, payload, parts, watch);
    const decided = (verdict: Verdict) =>
      announce(() => {
        if (verdict.kind !== "stored" && isWill !== true) return finish(verdict);
        if (awaits) {
          return this.#await(others, undefined, (admits) =>
            passOn({ audience, admits }), (last) =>
            finish(verdict.kind === "stored" ? last : verdict));
        }
        passOn({
          audience,
          admits: () =>
            true,
        });
        finish(verdict);
      });
    if (isHeld || invited.length === 0) return decided(STORED);
    const mayNotFit = this.#isHolding = !this.#hasSpaceFor(invited, recordSizeOf(message) + request.headers.length);
    this.#await(
      invited,
      holders,
      (admits) => passOn = this.#tap.publishToStreams(subject, payload, parts, admits),
      (verdict) => {
        offer.onDecided?.(verdict);
        decided(verdict);
        if (mayNotFit) this.#schedule(() => this.#publishHeld());
      },
    );
  }

  /** Publishes a message with QoS 0 while offers wait. It keeps its place among them for every recipient. */
  cast(message: MqttMessage, done: () => void): void {
    const announce = this.#announcements.takePlace();
    const finish = this.#takeVerdictPlace(done);
    this.#inTurn(() => {
      const passOn = this.#tap.publishToStreams(message.subject, message.payload, toNats(message), isInvited);
      announce(() =>
        this.#schedule(() => {
          passOn({ audience: "all", admits: (stream) => !isInvited(stream) });
          finish(STORED);
        })
      );
    });
  }

  /** Runs `done` as a task of the account, after those of all earlier offers. */
  afterOffers(done: () => void): void {
    this.#takeVerdictPlace(done)(STORED);
  }

  /** Calls `publish`, and awaits the streams among `captures` that it reaches. Calls `decide` once, unless this is closed. */
  #await(
    captures: readonly Capture[],
    holders: Holders | undefined,
    publish: (admits: StreamWatch["admits"]) => void,
    decide: (verdict: Verdict) => void,
  ): void {
    const { clock, host, outcomes, streamIn } = this.#deps;
    const cancels: Cancel[] = [];
    const stop = () => cancels.splice(0).forEach((cancel) => cancel());
    const conclude = (verdict: Verdict) => {
      stop();
      if (this.#waits.delete(stop)) decide(verdict);
    };
    const tally = new Tally(captures, holders, {
      decide: conclude,
      refusedBy: (capture, why) => this.#report(capture, why),
    });
    this.#waits.add(stop);
    publish(({ account, stream }, reply) => {
      const channel = streamIn(account, stream);
      const capture = captures.find((each) => each.channel === channel);
      if (capture === undefined || tally.holds(capture)) return false;
      tally.offered(capture);
      cancels.push(outcomes.listen(capture.channel.name, reply, {
        queued: () => tally.queued(capture),
        decided: (refusal) => tally.decided(capture, refusal),
      }));
      return true;
    });
    tally.published();
    if (!this.#waits.has(stop)) return;
    cancels.push(clock.wakeAt(clock.now() + host.limits.streamTimeout, () => conclude(TIMED_OUT)));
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
    for (const stop of this.#waits) stop();
    this.#waits.clear();
  }

  /** The uninvited ones are last, because the first entry counts for a stream that several imports reach. */
  #capturesOf(subject: string): Capture[] {
    const { machine: { state: { subjects, streams } }, streamIn } = this.#deps;
    // The state of a bridge does not reach NATS.
    if (isBridgeState(subject)) return [];
    const name = streams.size > 1 ? subjects.findCovering(subject)?.value : undefined;
    const own = name === undefined ? undefined : streams.get(name);
    const captures: Capture[] = own === undefined ? [] : [{ channel: own }];
    for (const { account, stream, isImported, isUninvited } of this.#tap.streamsOf(subject)) {
      const channel = streamIn(account, stream);
      if (channel === undefined) continue;
      if (isImported) captures.push({ channel, account, isUninvited });
      // A restore by release 1.4.0 leaves the stream's subjects out of `subjects`.
      else if (channel !== own) captures.push({ channel });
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
      if (
        stored === undefined || knowsIdsUpTo(channel, this.#deps.clock.agesIn(channel).of(stored.sequence, stored.time))
      ) return false;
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

  #takeVerdictPlace(done: (verdict: Verdict) => void): (verdict: Verdict) => void {
    const fill = this.#verdicts.takePlace();
    this.#unfinished++;
    return (verdict) =>
      fill(() =>
        this.#schedule(() => {
          this.#unfinished--;
          done(verdict);
        })
      );
  }
}

function isInvited({ isUninvited }: Pick<Capture, "isUninvited">): boolean {
  return isUninvited !== true;
}

function idIn(headers: Uint8Array): string | undefined {
  return readPublishConditions(headers, 0, headers.length)?.id;
}

/** Whether the stream has evicted no id of a message of at most this age. */
function knowsIdsUpTo({ stream: { ids, config } }: StreamChannel, age: Nanos): boolean {
  return ids.size < IDS_MAX && age < config.duplicate_window;
}

/** Runs callbacks in the order in which their places were taken, whatever the order in which they arrive. */
class InOrder {
  readonly #ready = new Map<number, () => void>();
  #first = 0;
  #next = 0;

  /** Returns the function that fills the place. It must be called at most once. */
  takePlace(): (callback: () => void) => void {
    const place = this.#next++;
    return (callback) => {
      this.#ready.set(place, callback);
      for (let first; (first = this.#ready.get(this.#first));) {
        this.#ready.delete(this.#first++);
        first();
      }
    };
  }
}
