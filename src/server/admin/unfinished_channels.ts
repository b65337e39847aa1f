/**
 * Deletes the plain channels of a `restore` whose command was killed. Every request of a restore names its `job`, and its
 * channels carry that name until the job ends. A channel that a client uses is never deleted.
 */
import type { Cancel } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Millis } from "../../protocol/units.ts";
import { type Channel, isLeftByRestore } from "../../streaming/mod.ts";
import { commit } from "../publish/mod.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminHandler } from "./handlers.ts";

const IDLE_TIMEOUT: Millis = 30_000;
const KEPT_AT_ONCE = 1_000;

export class UnfinishedChannels {
  readonly #deps: AdminDependencies & { readonly log: Log };
  /** By job. Only a job that has marked a channel gets one. */
  readonly #timers = new Map<string, Cancel>();
  /** Jobs end one after another, so that a job is either kept or deleted. */
  #endings: Promise<void> = Promise.resolve();

  constructor(deps: AdminDependencies & { readonly log: Log }) {
    this.#deps = deps;
  }

  /** The channels that a new restore may replace. */
  get names(): string[] {
    return [...this.#deps.machine.state.channels.values()].filter(isLeftByRestore).map(({ name }) => name);
  }

  /** Returns a handler that keeps the job of each request alive. */
  tracking(handler: AdminHandler): AdminHandler {
    return (request) => {
      if (request.has("job") && this.#timers.has(request.text("job"))) this.#watch(request.text("job"));
      return handler(request);
    };
  }

  /** As {@link tracking}, for the command that creates a channel. It first deletes an earlier job that has that channel. */
  creating(handler: AdminHandler): AdminHandler {
    return this.tracking(async (request) => {
      if (!request.has("job")) return await handler(request);
      const [job, name] = [request.text("job"), request.text("channel")];
      const owner = () => this.#deps.machine.state.channels.get(name)?.restoreMark?.job;
      const earlier = owner();
      await (earlier === undefined || earlier === job ? this.#endings : this.#abandon(earlier));
      try {
        return await handler(request);
      } finally {
        if (owner() === job) this.#watch(job);
      }
    });
  }

  /** Keeps the job's channels, durably. Rejects with NotCommitted or StoreFailed. */
  finish(job: string): Promise<void> {
    return this.#end(job, async () => {
      const { recorder } = this.#deps;
      await this.#keep(job);
      await recorder.syncAll();
      // A repeated request finds no marks, although the store may not have recorded their removal.
      const { problem } = recorder.policy;
      if (problem !== undefined) {
        throw new NotCommitted("unknown", `the end of the restore is not recorded yet: ${problem.message}`);
      }
    });
  }

  /** Watches the jobs that began under an earlier leader or before a restart. */
  adoptAll(): void {
    for (const { restoreMark: mark } of this.#deps.machine.state.channels.values()) {
      if (mark !== undefined && !this.#timers.has(mark.job)) this.#watch(mark.job);
    }
  }

  forgetAll(): void {
    for (const job of this.#timers.keys()) this.#forget(job);
  }

  #watch(job: string): void {
    const { clock, machine } = this.#deps;
    this.#forget(job);
    if (machine.leading) this.#timers.set(job, clock.wakeAt(clock.now() + IDLE_TIMEOUT, () => void this.#abandon(job)));
  }

  #forget(job: string): void {
    this.#timers.get(job)?.();
    this.#timers.delete(job);
  }

  #end(job: string, work: () => Promise<void>): Promise<void> {
    this.#forget(job);
    const ended = this.#endings.then(work);
    this.#endings = ended.catch(() => this.#watch(job));
    return ended;
  }

  async #abandon(job: string): Promise<void> {
    try {
      await this.#end(job, async () => {
        for (const channel of this.#channelsOf(job)) if (isLeftByRestore(channel)) await this.#delete(channel);
        await this.#keep(job);
      });
    } catch (error) {
      // The job's timer or the next leader retries.
      if (!(error instanceof NotCommitted)) throw error;
    }
  }

  async #delete({ name: channel, incarnation, last }: Channel): Promise<void> {
    this.#deps.log.warn(`Deleting channel "${channel}": its restore was not finished`);
    await commit(this.#deps, [{ kind: "delete channel", channel, incarnation, last, byOperator: true }]);
  }

  async #keep(job: string): Promise<void> {
    const operations = this.#channelsOf(job)
      .map(({ name }): Operation => ({ kind: "mark restore", channel: name, step: "end", job, last: 0, time: 0n }));
    while (operations.length > 0) await commit(this.#deps, operations.splice(0, KEPT_AT_ONCE));
  }

  #channelsOf(job: string): Channel[] {
    return [...this.#deps.machine.state.channels.values()].filter(({ restoreMark }) => restoreMark?.job === job);
  }
}
