/** Messages that this node's store cannot give back, got again from other nodes: for whoever wants them, and for the store. */
import type { Clock } from "../../ports/clock.ts";
import type { FetchResult, Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type ChannelStore, type MessageVisitor, StoreFailed } from "../../ports/store.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { State } from "../../streaming/mod.ts";
import { type Losses, type LostMessages, rangeText } from "./losses.ts";
import { splitStored } from "./stored_message.ts";

const READ_BYTES = 256 * 1024;
/** What could not be got is asked for again after so long. */
const RETRY_INTERVAL: Millis = 5_000;

export class PeerFetcher {
  readonly #recall: NonNullable<Journal["recall"]>;
  readonly #machine: { readonly state: State };
  readonly #channels: ReadonlyMap<string, ChannelStore>;
  readonly #losses: Losses;
  readonly #clock: Clock;
  readonly #log: Log;
  #isMending = false;
  #mendAt: Millis = 0;

  constructor(
    parts: {
      recall: NonNullable<Journal["recall"]>;
      machine: { readonly state: State };
      channels: ReadonlyMap<string, ChannelStore>;
      losses: Losses;
      clock: Clock;
      log: Log;
    },
  ) {
    this.#recall = parts.recall;
    this.#machine = parts.machine;
    this.#channels = parts.channels;
    this.#losses = parts.losses;
    this.#clock = parts.clock;
    this.#log = parts.log;
  }

  /** Hands out the first of these messages; all that come are stored again where that is possible. */
  async recall({ channel, from, to, problem }: LostMessages, visit: MessageVisitor): Promise<FetchResult> {
    const incarnation = this.#machine.state.channels.get(channel)?.incarnation ?? 0;
    let stored = from;
    const recalled = await this.#recall(channel, incarnation, from, to, (sequence, buffer, start, end) => {
      if (sequence === stored && this.#mend(channel, sequence, buffer, start, end)) stored++;
      return visit(sequence, buffer, start, end);
    });
    if (stored > from) this.#losses.regained(channel, from, stored - 1);
    if (recalled.kind === "lost") this.#losses.add({ channel, from, to: recalled.next - 1, problem, isFinal: true });
    else if (stored <= to) this.#losses.add({ channel, from: stored, to, problem, isFinal: false });
    return recalled;
  }

  /** A disk may have failed for a moment only. */
  async #readableUntil({ channel, to }: LostMessages, from: Sequence): Promise<Sequence> {
    try {
      return await this.#channels.get(channel)?.messages.read(from, to, READ_BYTES, () => true) ?? to + 1;
    } catch (error) {
      if (error instanceof StoreFailed) return from;
      throw error;
    }
  }

  #mend(channel: string, sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    const { timestamp, fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
    return this.#channels.get(channel)?.messages.mend?.(sequence, timestamp, buffer, fieldsStart, fieldsEnd) ?? false;
  }

  /** Called about once a second: what is known to be damaged is got again, though nobody asks for it at the moment. */
  maintain(now: Millis): void {
    if (this.#isMending || now < this.#mendAt) return;
    const damaged = this.#losses.messages.filter(({ isFinal }) => !isFinal);
    if (damaged.length === 0) return;
    this.#isMending = true;
    void this.#mendAll(damaged).finally(() => {
      this.#isMending = false;
      this.#mendAt = this.#clock.now() + RETRY_INTERVAL;
    });
  }

  async #mendAll(damaged: readonly LostMessages[]): Promise<void> {
    for (const each of damaged) {
      for (let from = each.from; from <= each.to;) {
        const readable = await this.#readableUntil(each, from);
        if (readable > from) {
          this.#losses.regained(each.channel, from, readable - 1);
          from = readable;
          continue;
        }
        const recalled = await this.recall({ ...each, from }, () => true);
        if (recalled.kind === "unknown") return;
        from = recalled.next;
      }
      const { channel } = each;
      if (this.#losses.isMissing(channel, each.from, each.to)) continue;
      const which = `channel ${JSON.stringify(channel)}: ${rangeText(each)}`;
      this.#log.notice(`${which} can be read again, as other nodes have it`);
    }
  }
}
