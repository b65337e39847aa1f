/**
 * Proposes what the consumers of interest streams and work queues have finished, in batches. A batch that is lost with
 * this leader costs redeliveries, so nothing here needs to be durable.
 */
import { AtTurnEnd, type Cancel, sleep } from "../../../ports/clock.ts";
import { NotCommitted } from "../../../ports/journal.ts";
import type { Awaitable, Millis, Sequence } from "../../../protocol/units.ts";
import {
  type Channel,
  type Consumer,
  type Machine,
  refusalDuringRebuild,
  removesAcked,
} from "../../../streaming/mod.ts";
import type { Outbound } from "../../replica/mod.ts";
import { commit, commitBarrier, type CommitDependencies } from "../../publish/mod.ts";

/** The wait before a batch is proposed again. */
const RETRY: Millis = 100;
/** A client that waits for the confirmation of an ack has given up after this long. */
const CONFIRMATION_TIMEOUT: Millis = 5_000;

interface Dependencies extends CommitDependencies {
  readonly machine: Machine;
  readonly outbound: Pick<Outbound, "perform" | "leaderEpoch">;
}

interface Batch {
  /** By subscription id. */
  readonly finished: Map<number, { readonly acknowledged: Set<Sequence>; readonly exhausted: Set<Sequence> }>;
  checksAll: boolean;
}

export class AckProposer {
  readonly #deps: Dependencies;
  readonly #round: AtTurnEnd;
  /** What is not proposed yet, or has to be proposed again. */
  #batches = new Map<Channel, Batch>();
  /** The channels whose last proposal was not committed. */
  readonly #delayed = new Set<Channel>();
  #inFlight: Promise<void> | undefined;
  #cancelRetry: Cancel | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#round = new AtTurnEnd(deps.clock, () => void this.flush());
  }

  add({ sub }: Consumer, sequence: Sequence, isExhausted: boolean): void {
    const { acknowledged, exhausted } = finishedIn(this.#batchOf(sub.channel), sub.id);
    (isExhausted ? exhausted : acknowledged).add(sequence);
    this.#round.schedule();
  }

  /** Proposes what the stream as a whole needs from a leader. */
  checkAll(channel: Channel): void {
    if (!removesAcked(channel)) return;
    this.#batchOf(channel).checksAll = true;
    this.#round.schedule();
  }

  /** Called when this server stops leading. */
  close(): void {
    this.#batches.clear();
    this.#delayed.clear();
    this.#round.cancel();
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  /** Resolves when everything collected so far is applied, or has to wait for a retry. */
  flush(): Awaitable<void> {
    if (this.#inFlight !== undefined || this.#batches.size > 0) return this.#flush();
  }

  async #flush(): Promise<void> {
    if (this.#inFlight !== undefined) await this.#inFlight;
    // Another caller may have begun the next round, which has everything that this one waits for.
    if (this.#inFlight === undefined && this.#batches.size > 0) {
      this.#inFlight = this.#propose().finally(() => this.#inFlight = undefined);
    }
    if (this.#inFlight !== undefined) await this.#inFlight;
  }

  /**
   * Resolves when the acks of the channel's consumers so far are durable. Returns `false` if the channel is gone. Rejects
   * with NotCommitted. Precondition: the machine's effects have been performed.
   */
  async commitAcks(channel: Channel): Promise<boolean> {
    const { clock, outbound } = this.#deps;
    const { leaderEpoch } = outbound;
    if (!removesAcked(channel)) return await commitBarrier(this.#deps, channel);
    // Unless an earlier round is in flight, the barrier follows this one in the log and shares its fsync.
    const isFirst = this.#inFlight === undefined;
    const [, exists] = await Promise.all([this.flush(), isFirst ? commitBarrier(this.#deps, channel) : undefined]);
    let isCovered = exists !== undefined;
    for (const end = clock.now() + CONFIRMATION_TIMEOUT; this.#delayed.has(channel); isCovered = false) {
      if (clock.now() >= end) throw new NotCommitted("unknown", "the acks are not committed yet");
      await sleep(clock, RETRY);
    }
    if (outbound.leaderEpoch !== leaderEpoch) throw new NotCommitted("unknown", "the leader has changed");
    return isCovered ? exists === true : await commitBarrier(this.#deps, channel);
  }

  async #propose(): Promise<void> {
    const batches = this.#batches;
    this.#batches = new Map();
    await Promise.all([...batches].map(([channel, batch]) => this.#proposeFor(channel, batch)));
  }

  async #proposeFor(channel: Channel, batch: Batch): Promise<void> {
    const { machine, outbound } = this.#deps;
    const { leaderEpoch } = outbound;
    if (machine.state.channels.get(channel.name) !== channel) return void this.#delayed.delete(channel);
    if (refusalDuringRebuild(channel) !== undefined) return this.#delay(channel, batch);
    const finished = new Map(
      [...batch.finished].map((
        [id, each],
      ) => [id, { acknowledged: [...each.acknowledged], exhausted: [...each.exhausted] }]),
    );
    const operations = machine.retentionOperations(channel, finished, batch.checksAll);
    try {
      if (operations.length > 0) await commit(this.#deps, operations);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      return void (outbound.leaderEpoch === leaderEpoch && this.#delay(channel, batch));
    }
    this.#delayed.delete(channel);
    if (operations[0]?.kind !== "remove messages" || outbound.leaderEpoch !== leaderEpoch) return;
    for (const [id, { exhausted }] of finished) {
      const subscription = channel.subscriptions.get(id);
      if (subscription !== undefined) machine.releaseExhausted(subscription, exhausted);
    }
    outbound.perform(machine.takeEffects());
  }

  /** The operations are idempotent, so a batch whose outcome is unknown is proposed again too. */
  #delay(channel: Channel, failed: Batch): void {
    const { clock } = this.#deps;
    const later = this.#batches.get(channel);
    this.#batches.set(channel, failed);
    failed.checksAll ||= later?.checksAll === true;
    for (const [id, { acknowledged, exhausted }] of later?.finished ?? []) {
      const all = finishedIn(failed, id);
      for (const sequence of acknowledged) all.acknowledged.add(sequence);
      for (const sequence of exhausted) all.exhausted.add(sequence);
    }
    this.#delayed.add(channel);
    this.#cancelRetry ??= clock.wakeAt(clock.now() + RETRY, () => {
      this.#cancelRetry = undefined;
      void this.flush();
    });
  }

  #batchOf(channel: Channel): Batch {
    let batch = this.#batches.get(channel);
    if (batch === undefined) this.#batches.set(channel, batch = { finished: new Map(), checksAll: false });
    return batch;
  }
}

function finishedIn({ finished }: Batch, subscriptionId: number) {
  let own = finished.get(subscriptionId);
  if (own === undefined) finished.set(subscriptionId, own = { acknowledged: new Set(), exhausted: new Set() });
  return own;
}
