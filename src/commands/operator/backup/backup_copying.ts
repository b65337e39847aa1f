/**
 * One attempt of `backup`: copies the messages of one instant. Invariant: every message of an indexed stream and the
 * newest message of every other channel is copied, or counted as lost, or named in `omissions`.
 */
import { sleep } from "../../../ports/clock.ts";
import type { CopiedChannel, CopiedSubscription } from "../../../protocol/administration.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { AdminReply } from "../admin_client.ts";
import { type BackupEnd, BackupWriter } from "./backup_file.ts";
import { BackupThrottle, type Read } from "./backup_throttle.ts";
import { emptyMessages, measure } from "../copied_messages.ts";
import type { Invocation } from "../operator_command.ts";
import { Progress } from "../progress.ts";
import { shown } from "../table.ts";

/** The number of placeholders for lost messages in one record. */
const LOST_AT_ONCE = 100_000;

export type Item = CopiedChannel | CopiedSubscription;

interface SparsePiece extends Read {
  readonly next: Sequence;
  readonly lost: number;
}

interface Piece extends Read {
  readonly first: Sequence;
  readonly next: Sequence;
  readonly begins: Sequence;
  /** The channel's last sequence now. Releases before 1.6.0 report neither this nor `max_age`. */
  readonly last?: Sequence;
  readonly max_age?: Millis;
}

export interface Attempt {
  readonly items: readonly Item[];
  /** The id under which the server keeps the messages of the instant that `items` describe. */
  readonly snapshot: string | undefined;
  readonly isThrottled: boolean;
  /** The last attempt copies what is left of every channel. An earlier one ends at the first omission. */
  readonly isLast: boolean;
}

export interface Totals extends BackupEnd {
  readonly bytes: number;
}

export class Copying {
  readonly #call: Invocation;
  readonly #writer: BackupWriter;
  readonly #progress: Progress;
  readonly #attempt: Attempt;
  readonly #throttle: BackupThrottle | undefined;
  readonly #begun: Millis;
  #channels = 0;
  /** The indexed streams that were copied since the last read. The next read tells the server to release them. */
  readonly #copied: string[] = [];
  /** What the backup lacks because it was removed during the copy. Another attempt can have it. */
  readonly omissions: string[] = [];
  /** The number of messages that are missing although no operator or limit removed them. */
  lost = 0;

  constructor(call: Invocation, write: (bytes: Uint8Array) => void, attempt: Attempt) {
    const { items, isThrottled } = attempt;
    this.#attempt = attempt;
    this.#call = call;
    this.#begun = call.clock.now();
    this.#throttle = isThrottled ? new BackupThrottle(this.#begun) : undefined;
    const hasStreams = items.some((item) => item.kind === "channel" && item.state !== undefined);
    this.#writer = new BackupWriter(write, hasStreams ? 2 : 1);
    const counts = items.map((item) =>
      item.kind === "channel" ? item.state?.messages ?? item.last_seq - item.first_seq + 1 : 0
    );
    this.#progress = new Progress(call, counts.reduce((sum, count) => sum + count, 0));
  }

  /** Returns `undefined` if the attempt was given up. */
  async run(): Promise<Totals | undefined> {
    const { items } = this.#attempt;
    const removed: string[] = [];
    const { clock, admin: { clusterId } } = this.#call;
    const time = new Date(Number(clock.wall() / 1_000_000n)).toISOString();
    this.#writer.add({ kind: "head", value: { cluster_id: clusterId, time } });
    for (let i = 0; i < items.length && !this.#isGivenUp;) {
      const channel = items[i++] as CopiedChannel;
      this.#writer.add({ kind: "channel", value: channel });
      for (let item = items[i]; item?.kind === "subscription"; item = items[++i]) {
        this.#writer.add({ kind: "subscription", value: item });
      }
      const isPresent = (channel.state === undefined || await this.#copyIds(channel)) &&
        await (channel.state?.indexed ? this.#copySparse(channel) : this.#copyMessages(channel));
      if (isPresent) this.#channels++;
      else {
        this.#call.report(`channel ${shown(channel.name)} was removed meanwhile: it is not in the backup\n`);
        this.#writer.add({ kind: "removed", value: {} });
        removed.push(channel.name);
      }
    }
    if (removed.length > 0) await this.#checkRemoved(removed);
    if (this.#isGivenUp) return void this.#writer.add({ kind: "abandoned", value: {} });
    const end = { channels: this.#channels, messages: this.#progress.done };
    this.#writer.add({ kind: "end", value: end });
    return { ...end, bytes: this.#writer.bytes };
  }

  get #isGivenUp(): boolean {
    return this.omissions.length > 0 && !this.#attempt.isLast;
  }

  /** A channel that was removed and created again has current values. */
  async #checkRemoved(channels: readonly string[]): Promise<void> {
    const responses = await this.#call.admin.askAll<{ items: Item[] }>("backup.state", { channels }, channels);
    for (const item of responses.flatMap(({ items }) => items)) {
      if (item.kind !== "channel" || !channels.includes(item.name)) continue;
      this.omissions.push(`channel ${shown(item.name)} was removed and created again before it was copied`);
    }
  }

  /** Returns `false` if the channel was removed, as the following methods do. */
  async #copyIds({ name: channel, incarnation, last_seq }: CopiedChannel): Promise<boolean> {
    for (let after = 0; after < last_seq;) {
      const { gone, next, bytes } = await this.#call.admin.ask<{ next: Sequence; bytes: Uint8Array }>("backup.ids", {
        ...{ channel, incarnation, last_seq, after },
      });
      if (gone === true) return false;
      this.#writer.add({ kind: "ids", value: bytes });
      after = next;
    }
    return true;
  }

