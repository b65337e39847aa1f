/**
 * Fetches missing messages from any node that has them, in bounded and resumable chunks. It also verifies this node's
 * stored messages against other nodes'.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { MessageSink, MessageSource, Replica } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { BulkClient } from "./bulk_client.ts";
import { DIGEST_BYTES, digestOf } from "./message_digest.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

export interface BackfillDependencies {
  readonly client: BulkClient;
  /** This node's replica. */
  readonly replica: Pick<Replica, "readMessages">;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
  /** Returns the index of the state for which messages are fetched. */
  wantedIndex(): number;
  /** Receives a description of messages that are permanently lost. */
  lost?(text: string): void;
  /** Option `proceed_on_restore_failure`: after a while, continue without the unreachable messages. */
  readonly proceedOnFailure: boolean;
}

/** Whether an entry after the restored state is known to delete the channel. */
export type IsDeleted = (channel: string, incarnation: number) => boolean;

const RETRY_INTERVAL: Millis = 500;
const PIECE_BYTES = 512 * 1024;
/** The rounds to wait for nodes that have not applied the wanted index. Without a leader they may never apply it. */
const WAIT_ROUNDS = 20;
/** A node that failed to reply this often for the same messages is asked only if no other node has them. */
const MAX_SILENCES = 5;

/** The fetch is no longer needed, because this server stops or installs a newer state. */
export class Abandoned extends Error {
  override readonly name = "Abandoned";
}

interface Holder {
  readonly id: string;
  readonly first: Sequence;
  readonly last: Sequence;
}

/** The nodes that failed to supply the next message. */
class Failures {
  /** The nodes that skipped a message which they claimed to hold. It may have expired during the read. */
  readonly jumped = new Set<string>();
  /** The unanswered requests per node. The message may be corrupt there. */
  readonly #silences = new Map<string, number>();

  of(id: string): number {
    const count = this.#silences.get(id) ?? 0;
    return this.jumped.has(id) ? MAX_SILENCES : count < MAX_SILENCES ? count : MAX_SILENCES + 1;
  }

  addSilence(id: string): void {
    this.#silences.set(id, (this.#silences.get(id) ?? 0) + 1);
  }

  clear(): void {
    this.jumped.clear();
    this.#silences.clear();
  }
}

export class Backfill implements MessageSource {
  readonly #deps: BackfillDependencies;
  /** Incremented to abandon the current fetches. */
  #generation = 0;

  constructor(deps: BackfillDependencies) {
    this.#deps = deps;
  }

  async fetch(
    channel: string,
    incarnation: number,
    from: Sequence,
    to: Sequence,
    into: MessageSink,
    isDeleted: IsDeleted = () => false,
  ): Promise<void> {
    const generation = this.#generation;
    let next = from;
    let rounds = 0;
    const failures = new Failures();
    const { jumped } = failures;
    while (next <= to) {
      if (this.#isOver(generation)) throw new Abandoned("stopped while fetching messages");
      const asOf = rounds < WAIT_ROUNDS ? this.#deps.wantedIndex() : 0;
      const suffices = hasAll(next, to, failures);
      const { holders, complete, deleted } = await this.#holders(channel, incarnation, asOf, suffices);
      if (deleted) return this.#deleted(channel, to, into);
      const mayLack = complete || (this.#deps.proceedOnFailure && rounds > 10);
      const holder = chooseHolder(holders, next, to, mayLack, (id) => failures.of(id));
      if (holder === "wait") {
        if (isDeleted(channel, incarnation)) return this.#deleted(channel, to, into);
        if (rounds++ % 20 === 10) {
          this.#deps.log.warn(
            `${channelLabel(channel)}: no node that is up holds messages ${next} to ${to}, still trying`,
          );
        }
        await sleep(this.#deps.clock, RETRY_INTERVAL);
        continue;
      }
      const expired = holders.find(({ id, first }) => jumped.has(id) && first > next);
      if (expired !== undefined) {
        await into.expired(expired.first);
        next = expired.first;
        jumped.clear();
        continue;
      }
      const begin = holder?.first ?? to + 1;
      if (begin > next) {
        // A node that has reached `to` lacks only messages that have expired everywhere.
        if (holders.some(({ last }) => last >= to)) await into.expired(begin);
        else this.#reportLost(channel, next, begin - 1);
        next = begin;
      }
      if (holder === undefined) return;
      const end = Math.min(to, holder.last);
      // A node that still claims a message which it did not supply has lost it.
      const lostAt = jumped.has(holder.id) ? next : 0;
      const drained = await this.#drain(holder, channel, incarnation, { from: next, to: end, lostAt }, into);
      if (drained.next > next) failures.clear();
      if (drained.jumped) jumped.add(holder.id);
      else if (drained.next === next) failures.addSilence(holder.id);
      next = drained.next;
    }
  }

  #reportLost(channel: string, from: Sequence, to: Sequence): void {
    const lost = `${channelLabel(channel)}: no node holds messages ${from} to ${to} any more`;
    this.#deps.log.warn(lost);
    this.#deps.lost?.(lost);
  }

  /** A later entry deletes the channel, so its messages are treated as expired. */
  async #deleted(channel: string, to: Sequence, into: MessageSink): Promise<void> {
    this.#deps.log.debug(`${channelLabel(channel)} was deleted since: its messages are not needed`);
    await into.expired(to + 1);
  }

