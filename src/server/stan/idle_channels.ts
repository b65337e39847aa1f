/** Deletes channels that have been idle for too long, a few at a time so that client requests are not delayed. */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { DeleteChannel } from "../../protocol/operations/operations.ts";
import type { Machine } from "../../streaming/mod.ts";
import type { Outbound } from "../replica/mod.ts";
import type { Publisher } from "../publish/mod.ts";

/** The deletions per commit. */
const AT_ONCE = 32;

export interface IdleChannelDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly outbound: Outbound;
  readonly clock: Clock;
  readonly log: Log;
}

export class IdleChannels {
  readonly #deps: IdleChannelDependencies;
  #waiting: DeleteChannel[] = [];
  #isBusy = false;

  constructor(deps: IdleChannelDependencies) {
    this.#deps = deps;
  }

  /** Schedules a deletion for after the current turn and the earlier deletions. */
  delete(channel: DeleteChannel): void {
    this.#waiting.push(channel);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#deps.clock.soon(() => void this.#deleteAll());
  }

  async #deleteAll(): Promise<void> {
    while (this.#waiting.length > 0) await this.#commit(this.#waiting.splice(0, AT_ONCE));
    this.#isBusy = false;
  }

  async #commit(deletions: readonly DeleteChannel[]): Promise<void> {
    const { clock, publisher, journal, machine, outbound, log } = this.#deps;
    // The publishes received so far are committed first, because one of them may keep its channel alive.
    for (const { channel } of deletions) publisher.flushChannel(channel);
    try {
      await journal.commit(deletions);
    } catch (error) {
      if (!(error instanceof NotCommitted || error instanceof StoreFailed)) throw error;
      for (const { channel } of deletions) {
        log.error(`Unable to delete channel "${channel}": ${error.message}`);
        machine.deletionFailed(channel, clock.now());
      }
      outbound.perform(machine.takeEffects());
    }
  }
}