  async #copyMessages(channel: CopiedChannel): Promise<boolean> {
    const { name, first_seq, last_seq, state } = channel;
    const before = this.#progress.done;
    for (let from: Sequence = first_seq; from <= last_seq;) {
      const response = await this.#read<Piece>(channel, from, { exact: state !== undefined });
      if (response.gone === true) return false;
      const { first, next, begins, bytes } = response;
      this.#fill(name, Math.max(from, begins), first);
      if (next > first) this.#writer.add({ kind: "messages", value: { first, bytes } });
      this.#progress.add(state === undefined ? next - first : measure(bytes).filled);
      from = next;
      const isEmptied = begins > last_seq ||
        (state !== undefined && state.messages > 0 && this.#progress.done === before);
      if (from > last_seq && isEmptied && this.#isReplaced(channel, response)) {
        this.omissions.push(
          `channel ${shown(name)}: newer messages replaced all of its messages before they were copied`,
        );
      }
    }
    return true;
  }

  /**
   * A channel's current value is its newest message, so the eviction of older ones is no omission. Neither is a message
   * that a restore would let expire at once.
   */
  #isReplaced({ last_seq }: CopiedChannel, { begins, last = 0, max_age = 0 }: Piece): boolean {
    return last > last_seq && begins <= last && (max_age <= 0 || this.#call.clock.now() - this.#begun < max_age);
  }

  async #copySparse(channel: CopiedChannel): Promise<boolean> {
    const { name, first_seq, last_seq, state } = channel;
    let [left, lost] = [state?.messages ?? 0, 0];
    for (let from: Sequence = first_seq; from <= last_seq && left > 0;) {
      const response = await this.#read<SparsePiece>(channel, from, { sparse: true });
      if (response.gone === true) return false;
      const { count } = measure(response.bytes);
      if (count > 0) this.#writer.add({ kind: "sparse", value: response.bytes });
      this.#progress.add(count);
      left -= count + response.lost;
      lost += response.lost;
      from = response.next;
    }
    if (state?.messages !== 0) this.#copied.push(name);
    this.lost += lost;
    if (lost > 0) this.#call.report(`channel ${shown(name)}: ${lost} messages are lost: the server's log says why\n`);
    // What replaced such a message is newer than the backup, so the backup has neither of the two.
    if (left > 0) {
      this.omissions.push(`channel ${shown(name)}: ${left} of its messages were removed before they were copied`);
    }
    return true;
  }

  async #read<T extends Read>(
    { name: channel, incarnation, last_seq }: CopiedChannel,
    from: Sequence,
    more: object,
  ): Promise<AdminReply<T>> {
    const { clock, admin } = this.#call;
    const asked = clock.now();
    const range = { channel, incarnation, last_seq, from, to: last_seq, snapshot: this.#attempt.snapshot };
    const response = await admin.ask<T>("backup.read", { ...range, copied: this.#copied.splice(0), ...more });
    const pause = response.gone === true ? 0 : this.#throttle?.pauseAfter(response, asked, clock.now()) ?? 0;
    if (pause > 0) await sleep(clock, pause);
    return response;
  }

  /** Writes placeholders for lost messages, so that their sequences stay in use. */
  #fill(channel: string, from: Sequence, to: Sequence): void {
    if (from >= to) return;
    this.lost += to - from;
    const which = from + 1 === to ? `message ${from} is` : `messages ${from} to ${to - 1} are`;
    this.#call.report(`channel ${shown(channel)}: ${which} lost: the server's log says why\n`);
    for (let first = from, count; first < to; first += count) {
      count = Math.min(LOST_AT_ONCE, to - first);
      this.#writer.add({ kind: "messages", value: { first, bytes: emptyMessages(count) } });
    }
  }
}
