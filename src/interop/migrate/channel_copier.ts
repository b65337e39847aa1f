/**
 * Copies one channel to its stream. It stores no position: the stream accepts message n only after n-1, so after any
 * failure the copy resumes from the stream's last sequence.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import { areEqual } from "../../protocol/bytes/bytes.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Row } from "./channel_message.ts";
import { CopyFailed } from "./copy_failed.ts";
import { restoreHistory } from "./history.ts";
import type { Pace } from "./pace.ts";
import type { StreamPlan } from "./plan.ts";
import { Publishing } from "./publishing.ts";
import type { Source } from "./source.ts";
import type { Destination, Target } from "./target.ts";

export interface CopierDependencies {
  readonly source: Source;
  readonly target: Target;
  readonly clock: Clock;
  readonly pace: Pace;
  /** Called with the number of newly copied messages. */
  readonly copied: (count: number) => void;
  /** Called with the reason when the copy is blocked for a while. */
  readonly warn: (text: string) => void;
}

const FIRST_PAUSE: Millis = 100;
const LONGEST_PAUSE: Millis = 5_000;
/** How long the copy may be blocked before the operator is warned. */
const TIMEOUT: Millis = 3_000;
/** The number of restore attempts before the copy falls back to publishing. */
const RESTORATIONS = 3;
/** The number of attempts to begin a restore. An interrupted one blocks the stream's name for 5 seconds. */
const BEGINNINGS = 10;

interface InFlight {
  readonly destination: Destination;
  readonly publishing: Publishing;
}

export class ChannelCopier {
  readonly plan: StreamPlan;
  readonly #deps: CopierDependencies;
  #under: InFlight | undefined;
  /** The last sequence that the restore has sent. */
  #restored: Sequence = 0;
  #restorations = 0;
  /** The last reported reason. */
  #told = "";

  constructor(plan: StreamPlan, deps: CopierDependencies) {
    this.plan = plan;
    this.#deps = deps;
  }

  /** The last sequence that the stream is known to have; `undefined` if unknown. */
  get last(): Sequence | undefined {
    return this.#under?.publishing.stored;
  }

  /** The position for progress reports. */
  get position(): Sequence {
    return this.last ?? this.#restored;
  }

