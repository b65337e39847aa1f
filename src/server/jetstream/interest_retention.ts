/** Work-queue and interest retention. Only the leader tracks acks, so it proposes the deletions. */
import { AtTurnEnd, Pauses } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { Operation } from "../../protocol/operations.ts";
import { runsOf } from "../../protocol/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Channel, findRemovable, removesAcked } from "../../streaming/mod.ts";
import { commit } from "../requests/mod.ts";
import { RetentionSweeps } from "./retention_sweeps.ts";
import { ATOMIC_MAX, removalOf } from "./stepwise_removal.ts";
import type { StreamDependencies } from "./streams.ts";

/** Bounds the size of a log entry. */
const OPERATION_MAX = 100_000;
/** Checking this many consumers for one message costs about as much as removing the message. */
const CONSUMERS_PER_REMOVAL = 32;

interface Candidates {
  /** Messages that a consumer has acknowledged, or is no longer interested in. */
  readonly done: Set<Sequence>;
  /** Every message of the stream must be checked. */
  checksAll: boolean;
  /** Messages that reached `max_deliver`. They stay in the stream. */
  readonly exhausted: Set<Sequence>;
}

export class AckedMessageRemover {
  readonly #deps: StreamDependencies;
  readonly #round: AtTurnEnd;
  readonly #sweeps: RetentionSweeps;
  #candidates = new Map<Channel, Candidates>();
  /** What the round in flight has not checked yet. */
  #unchecked = new Map<Channel, Candidates>();
  /** How many more messages the next round may check for {@link lookAtAll}. */
  #budget = ATOMIC_MAX;
  #inFlight: Promise<void> | undefined;

  constructor(deps: StreamDependencies) {
    this.#deps = deps;
    this.#round = new AtTurnEnd(deps.clock, () => void this.flush());
    this.#sweeps = new RetentionSweeps(deps);
  }

  /** A consumer no longer needs the message. */
  done(channel: Channel, sequence: Sequence): void {
    this.#of(channel)?.done.add(sequence);
  }

  /** The message reached `max_deliver`. It stays, although its consumer has passed it. */
  markExhausted(channel: Channel, sequence: Sequence): void {
    this.#of(channel)?.exhausted.add(sequence);
  }

  /**
   * Any message may have become removable: a consumer was deleted, or this server became leader. The next round checks
   * a small stream, and a sweep checks a large one.
   */
  lookAtAll(channel: Channel): void {
    const candidates = this.#of(channel);
    if (candidates === undefined || candidates.checksAll) return;
    const cost = channel.stream!.contents.size * costOfCheck(channel);
    if (cost > this.#budget) return this.#sweeps.request(channel);
    this.#budget -= cost;
    candidates.checksAll = true;
  }

  sweepOf(name: string): Promise<void> | undefined {
    const channel = this.#deps.machine.state.channels.get(name);
    return channel && this.#sweeps.finished(channel);
  }

  close(): void {
    this.#sweeps.cancel();
    this.#budget = ATOMIC_MAX;
    this.#candidates.clear();
    this.#unchecked.clear();
    this.#round.cancel();
  }

  /** Resolves when all deletions collected so far are committed. It does not wait for sweeps. */
  async flush(): Promise<void> {
    while (this.#inFlight !== undefined) await this.#inFlight;
    if (this.#candidates.size === 0) return;
    this.#unchecked = this.#candidates;
    this.#candidates = new Map();
    this.#budget = ATOMIC_MAX;
    this.#inFlight = this.#removeUnchecked();
    await this.#inFlight;
    this.#inFlight = undefined;
  }

  async #removeUnchecked(): Promise<void> {
    for (const pauses = new Pauses(this.#deps.clock);; await pauses.pause()) {
      await this.#commit([...this.#unchecked].flatMap(([channel, each]) => this.#step(channel, each)));
      if (this.#unchecked.size === 0) return;
    }
  }

  /** Checks as many candidates as a turn allows, and leaves the others in `#unchecked`. */
  #step(channel: Channel, candidates: Candidates): Operation[] {
    const most = Math.ceil(ATOMIC_MAX / costOfCheck(channel));
    this.#unchecked.delete(channel);
    if (candidates.done.size <= most || candidates.checksAll) return this.#operationsOf(channel, candidates);
    const done = new Set(candidates.done.values().take(most));
    for (const sequence of done) candidates.done.delete(sequence);
    this.#unchecked.set(channel, { done: candidates.done, checksAll: false, exhausted: new Set() });
    return this.#operationsOf(channel, { ...candidates, done });
  }

  async #commit(operations: readonly Operation[]): Promise<void> {
    if (operations.length === 0) return;
    // If the commit fails, the next leader checks every message.
    await commit(this.#deps, operations).catch((error: unknown) => {
      if (!(error instanceof NotCommitted)) throw error;
    });
  }

  #operationsOf(channel: Channel, candidates: Candidates): Operation[] {
    // A message that was acknowledged meanwhile, or that a dead letter has replaced, need not stay.
    const exhausted = [...candidates.exhausted].filter((sequence) =>
      channel.consumers.values().some(({ dispatch }) => dispatch.exhausted.get(sequence) === "exhausted")
    );
    const { name, incarnation, stream } = channel;
    if (this.#deps.machine.state.channels.get(name) !== channel || !stream!.contents.isComplete) return [];
    const gone = removable(channel, candidates);
    const operations: Operation[] = [];
    const base = { kind: "remove messages", channel: name, incarnation } as const;
    if (exhausted.length > 0) {
      operations.push({ ...base, removed: [], exhausted: runsOf(exhausted.sort((a, b) => a - b)) });
    }
    for (let i = 0; i < gone.length; i += OPERATION_MAX) {
      operations.push(removalOf(channel, gone.slice(i, i + OPERATION_MAX)));
    }
    return operations;
  }

  #of(channel: Channel): Candidates | undefined {
    if (!removesAcked(channel)) return undefined;
    let candidates = this.#candidates.get(channel);
    if (candidates === undefined) {
      this.#candidates.set(channel, candidates = { done: new Set(), checksAll: false, exhausted: new Set() });
    }
    this.#round.schedule();
    return candidates;
  }
}

/** Returns the most that checking one message can cost, in removals. In a work queue, a message has one consumer. */
function costOfCheck({ stream, consumers }: Channel): number {
  return stream?.config.retention === "interest" ? Math.max(1, consumers.size / CONSUMERS_PER_REMOVAL) : 1;
}

/** Returns the messages to delete, ascending. */
function removable(channel: Channel, { done, checksAll }: Candidates): Sequence[] {
  const { config, index } = channel.stream!;
  if (config.retention !== "workqueue") return findRemovable(channel, checksAll ? undefined : done);
  // In a work queue an ack is final, even if the message once reached `max_deliver` or the consumer's filter has changed.
  const acknowledged = [...done].filter((sequence) => index!.has(sequence));
  return (checksAll ? [...new Set([...acknowledged, ...findRemovable(channel)])] : acknowledged).sort((a, b) => a - b);
}
