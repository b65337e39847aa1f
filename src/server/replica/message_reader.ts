/**
 * Reads stored messages for delivery. A corrupt message is fetched from another node. It is skipped only if it is known
 * to be lost on every node. While it may come back, the read fails and the delivery waits.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import { type ChannelStore, MessagesUnreadable, type MessageVisitor } from "../../ports/store.ts";
import { type Awaitable, isLater, type Millis, type Sequence } from "../../protocol/units.ts";
import type { State } from "../../streaming/mod.ts";
import { type Losses, lossText, type LostMessages } from "./losses.ts";
import { PeerFetcher } from "./peer_fetcher.ts";
import { readWithPlaceholders } from "./placeholders.ts";

export class MessageReader {
  readonly #channels: ReadonlyMap<string, ChannelStore>;
  readonly #losses: Losses;
  /** Only in a cluster. */
  readonly #peers: PeerFetcher | undefined;
  readonly #log: LimitedLog;

  constructor(
    { machine, recorder: { channels }, journal, losses, clock, log }: {
      machine: { readonly state: State };
      recorder: { readonly channels: ReadonlyMap<string, ChannelStore> };
      journal: Pick<Journal, "recall">;
      losses: Losses;
      clock: Clock;
      log: Log;
    },
  ) {
    this.#channels = channels;
    this.#losses = losses;
    this.#log = new LimitedLog(log, clock, "messages that cannot be read");
    const recall = journal.recall?.bind(journal);
    this.#peers = recall && new PeerFetcher({ recall, machine, channels, losses, clock, log });
  }

  /** Repairs the messages that are known to be corrupt. Called about once per second. */
  maintain(now: Millis): void {
    this.#peers?.maintain(now);
  }

  close(): void {
    this.#log.close();
  }

  /**
   * As `MessageLog.read`, but may return the next sequence without having visited a message. Throws StoreFailed only
   * for transient failures.
   */
  read(
    channel: string,
    from: Sequence,
    to: Sequence,
    maxBytes: number,
    visit: MessageVisitor,
  ): Awaitable<Sequence> {
    const store = this.#channels.get(channel);
    if (store === undefined) return to + 1;
    const failed = (error: unknown) => this.#readAround(channel, to, error, visit);
    try {
      const read = store.messages.read(from, to, maxBytes, visit);
      return isLater(read) ? read.catch(failed) : read;
    } catch (error) {
      return failed(error);
    }
  }

  /** Reads for another node, which tries the next node if this throws. Permanently lost messages are skipped. */
  readOwn(
    channel: string,
    from: Sequence,
    to: Sequence,
    maxBytes: number,
    visit: MessageVisitor,
  ): Awaitable<Sequence> {
    const failed = (error: unknown): Sequence => {
      if (!(error instanceof MessagesUnreadable)) throw error;
      const lostUntil = this.#losses.finalUntil(channel, error.from);
      if (lostUntil !== undefined) return Math.min(lostUntil, to) + 1;
      this.#losses.add(corruptionOf(channel, error));
      throw error;
    };
    try {
      const messages = this.#channels.get(channel)?.messages;
      const read = messages === undefined ? to + 1 : readWithPlaceholders(messages, from, to, maxBytes, visit);
      return isLater(read) ? read.catch(failed) : read;
    } catch (error) {
      return failed(error);
    }
  }

  #readAround(channel: string, to: Sequence, error: unknown, visit: MessageVisitor): Awaitable<Sequence> {
    if (!(error instanceof MessagesUnreadable)) throw error;
    const known = this.#losses.finalUntil(channel, error.from);
    if (known !== undefined) return Math.min(known, to) + 1;
    if (this.#peers !== undefined) return this.#readElsewhere(this.#peers, channel, to, error, visit);
    if (error.mayPass) throw error;
    const lost = { ...corruptionOf(channel, error), isFinal: true };
    if (this.#losses.add(lost)) this.#logLost(lost);
    return Math.min(lost.to, to) + 1;
  }

  async #readElsewhere(
    peers: PeerFetcher,
    channel: string,
    wanted: Sequence,
    error: MessagesUnreadable,
    visit: MessageVisitor,
  ): Promise<Sequence> {
    const corruption = corruptionOf(channel, error);
    const isNew = this.#losses.add(corruption);
    const fetched = await peers.fetch({ ...corruption, to: Math.min(error.to, wanted) }, visit, error.mayPass);
    if (fetched.kind === "found") {
      if (isNew) this.#log.error(() => `${lossText(corruption)}. Another node has it, and gives it back`);
      return fetched.next;
    }
    if (fetched.kind === "unknown") throw error;
    this.#logLost({ ...corruption, to: fetched.next - 1 });
    return fetched.next;
  }

  #logLost(lost: LostMessages): void {
    this.#log.error(() => `${lossText(lost)}. Subscribers get all others; only a backup can still have it`);
  }
}

function corruptionOf(channel: string, { from, to, message }: MessagesUnreadable): LostMessages {
  return { channel, from, to, problem: `cannot be read: ${message}`, isFinal: false };
}
