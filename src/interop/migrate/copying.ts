/** Copies channels to streams: first their existing messages, then new ones as they arrive. */
import { sleep } from "../../ports/clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { ChannelCopier, type CopierDependencies } from "./channel_copier.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { StreamPlan } from "./plan.ts";
import { Progress } from "./progress.ts";

export interface CopyingDependencies extends Omit<CopierDependencies, "copied" | "warn"> {
  /** Returns the plan for the existing channels. */
  readonly planned: (channels: readonly ChannelView[]) => readonly StreamPlan[];
  /** Whether to follow new messages until the process ends. */
  readonly follows: boolean;
  /** Reports progress and problems. */
  readonly tell: (text: string) => void;
}

export interface Copied {
  readonly messages: number;
  /** Channels that cannot be copied. */
  readonly failed: readonly string[];
}

interface Lagging {
  readonly copier: ChannelCopier;
  readonly channel: ChannelView;
}

/** The number of channels that are copied concurrently. */
const AT_ONCE = 4;
/** The polling interval for new messages. */
const ROUND: Millis = 200;
const REPORT: Millis = 5_000;
/** The delay before a failing channel is retried. The others continue meanwhile. */
const RETRY: Millis = 2_000;

export class Copying {
  readonly #deps: CopyingDependencies;
  readonly #copiers = new Map<string, ChannelCopier>();
  readonly #progress: Progress;
  /** Channels that cannot be copied. */
  readonly #stopped = new Set<string>();
  readonly #busy = new Set<string>();
  readonly #retryAt = new Map<string, Millis>();
  #waiting: Lagging[] = [];
  /** A bug. */
  #failure: { readonly error: unknown } | undefined;

  constructor(deps: CopyingDependencies) {
    this.#deps = deps;
    this.#progress = new Progress(deps.clock.now());
  }

  /** When following, ends only if no channel can be copied any more. Rejects with CopyFailed. */
  async run(): Promise<Copied> {
    const { source, clock, follows, tell } = this.#deps;
    let channels = await source.channels();
    const wanted = new Map(channels.map(({ name, last_seq }) => [name, last_seq]));
    let isTold = false;
    for (let reportAt = clock.now() + REPORT;;) {
      this.#waiting = this.#laggingIn(channels);
      const isBehind = this.#waiting.length + this.#busy.size > 0;
      this.#startMore();
      await sleep(clock, ROUND);
      if (this.#failure !== undefined) throw this.#failure.error;
      const isOver = this.#copiers.size === this.#stopped.size;
      const isCopied = isOver || this.#hasCopied(wanted);
      if (isOver || (isCopied && !follows)) return { messages: this.#progress.copied, failed: [...this.#stopped] };
      if (isCopied && !isTold) {
        tell(this.#progress.line(clock.now(), 0));
        tell("what is published now follows, until this command is ended");
        isTold = true;
      }
      if (!isBehind) reportAt = clock.now() + REPORT;
      if (clock.now() >= reportAt) {
        tell(this.#progress.line(clock.now(), this.#leftOf(channels)));
        reportAt = clock.now() + REPORT;
      }
      channels = await this.#channels();
    }
  }

  close(): void {
    this.#waiting = [];
    for (const copier of this.#copiers.values()) copier.close();
  }

  /** Retries until a server replies. */
  async #channels(): Promise<readonly ChannelView[]> {
    for (let isTold = false;; isTold = true) {
      try {
        return await this.#deps.source.channels();
      } catch (error) {
        if (!(error instanceof CopyFailed) || error.code === "impossible") throw error;
        if (!isTold) this.#deps.tell(error.message);
        await sleep(this.#deps.clock, ROUND);
      }
    }
  }

  /** Returns the channels that are ahead of their streams and not being copied. */
  #laggingIn(channels: readonly ChannelView[]): Lagging[] {
    const { planned, tell, clock } = this.#deps;
    const byName = new Map(channels.map((channel) => [channel.name, channel]));
    for (const plan of planned(channels)) {
      if (!this.#copiers.has(plan.channel)) this.#copiers.set(plan.channel, this.#copierFor(plan));
    }
    const lagging: Lagging[] = [];
    for (const [name, copier] of this.#copiers) {
      if (this.#stopped.has(name) || this.#busy.has(name)) continue;
      const channel = byName.get(name);
      if (channel === undefined) {
        this.#stopped.add(name);
        tell(`channel ${JSON.stringify(name)} is not there; stream ${copier.plan.stream} stays as it is`);
      } else if (copier.last !== channel.last_seq && clock.now() >= (this.#retryAt.get(name) ?? -Infinity)) {
        lagging.push({ copier, channel });
      }
    }
    return lagging;
  }

  #hasCopied(wanted: ReadonlyMap<string, Sequence>): boolean {
    return [...this.#copiers].every(([name, { last = -1 }]) =>
      this.#stopped.has(name) || (!this.#busy.has(name) && last >= (wanted.get(name) ?? 0))
    );
  }

  #leftOf(channels: readonly ChannelView[]): number {
    return channels.reduce((sum, { name, first_seq, last_seq }) => {
      const copier = this.#stopped.has(name) ? undefined : this.#copiers.get(name);
      return sum + (copier === undefined ? 0 : Math.max(0, last_seq - Math.max(copier.position, first_seq - 1)));
    }, 0);
  }

  #copierFor(plan: StreamPlan): ChannelCopier {
    const name = JSON.stringify(plan.channel);
    return new ChannelCopier(plan, {
      ...this.#deps,
      copied: (count) => void (this.#progress.copied += count),
      warn: (text) => this.#deps.tell(`channel ${name}: ${text}`),
    });
  }

  #startMore(): void {
    while (this.#busy.size < AT_ONCE) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      const { name } = next.channel;
      this.#busy.add(name);
      void this.#copy(next).catch((error: unknown) => this.#failure ??= { error }).finally(() => {
        this.#busy.delete(name);
        this.#startMore();
      });
    }
  }

  async #copy({ copier, channel }: Lagging): Promise<void> {
    const { name } = channel;
    try {
      await copier.copy(channel);
    } catch (error) {
      if (!(error instanceof CopyFailed)) throw error;
      if (error.code === "again") return void this.#retryAt.set(name, this.#deps.clock.now() + RETRY);
      this.#stopped.add(name);
      this.#deps.tell(`channel ${JSON.stringify(name)} is not copied: ${error.message}`);
    }
  }
}
