/** Checks every message of large work queues and interest streams in steps, one stream at a time. */
import { NotCommitted } from "../../ports/journal.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Channel, cursorOf, isNeeded, removesAcked } from "../../streaming/mod.ts";
import { removeInSteps } from "./stepwise_removal.ts";
import type { StreamDependencies } from "./streams.ts";

export class RetentionSweeps {
  readonly #deps: StreamDependencies;
  /** In order. A stream that is being swept may be here again, because the sweep has passed some of its messages. */
  readonly #waiting = new Map<Channel, PromiseWithResolvers<void>>();
  #current: { readonly channel: Channel; readonly end: Promise<void>; isCancelled: boolean } | undefined;
  #isRunning = false;

  constructor(deps: StreamDependencies) {
    this.#deps = deps;
  }

  request(channel: Channel): void {
    if (!this.#waiting.has(channel)) this.#waiting.set(channel, Promise.withResolvers());
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The caller is applying an operation, and must not propose one.
    this.#deps.clock.soon(() => void this.#run());
  }

  /** Resolves when the sweeps of the channel that were requested so far have ended; `undefined` if there are none. */
  finished(channel: Channel): Promise<void> | undefined {
    return this.#waiting.get(channel)?.promise ?? (this.#current?.channel === channel ? this.#current.end : undefined);
  }

  /** Only the leader knows which messages are acknowledged. */
  cancel(): void {
    if (this.#current !== undefined) this.#current.isCancelled = true;
    for (const { resolve } of this.#waiting.values()) resolve();
    this.#waiting.clear();
  }

  async #run(): Promise<void> {
    for (const [channel, { promise: end, resolve }] of this.#waiting) {
      this.#waiting.delete(channel);
      const sweep = this.#current = { channel, end, isCancelled: false };
      try {
        await removeInSteps(this.#deps, channel, {
          before: endOfRemovable(channel),
          beginStep: () => !sweep.isCancelled && removesAcked(channel) && channel.stream!.contents.isComplete,
          removes: (sequence, subject) => !isNeeded(channel, sequence, subject),
        });
      } catch (error) {
        // The next leader checks every message.
        if (!(error instanceof NotCommitted)) throw error;
      }
      resolve();
    }
    this.#current = undefined;
    this.#isRunning = false;
  }
}

/** A work queue keeps the messages that no consumer has reached, so its backlog need not be checked. */
function endOfRemovable({ stream, consumers }: Channel): Sequence {
  if (stream?.config.retention !== "workqueue") return Infinity;
  return consumers.values().reduce((last, each) => Math.max(last, cursorOf(each)), 0) + 1;
}
