/**
 * Deletes the plain channels of a `restore` whose command was killed. Every request of a restore names its `job`. Only the
 * leader that has created a channel knows of it, and a channel that a client uses is never deleted.
 */
import type { Cancel } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel } from "../../streaming/mod.ts";
import { commit } from "../publish/mod.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminHandler } from "./handlers.ts";

/** The channels of a further restore are not tracked. */
const JOBS_MAX = 64;
const IDLE_TIMEOUT: Millis = 30_000;

interface Job {
  /** With the last sequence that the restore has written. */
  readonly channels: Map<Channel, Sequence>;
  cancelTimer?: Cancel;
}

export class UnfinishedChannels {
  readonly #deps: AdminDependencies & { readonly log: Log };
  readonly #jobs = new Map<string, Job>();
  #deletions: Promise<void> = Promise.resolve();

  constructor(deps: AdminDependencies & { readonly log: Log }) {
    this.#deps = deps;
  }

  /** The channels that a new restore may replace. */
  get names(): string[] {
    return [...this.#jobs.values()].flatMap((job) => this.#unusedOf(job).map(({ name }) => name));
  }

  /** Returns a handler that keeps the job of each request alive. `writes`: the command creates a channel or appends to it. */
  tracking(handler: AdminHandler, writes?: "creates" | "appends"): AdminHandler {
    return async (request) => {
      const job = this.#jobOf(request, writes === "creates");
      if (job === undefined || writes === undefined) return await handler(request);
      const name = request.text("channel");
      if (writes === "creates") await this.#takeOver(name, job);
      const result = await handler(request);
      const channel = this.#deps.machine.state.channels.get(name);
      if (result.kind !== "done" || channel === undefined) return result;
      if (result.what !== undefined && "shared_since" in result.what) job.channels.delete(channel);
      else if (writes === "creates" || job.channels.has(channel)) job.channels.set(channel, channel.last);
      return result;
    };
  }

  /** Keeps the job's channels. Resolves when no deletion is in flight. */
  async finish(id: string): Promise<void> {
    this.#forget(id);
    await this.#deletions;
  }

  forgetAll(): void {
    for (const id of this.#jobs.keys()) this.#forget(id);
  }

  #jobOf(request: AdminRequest, mayBegin: boolean): Job | undefined {
    // With partitioning, the end of a restore reaches only one of the servers for certain.
    if (!request.has("job") || this.#deps.partitions !== undefined) return undefined;
    const [id, { clock }] = [request.text("job"), this.#deps];
    if (mayBegin && !this.#jobs.has(id) && this.#jobs.size < JOBS_MAX) this.#jobs.set(id, { channels: new Map() });
    const job = this.#jobs.get(id);
    if (job === undefined) return undefined;
    job.cancelTimer?.();
    job.cancelTimer = clock.wakeAt(clock.now() + IDLE_TIMEOUT, () => this.#abandon(id, job));
    return job;
  }

  async #takeOver(name: string, own: Job): Promise<void> {
    const channel = this.#deps.machine.state.channels.get(name);
    for (const [id, job] of this.#jobs) {
      if (job !== own && channel !== undefined && job.channels.has(channel)) this.#abandon(id, job);
    }
    await this.#deletions;
  }

  #forget(id: string): void {
    this.#jobs.get(id)?.cancelTimer?.();
    this.#jobs.delete(id);
  }

  #abandon(id: string, job: Job): void {
    this.#forget(id);
    this.#deletions = this.#deletions.then(async () => {
      for (const [channel, last] of job.channels) if (this.#isUnused(channel, last)) await this.#delete(channel);
    });
  }

  async #delete({ name: channel, incarnation, last }: Channel): Promise<void> {
    const { log } = this.#deps;
    log.warn(`Deleting channel "${channel}": its restore was not finished`);
    try {
      await commit(this.#deps, [{ kind: "delete channel", channel, incarnation, last, byOperator: true }]);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      log.error(`Channel "${channel}" was not deleted: ${error.message}; remove it with "channel rm"`);
    }
  }

  #unusedOf({ channels }: Job): Channel[] {
    return [...channels].filter(([channel, last]) => this.#isUnused(channel, last)).map(([channel]) => channel);
  }

  #isUnused(channel: Channel, last: Sequence): boolean {
    return this.#deps.machine.state.channels.get(channel.name) === channel && channel.last === last &&
      channel.stream === undefined && channel.subscriptions.values().every(({ offline }) => offline);
  }
}