  /**
   * Copies up to the last sequence of `channel`. Rejects with CopyFailed; the code `again` means no progress for a
   * while, which is reported once.
   */
  async copy(channel: ChannelView): Promise<void> {
    const { clock, target, warn } = this.#deps;
    let reached: Sequence | undefined;
    let pause = FIRST_PAUSE;
    let giveUpAt = clock.now() + TIMEOUT;
    for (;;) {
      try {
        this.#under ??= await this.#begin(channel);
        await this.#copyOn(channel, this.#under);
        this.#told = "";
        return;
      } catch (error) {
        const { last } = this;
        const denial = target.denialOf(this.#under?.destination.subject ?? "");
        this.close();
        if (!(error instanceof CopyFailed) || error.code === "impossible") throw error;
        if (denial !== undefined) throw new CopyFailed("impossible", denial, { cause: error });
        const now = clock.now();
        if (last !== undefined && last !== reached) {
          reached = last;
          pause = FIRST_PAUSE;
          giveUpAt = now + TIMEOUT;
        } else if (now >= giveUpAt) {
          if (this.#told === "") warn(this.#told = error.message);
          throw error;
        }
        await sleep(clock, pause);
        pause = Math.min(2 * pause, LONGEST_PAUSE);
      }
    }
  }

  close(): void {
    this.#under?.publishing.close();
    this.#under = undefined;
  }

  async #begin(known: ChannelView): Promise<InFlight> {
    const { source, target, clock, copied } = this.#deps;
    // Another copy may be ahead of what this one knows.
    const channel = await source.look(known);
    const isNew = await target.info(this.plan.stream) === undefined;
    if (isNew && channel.msgs > 0 && this.#restorations < BEGINNINGS) await this.#restore(channel);
    const first = channel.msgs === 0 ? channel.last_seq + 1 : channel.first_seq;
    const destination = await target.prepare(this.plan, source.clusterId, first);
    const { state } = (await target.info(this.plan.stream))!;
    await this.#compareEnd(channel, destination, state.last_seq);
    await target.removeGaps(destination);
    return { destination, publishing: new Publishing(target.connection, clock, state.last_seq, copied) };
  }

  /** Restores the history with its timestamps. If that fails the messages are published instead. */
  async #restore(channel: ChannelView): Promise<void> {
    const { plan } = this;
    const { copied, warn } = this.#deps;
    // nats-server restores a memory stream without its messages.
    if (plan.storage === "memory") return;
    this.#restorations++;
    let count = 0;
    const reached = (sequence: Sequence, more: number) => {
      this.#restored = sequence;
      count += more;
      copied(more);
    };
    try {
      await restoreHistory(plan, channel, { ...this.#deps, reached });
    } catch (error) {
      copied(-count);
      this.#restored = 0;
      if (!(error instanceof CopyFailed)) throw error;
      if (error.code === "again" && this.#restorations < (count === 0 ? BEGINNINGS : RESTORATIONS)) throw error;
      this.#restorations = BEGINNINGS;
      warn(`its messages get new times, as the stream cannot be restored: ${error.message}`);
    }
  }

  /** Detects that another client has published to the stream, so that its sequences differ from the channel's. */
  async #compareEnd(channel: ChannelView, { stream, gapSubject }: Destination, last: Sequence): Promise<void> {
    const { source, target } = this.#deps;
    if (last > channel.last_seq) {
      throw new CopyFailed(
        "impossible",
        `stream ${stream} has message ${last}, the channel ends with ${channel.last_seq}: ` +
          "somebody else publishes to the stream, or the channel lost messages; remove the stream to copy it again",
      );
    }
    const theirs = last === 0 ? undefined : await target.message(stream, last);
    if (theirs === undefined || theirs.subject === gapSubject) return;
    const ours = (await source.read(channel, last)).messages.find(({ sequence }) => sequence === last);
    if (ours === undefined) return;
    const isSame = (theirs.expected ?? last) === last && areEqual(theirs.data, ours.data);
    if (isSame) return;
    throw new CopyFailed(
      "impossible",
      `message ${last} of stream ${stream} is not the channel's: somebody else publishes to the stream; ` +
        "stop that, and remove the stream to copy it again",
    );
  }

  async #copyOn(channel: ChannelView, { destination, publishing }: InFlight): Promise<void> {
    const { source, target } = this.#deps;
    let gaps = 0;
    const put = async (subject: string, data?: Uint8Array) => {
      const ready = this.#ready(publishing);
      if (ready !== undefined) await ready;
      publishing.publish(subject, data);
    };
    const fill = async (next: Sequence) => {
      for (; publishing.next < next; gaps++) await put(destination.gapSubject);
    };
    let reading = publishing.next <= channel.last_seq ? source.read(channel, publishing.next) : undefined;
    while (reading !== undefined) {
      const row: Row = await reading;
      // The next batch is read while this one is in flight.
      reading = row.next <= channel.last_seq ? source.read(channel, row.next) : undefined;
      reading?.catch(() => {});
      for (const { sequence, data } of row.messages) {
        if (publishing.next < sequence) await fill(sequence);
        await put(destination.subject, data);
      }
      await fill(row.next);
    }
    await publishing.drain();
    if (gaps > 0) await target.removeGaps(destination);
  }

  /** Returns `undefined` if the next message can be sent at once. */
  #ready(publishing: Publishing): Promise<void> | undefined {
    const { pace, clock } = this.#deps;
    const now = clock.now();
    const wait = pace.waitAt(now);
    pace.count(now + wait);
    if (wait > 0) return sleep(clock, wait).then(() => publishing.capacity());
    return publishing.hasCapacity ? undefined : publishing.capacity();
  }
}
