/** Applies the acks of `ack_policy: all`. One that covers many pending messages is applied in steps, oldest first. */
import { type Clock, Pauses } from "../../../ports/clock.ts";
import type { Sequence } from "../../../protocol/units.ts";
import type { Channel, Consumer, Machine } from "../../../streaming/mod.ts";
import type { Outbound } from "../../replica/mod.ts";

/** The pending messages that one step releases. */
const STEP_SIZE = 2_000;

interface Dependencies {
  readonly machine: Machine;
  readonly outbound: Pick<Outbound, "perform">;
  readonly clock: Clock;
}

/** The highest ack of a consumer that is not fully applied. */
interface LargeAck {
  sequence: Sequence;
  number: number;
  /** Resolves to whether it was applied. */
  readonly end: PromiseWithResolvers<boolean>;
}

export class CumulativeAcks {
  readonly #deps: Dependencies;
  readonly #large = new Map<Consumer, LargeAck>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** `number`: the consumer sequence of the delivery. */
  acknowledge(consumer: Consumer, sequence: Sequence, number: number): void {
    const large = this.#large.get(consumer);
    if (large !== undefined) return void (sequence > large.sequence && Object.assign(large, { sequence, number }));
    if (this.#step(consumer, sequence, number)) return;
    const ack = { sequence, number, end: Promise.withResolvers<boolean>() };
    this.#large.set(consumer, ack);
    void this.#continue(consumer, ack);
  }

  /** Resolves to whether the channel's acks so far were applied; `undefined` if they are already. */
  whenApplied(channel: Channel): Promise<boolean> | undefined {
    if (this.#large.size === 0) return undefined;
    const ends = [...this.#large].filter(([{ sub }]) => sub.channel === channel).map(([, { end }]) => end.promise);
    return Promise.all(ends).then((applied) => applied.every(Boolean));
  }

  /** Called when this server stops leading. The rest of each ack is lost, and is not confirmed. */
  cancel(): void {
    this.#large.clear();
  }

  async #continue(consumer: Consumer, ack: LargeAck): Promise<void> {
    const { machine, outbound, clock } = this.#deps;
    const { since, name, sub: { channel } } = consumer;
    const pauses = new Pauses(clock);
    let isApplied = false;
    while (!isApplied) {
      await pauses.pause();
      if (this.#large.get(consumer) !== ack) return ack.end.resolve(false);
      // After a reset, the ack would cover new deliveries.
      const isSame = machine.state.channels.get(channel.name)?.consumers.get(name) === consumer;
      if (!isSame || consumer.since !== since) break;
      isApplied = this.#step(consumer, ack.sequence, ack.number);
      outbound.perform(machine.takeEffects());
    }
    this.#large.delete(consumer);
    ack.end.resolve(true);
  }

  /** Returns whether the ack is fully applied. */
  #step(consumer: Consumer, sequence: Sequence, number: number): boolean {
    const { pending } = consumer.sub;
    const last = pending.size <= STEP_SIZE || sequence - consumer.dispatch.pendingFloor <= STEP_SIZE
      ? sequence
      : pending.keys().take(STEP_SIZE).reduce((highest, each) => Math.max(highest, each));
    const isFinal = last >= sequence || last < consumer.dispatch.pendingFloor;
    if (isFinal) this.#deps.machine.acknowledgeUpTo(consumer, sequence, number);
    else this.#deps.machine.acknowledgeUpTo(consumer, last);
    return isFinal;
  }
}