  /** Ends the current fetches and comparisons with {@link Abandoned}. */
  interrupt(): void {
    this.#generation++;
  }

  #isOver(generation: number): boolean {
    return this.#deps.stopped() || generation !== this.#generation;
  }

  async agrees(channel: string, incarnation: number, first: Sequence, last: Sequence): Promise<boolean> {
    const { log, clock } = this.#deps;
    const what = `${channelLabel(channel)}: what the store holds, ${first} to ${last},`;
    const generation = this.#generation;
    for (let rounds = 0; !this.#isOver(generation); rounds++) {
      const { holders, complete, deleted } = await this.#holders(channel, incarnation);
      // The other nodes may be behind this one. The messages that they do have still show whose these are.
      const holder = holders.find((one) => one.last >= last) ?? holders.find((one) => one.last >= first);
      const verdict = holder === undefined
        ? undefined
        : await this.#compare(holder, channel, incarnation, first, Math.min(last, holder.last));
      // Without other nodes, nothing can contradict the store.
      if (verdict ?? this.#deps.client.others.length === 0) {
        log.notice(`${what} is kept: ${verdict === true ? "other nodes hold the same" : "no other node can tell"}`);
        return true;
      }
      if (verdict === false || complete || deleted) {
        log.warn(`${what} is dropped: no other node holds the same`);
        return false;
      }
      if (rounds % 20 === 10) log.warn(`${what} cannot be compared: no node that is up holds as much, still trying`);
      await sleep(clock, RETRY_INTERVAL);
    }
    throw new Abandoned("stopped while comparing messages");
  }

  /** Returns `undefined` if the other node stops replying. */
  async #compare(
    holder: Holder,
    channel: string,
    incarnation: number,
    first: Sequence,
    last: Sequence,
  ): Promise<boolean | undefined> {
    // Messages that are older than everything on other nodes would be evicted next anyway.
    if (holder.first > last) return false;
    for (let next = Math.max(first, holder.first); next <= last;) {
      const request = { what: "digest", channel, incarnation, from: next, to: last, max: DIGEST_BYTES } as const;
      const body = await this.#deps.client.ask(holder.id, request);
      if (typeof body !== "object") return undefined;
      const after = body.number();
      const theirs = body.u32();
      if (after <= next || await this.#ownDigest(channel, next, after - 1) !== theirs) return false;
      next = after;
    }
    return true;
  }

  /** Returns `undefined` for unreadable messages, which match nothing. */
  async #ownDigest(channel: string, from: Sequence, to: Sequence): Promise<number | undefined> {
    try {
      const { next, digest } = await digestOf(this.#deps.replica, channel, from, to, Infinity);
      return next > to ? digest : undefined;
    } catch (error) {
      if (error instanceof StoreFailed && error.code === "corrupt") return undefined;
      throw error;
    }
  }

  /**
   * Fetches one node's messages in order, and returns the next sequence wanted. It returns early if the node stops
   * replying or skips a message (`jumped`). A gap at `lostAt` is accepted as a loss.
   */
  async #drain(
    holder: Holder,
    channel: string,
    incarnation: number,
    { from, to, lostAt }: { readonly from: Sequence; readonly to: Sequence; readonly lostAt: Sequence },
    into: MessageSink,
  ): Promise<{ readonly next: Sequence; readonly jumped: boolean }> {
    const ask = (next: Sequence) =>
      this.#deps.client.ask(holder.id, { what: "messages", channel, incarnation, from: next, to, max: PIECE_BYTES });
    let next = from;
    const mayGoOnAt = (sequence: Sequence): boolean => {
      if (sequence > next && next !== lostAt) return false;
      if (sequence > next) this.#reportLost(channel, next, sequence - 1);
      return true;
    };
    let response = ask(next);
    while (next <= to && !this.#deps.stopped()) {
      const body = await response;
      if (typeof body !== "object") break;
      const after = body.number();
      if (after <= next) break;
      // The next chunk is requested while this one is stored.
      if (after <= to) response = ask(after);
      while (!body.done) {
        const sequence = body.number();
        const bytes = body.block();
        if (!mayGoOnAt(sequence)) return { next, jumped: true };
        into.take(sequence, bytes, 0, bytes.length);
        next = sequence + 1;
      }
      if (!mayGoOnAt(after)) return { next, jumped: true };
      next = after;
      await into.room?.();
    }
    return { next, jumped: false };
  }

  /**
   * Asks which nodes hold part of a channel, whether all members replied, and whether one knows that it was deleted. It
   * returns at the first holder that `suffices`, because the others may be down while a leader waits for this node.
   */
  async #holders(
    channel: string,
    incarnation: number,
    asOf = 0,
    suffices: (holder: Holder) => boolean = () => false,
  ): Promise<{ holders: Holder[]; complete: boolean; deleted: boolean }> {
    const { client } = this.#deps;
    const holders: Holder[] = [];
    // A single node has no one to wait for.
    let complete = true;
    let deleted = false;
    await new Promise<void>((resolve, reject) => {
      const all = client.others.map(async (id) => {
        const body = await client.ask(id, { what: "holding", channel, incarnation, asOf });
        complete &&= body !== undefined;
        deleted ||= body === "deleted";
        if (typeof body !== "object") return;
        const holder = { id, first: body.number(), last: body.number() };
        holders.push(holder);
        if (suffices(holder)) resolve();
      });
      Promise.all(all).then(() => resolve(), reject);
    });
    return { holders, complete, deleted };
  }
}

