/** Commits the acks of a consumer that orders by key, one batch at a time. The next message of a key waits for that. */
import { type Clock, sleep } from "../../../ports/clock.ts";
import { NotCommitted } from "../../../ports/journal.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Consumer } from "../../../streaming/mod.ts";
import type { AckProposer } from "./ack_proposer.ts";
import { required } from "../../../protocol/assert.ts";

/** The wait before a failed commit is repeated. */
const RETRY: Millis = 250;

interface Dependencies {
  readonly ackProposer: Pick<AckProposer, "commitAcks">;
  readonly clock: Clock;
}

export class KeyCommits {
  readonly #deps: Dependencies;
  readonly #consumer: Consumer;
  readonly #ended: () => void;
  #isInFlight = false;

  /** `ended` is called after each attempt, and must lead to another {@link start}. */
  constructor(deps: Dependencies, consumer: Consumer, ended: () => void) {
    this.#deps = deps;
    this.#consumer = consumer;
    this.#ended = ended;
  }

  /** Precondition: the machine's effects have been performed, so the commit covers every release so far. */
  start(): void {
    if (!this.#isInFlight && this.#consumer.dispatch.keys?.needsCommit === true) void this.#commit();
  }

  async #commit(): Promise<void> {
    const keys = required(this.#consumer.dispatch.keys, "the consumer's keys");
    const batch = keys.beginCommit();
    this.#isInFlight = true;
    try {
      if (await this.#deps.ackProposer.commitAcks(this.#consumer.sub.channel)) keys.endCommit(batch);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      await sleep(this.#deps.clock, RETRY);
    }
    this.#isInFlight = false;
    this.#ended();
  }
}
