/**
 * The leader's timer for message schedules. A round fires a bounded number of due schedules in one commit, so a backlog
 * takes turns with the clients. Between rounds it reads only the earliest due time of each stream. Rounds may repeat each
 * other's work: `streaming/streams/schedules.ts` says why every occurrence is still stored once.
 */
import { NotCommitted } from "../../../ports/journal.ts";
import { LimitedLog } from "../../../ports/limited_log.ts";
import type { Log } from "../../../ports/log.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { MessagePacker } from "../../../protocol/operations/message_packer.ts";
import type { Publish } from "../../../protocol/operations/operations.ts";
import type { Outcome } from "../../../protocol/operations/outcomes.ts";
import { PublishOutcomes } from "../../../protocol/operations/publish_outcomes.ts";
import type { Millis, Nanos, Sequence } from "../../../protocol/units.ts";
import { asStream, type Channel, firingMark, schedulesOf, type StreamChannel } from "../../../streaming/mod.ts";
import type { Timers } from "../../replica/mod.ts";
import { commit, type StreamWrite } from "../../publish/mod.ts";
import { appliesTo, Feature } from "../../../protocol/features.ts";
import { dueAfterStep, type ScheduledMessage, scheduledMessage } from "./scheduled_message.ts";
import type { StreamDependencies } from "../api/streams.ts";

const TIMER = "jetstream/schedules";
/** The limits of one round. */
const SCHEDULES_AT_ONCE = 500;
const BYTES_AT_ONCE = 512 * 1024;
/** The shortest time between two rounds, in which the runtime polls for I/O. */
const INTERVAL_MIN: Millis = 1;
/** The longest time between two rounds. Timers do not follow a step of the wall clock. */
const INTERVAL_MAX: Millis = 1_000;
/** A clock that is set back by more than this repeats the calendar times in between. */
const SMALL_STEP: Nanos = 60_000_000_000n;
const RETRY_INTERVAL: Millis = 250;
/** The `restore` of release 1.4.0 appends at fixed sequences and has no final command, so a pause of this length ends it. */
const RESTORE_PAUSE: Millis = 30_000;
const RESTORE_ORIGIN = "backup";

export type SchedulerDependencies = StreamDependencies & { readonly timers: Timers; readonly log: Log };

/** The messages that one stream gets in a round. */
interface Firing {
  readonly channel: StreamChannel;
  readonly messages: readonly ScheduledMessage[];
}

/** What a round may still fire. */
interface Budget {
  schedules: number;
  bytes: number;
}

export class Scheduler {
  readonly #deps: SchedulerDependencies;
  /** The names of the channels with waiting schedules, least recently served first. */
  readonly #waiting = new Set<string>();
  /** The last sequence of each stream that a restore has written last, and since when it has been unchanged. */
  readonly #restores = new WeakMap<Channel, { readonly last: Sequence; readonly since: Millis }>();
  /** The offset of the clock for which each stream's due times hold, and the schedules that are yet to be computed for it. */
  #computed = new WeakMap<Channel, { readonly offset: Nanos; readonly isSmall: boolean; readonly left: Sequence[] }>();
  #log: LimitedLog | undefined;
  #isLeading = false;
  #isRunning = false;
  #timerAt: Millis = Infinity;

  constructor(deps: SchedulerDependencies) {
    this.#deps = deps;
  }

  /** The caller then passes every stream to {@link changed}. */
  lead(): void {
    this.#isLeading = true;
  }

  follow(): void {
    this.#isLeading = false;
    this.#waiting.clear();
    this.#computed = new WeakMap();
    this.#deps.timers.cancel(TIMER);
    this.#timerAt = Infinity;
    this.#log?.close();
    this.#log = undefined;
  }

  /** The channel's stream may have a new or an earlier schedule. */
  changed(name: string): void {
    const next = this.#nextOf(name);
    if (!this.#isLeading || next === Infinity) return;
    this.#waiting.add(name);
    this.#wakeAfter(next - millisOf(this.#deps.clock.earliest()));
  }

  /** Returns the wall time of the channel's next firing. */
  #nextOf(name: string): Millis {
    const stream = this.#deps.machine.state.channels.get(name)?.stream;
    return stream?.schedules === undefined || stream.config.sealed || !stream.contents.isComplete
      ? Infinity
      : stream.schedules.next;
  }

