/** Fetches messages that are unreadable in this node's store from other nodes, to deliver them and repair the store. */
import type { Clock } from "../../ports/clock.ts";
import type { FetchResult, Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type ChannelStore, MessagesUnreadable, type MessageVisitor, StoreFailed } from "../../ports/store.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { State } from "../../streaming/mod.ts";
import { type Losses, type LostMessages, rangeText } from "./losses.ts";
import { splitStored } from "./stored_message.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

const READ_BYTES = 256 * 1024;
/** The delay before a failed repair is retried. */
const RETRY_INTERVAL: Millis = 5_000;

export class PeerFetcher {
  readonly #fetchFromPeers: NonNullable<Journal["recall"]>;
  readonly #machine: { readonly state: State };
  readonly #channels: ReadonlyMap<string, ChannelStore>;
  readonly #losses: Losses;
  readonly #clock: Clock;
  readonly #log: Log;
  #isRepairing = false;
  #repairAt: Millis = 0;

  constructor(
    deps: {
      recall: NonNullable<Journal["recall"]>;
      machine: { readonly state: State };
      channels: ReadonlyMap<string, ChannelStore>;
      losses: Losses;
      clock: Clock;
      log: Log;
    },
  ) {
    this.#fetchFromPeers = deps.recall;
    this.#machine = deps.machine;
    this.#channels = deps.channels;
    this.#losses = deps.losses;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /**
   * Visits the first messages of the range, and repairs the store with them where possible. They are not
   * lost if the local failure `mayPass`, whatever the other nodes reply.
   */
  async fetch(
    { channel, from, to, problem }: LostMessages,
    visit: MessageVisitor,
    mayPass: boolean,
  ): Promise<FetchResult> {
    const incarnation = this.#machine.state.channels.get(channel)?.incarnation ?? 0;
    let stored = from;
    const found = await this.#fetchFromPeers(channel, incarnation, from, to, (sequence, buffer, start, end) => {
      if (sequence === stored && this.#repair(channel, sequence, buffer, start, end)) stored++;
      return visit(sequence, buffer, start, end);
    });
    const fetched: FetchResult = found.kind === "lost" && mayPass ? { kind: "unknown" } : found;
    if (stored > from) this.#losses.regained(channel, from, stored - 1);
    if (fetched.kind === "lost") this.#losses.add({ channel, from, to: fetched.next - 1, problem, isFinal: true });
    else if (stored <= to) this.#losses.add({ channel, from: stored, to, problem, isFinal: false });
    return fetched;
  }

  /** Reads locally first, because the disk failure may have been transient. */
  async #readableUntil({ channel, to }: LostMessages, from: Sequence): Promise<Sequence | StoreFailed> {
    try {
      return await this.#channels.get(channel)?.messages.read(from, to, READ_BYTES, () => true) ?? to + 1;
    } catch (error) {
      if (error instanceof StoreFailed) return error;
      throw error;
    }
  }

  #repair(channel: string, sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean {
    const { timestamp, fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
    return this.#channels.get(channel)?.messages.mend?.(sequence, timestamp, buffer, fieldsStart, fieldsEnd) ?? false;
  }

  /** Repairs the messages that are known to be corrupt, in the background. Called about once per second. */
  maintain(now: Millis): void {
    if (this.#isRepairing || now < this.#repairAt) return;
    const corrupt = this.#losses.messages.filter(({ isFinal }) => !isFinal);
    if (corrupt.length === 0) return;
    this.#isRepairing = true;
    void this.#repairAll(corrupt).finally(() => {
      this.#isRepairing = false;
      this.#repairAt = this.#clock.now() + RETRY_INTERVAL;
    });
  }

  async #repairAll(corrupt: readonly LostMessages[]): Promise<void> {
    for (const each of corrupt) {
      for (let from = each.from; from <= each.to;) {
        const readable = await this.#readableUntil(each, from);
        if (typeof readable === "number" && readable > from) {
          this.#losses.regained(each.channel, from, readable - 1);
          from = readable;
          continue;
        }
        const mayPass = readable instanceof MessagesUnreadable && readable.mayPass;
        const fetched = await this.fetch({ ...each, from }, () => true, mayPass);
        if (fetched.kind === "unknown") return;
        from = fetched.next;
      }
      const { channel } = each;
      if (this.#losses.isMissing(channel, each.from, each.to)) continue;
      const which = `${channelLabel(channel)}: ${rangeText(each)}`;
      this.#log.notice(`${which} can be read again, as other nodes have it`);
    }
  }
}