/** Returns a test for a node that holds these messages and has not failed yet. */
function hasAll(from: Sequence, to: Sequence, failures: Failures): (holder: Holder) => boolean {
  return ({ id, first, last }) => first <= from && last >= to && failures.of(id) === 0;
}

/**
 * Chooses the node to read from next; `failuresOf` counts a node's failures at `next`. A node that has reached `to`
 * lacks only messages that have expired everywhere. Without such a node, all members must reply before a gap is
 * accepted.
 */
function chooseHolder(
  holders: readonly Holder[],
  next: Sequence,
  to: Sequence,
  complete: boolean,
  failuresOf: (id: string) => number,
): Holder | "wait" | undefined {
  const useful = holders.filter((holder) => holder.last >= next && holder.first <= holder.last);
  const covering = useful.filter((holder) => holder.first <= next);
  const furthest = (list: readonly Holder[]) => list.reduce((best, one) => one.last > best.last ? one : best, list[0]!);
  if (covering.length > 0) {
    const fewest = Math.min(...covering.map(({ id }) => failuresOf(id)));
    return furthest(covering.filter(({ id }) => failuresOf(id) === fewest));
  }
  const upToDate = holders.some((holder) => holder.last >= to);
  if (!upToDate && !complete) return "wait";
  if (useful.length === 0) return undefined;
  return useful.reduce((best, one) => one.first < best.first ? one : best, useful[0]!);
}