  #wakeAfter(delay: Millis): void {
    const { clock, timers } = this.#deps;
    const at = clock.now() + Math.min(Math.max(delay, INTERVAL_MIN), INTERVAL_MAX);
    if (this.#isRunning || at >= this.#timerAt) return;
    this.#timerAt = at;
    timers.set(TIMER, at, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { journal, publisher } = this.#deps;
    this.#timerAt = Infinity;
    this.#isRunning = true;
    let delay = RETRY_INTERVAL;
    try {
      if (journal.mayServe) {
        const hasMore = await this.#followSteps();
        await publisher.writes.run((write) => this.#round(write));
        delay = hasMore ? 0 : this.#timeToNext();
      }
    } catch (error) {
      // The next round or the next leader retries.
      if (!(error instanceof NotCommitted)) throw error;
    } finally {
      this.#isRunning = false;
    }
    if (this.#waiting.size > 0) this.#wakeAfter(delay);
  }

  /** Computes some due times again if the clock was set back. Returns whether more are left. */
  async #followSteps(): Promise<boolean> {
    const { machine, clock } = this.#deps;
    const { offset, highest = offset } = clock.reading;
    const now = millisOf(clock.wall());
    let budget = SCHEDULES_AT_ONCE;
    for (const name of [...this.#waiting]) {
      if (this.#nextOf(name) === Infinity) continue;
      const channel = asStream(machine.state.channels.get(name));
      if (!appliesTo(machine, channel.stream, Feature.earlyFirings)) continue;
      const schedules = schedulesOf(channel.stream);
      // A new leader does not know which clock its predecessors had.
      const known = this.#computed.get(channel) ?? { offset: highest, isSmall: true, left: [] };
      const isSmall = known.offset - offset <= SMALL_STEP && (known.isSmall || known.left.length === 0);
      const work = offset < known.offset ? { offset, isSmall, left: schedules.later(now) } : { ...known, offset };
      this.#computed.set(channel, work);
      for (let sequence; (sequence = work.left.pop()) !== undefined;) {
        const due = await dueAfterStep(this.#deps, channel, sequence, { ...work, now }).catch(storeProblem);
        if (typeof due === "number") schedules.bringForward(sequence, due);
        else this.#postpone(channel, sequence, now, due.problem);
        if (--budget === 0) return true;
      }
    }
    return false;
  }

  #timeToNext(): Millis {
    const { clock, machine } = this.#deps;
    let next = Infinity;
    for (const name of this.#waiting) {
      const own = this.#nextOf(name);
      // A staged publish that has removed the last schedule may be rolled back.
      if (own === Infinity && !machine.state.channels.get(name)?.stream?.staged) this.#waiting.delete(name);
      else if (!this.#isBeingRestored(name)) next = Math.min(next, own);
    }
    return next - millisOf(clock.earliest());
  }

  #isBeingRestored(name: string): boolean {
    const { clock, machine } = this.#deps;
    const channel = asStream(machine.state.channels.get(name));
    const { last, stream } = channel;
    if ((stream.origins.get(RESTORE_ORIGIN) ?? -1) < last) return false;
    if (this.#restores.get(channel)?.last !== last) this.#restores.set(channel, { last, since: clock.now() });
    return clock.now() < this.#restores.get(channel)!.since + RESTORE_PAUSE;
  }

  async #round(write: StreamWrite): Promise<void> {
    const { machine, clock } = this.#deps;
    const [now, time] = [millisOf(clock.earliest()), clock.wall()];
    const budget = { schedules: SCHEDULES_AT_ONCE, bytes: BYTES_AT_ONCE };
    const prepared: Firing[] = [];
    for (const name of [...this.#waiting]) {
      if (!this.#isLeading || budget.schedules === 0 || budget.bytes <= 0) break;
      if (this.#nextOf(name) > now || this.#isBeingRestored(name)) continue;
      this.#waiting.delete(name);
      this.#waiting.add(name);
      prepared.push(await this.#prepare(asStream(machine.state.channels.get(name)), now, budget, write));
    }
    // A stream may have been deleted, or replaced by a snapshot, while messages were read.
    const firings = prepared.filter(({ channel, messages }) =>
      messages.length > 0 && machine.state.channels.get(channel.name) === channel
    );
    if (firings.length === 0 || !this.#isLeading) return;
    const publishes = firings.map((firing) => publishOf(firing, time));
    const outcomes = await commit(this.#deps, publishes);
    write.committed(publishes, outcomes);
    firings.forEach((firing, i) => this.#committed(firing, outcomes[i]!));
  }

  async #prepare(channel: StreamChannel, now: Millis, budget: Budget, write: StreamWrite): Promise<Firing> {
    const stream = channel.stream;
    const messages: ScheduledMessage[] = [];
    for (const sequence of schedulesOf(stream).due(now, budget.schedules)) {
      if (budget.bytes <= 0) break;
      budget.schedules--;
      const message = await scheduledMessage(this.#deps, channel, sequence, now).catch(storeProblem);
      if ("retryAfter" in message) {
        this.#postpone(channel, sequence, now + message.retryAfter, message.problem);
        continue;
      }
      budget.bytes -= message.payload.length;
      // A message that replaces its schedule is stored even at the limit, or a full work queue would never drain.
      const refusal = message.growth > 0 ? write.admit(channel, message.growth) : undefined;
      if (refusal === undefined) messages.push(message);
      else this.#postpone(channel, sequence, now + INTERVAL_MAX, refusal.description);
    }
    return { channel, messages };
  }

  #committed({ channel, messages }: Firing, outcome: Outcome): void {
    const results = new PublishOutcomes(outcome);
    for (const { schedule } of messages) {
      if ("err_code" in results.next()) {
        this.#postpone(channel, schedule, millisOf(this.#deps.clock.earliest()) + RETRY_INTERVAL, undefined);
      }
    }
  }

  #postpone({ stream }: StreamChannel, sequence: Sequence, until: Millis, problem: string | undefined): void {
    schedulesOf(stream).postpone(sequence, until);
    if (problem === undefined || !this.#isLeading) return;
    this.#log ??= new LimitedLog(this.#deps.log, this.#deps.clock, "schedules that cannot fire");
    this.#log.error(() =>
      `The schedule at sequence ${sequence} of stream "${stream.config.name}" is delayed: ${problem}`
    );
  }
}

function millisOf(time: Nanos): Millis {
  return Number(time / 1_000_000n);
}

function storeProblem(error: unknown) {
  if (!(error instanceof StoreFailed)) throw error;
  return { retryAfter: INTERVAL_MAX, problem: error.message };
}

function publishOf({ channel, messages }: Firing, time: Nanos): Publish {
  const packer = new MessagePacker();
  for (const { schedule, due, subject, payload, headersLength } of messages) {
    packer.addPlain(subject, payload, 0, 0, 0, headersLength, payload.length, firingMark({ schedule, due }));
  }
  return { kind: "publish", channel: channel.name, time, messages: packer.packed(), conditional: true };
}
