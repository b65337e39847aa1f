/** `backup`: writes a point-in-time copy of a running server's channels to a file. */
import { sleep } from "../../ports/clock.ts";
import type { CopiedChannel, CopiedPiece, CopiedSubscription } from "../../protocol/administration.ts";
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import { formatBytes } from "../../protocol/measures.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { type AdminReply, NO_REPLY } from "./admin_client.ts";
import { BackupWriter } from "./backup_file.ts";
import { checkChoice, choiceOf } from "./channel_choice.ts";
import { emptyMessages, measure } from "./copied_messages.ts";
import { type Invocation, singleCommand } from "./operator_command.ts";
import { Progress } from "./progress.ts";
import { shown } from "./table.ts";

/** The duty cycle of a throttled backup. */
const BUSY_SHARE = 0.05;
/** A reply of this size delays publishers while it is in flight. */
const FULL_PIECE = 256 * 1024;
/** Shorter pauses are accumulated. */
const PAUSE_MIN: Millis = 5;
/** The exit code if the backup lacks messages. */
const INCOMPLETE = 3;
const OTHER_ACCOUNTS = "the streams of other accounts are not in the backup: log in to the system account to include " +
  'them, or say --channels ">" to back up this account only';
/** The number of placeholders for lost messages in one record. */
const LOST_AT_ONCE = 100_000;

export const backup = singleCommand({
  name: "backup",
  usage: "<file> [--channels <names>] [--fast]",
  summary: "Back up a running server's channels, streams and subscriptions to a new file, or to standard output with -",
  details: [
    "  --channels a,b.*  Only these channels: comma-separated names or patterns",
    "  --fast            Do not throttle; this can delay publishers",
    "If some messages are lost or unreadable, the backup contains all others and the exit code is 3.",
    "It is also 3 if streams of other accounts are omitted; log in to the system account to include them.",
  ],
  options: { channels: "value", fast: "flag" },
  words: [1, 1],
  async run(call) {
    const path = call.words[0]!;
    const channels = choiceOf(call.option("channels"));
    const responses = await call.admin.askAll<Described>("backup.state", { channels, exact: true }, channels);
    // Only a server without partitioning has streams.
    const snapshot = responses.find((response) => response.snapshot !== undefined)?.snapshot;
    const all = wholeItems(responses.flatMap((response) => response.items));
    const items = all.filter((item) => item.kind !== "unread");
    const problems = all.flatMap((item) => item.kind === "unread" ? [unread(item.name)] : []);
    let isAnswered = true;
    try {
      checkChoice(channels, all.flatMap((item) => item.kind === "subscription" ? [] : [item.name]));
      problems.push(...await write(call, path, items, snapshot));
    } catch (error) {
      isAnswered = !(error instanceof CommandFailed && error.code === NO_REPLY);
      throw error;
    } finally {
      if (snapshot !== undefined && isAnswered) await release(call, snapshot);
    }
    if (responses.some((response) => response.omits_accounts === true)) problems.unshift(OTHER_ACCOUNTS);
    const last = problems.pop();
    for (const problem of problems) call.report(`${problem}\n`);
    if (last !== undefined) throw new CommandFailed(last, false, INCOMPLETE);
  },
});

type Item = CopiedChannel | CopiedSubscription;
/** A stream whose index the server has not rebuilt. */
type Unread = { readonly kind: "unread"; readonly name: string };

interface Described {
  readonly items: readonly (Item | Unread | CopiedPiece)[];
  readonly omits_accounts?: true;
  /** The id under which the server keeps the messages of this instant. */
  readonly snapshot?: string;
}

function wholeItems(items: Described["items"]): (Item | Unread)[] {
  let text = "";
  return items.flatMap((item) => {
    if (item.kind !== "piece") return [item];
    text += item.text;
    if (item.more) return [];
    const whole = JSON.parse(text) as Item;
    text = "";
    return [whole];
  });
}

function unread(channel: string): string {
  return `the stream in channel ${
    shown(channel)
  } is not in the backup, because the server has not read it: start it with -js`;
}

/** Returns what the backup lacks. */
async function write(call: Invocation, path: string, items: readonly Item[], snapshot?: string): Promise<string[]> {
  const target = call.target(path);
  try {
    const version = items.some((item) => item.kind === "channel" && item.state !== undefined) ? 2 : 1;
    const copying = new Copying(call, new BackupWriter((bytes) => target.write(bytes), version), items, snapshot);
    const copied = await Promise.race([copying.run(items), call.interruption()]);
    target.finish();
    if (path === "-") call.report(`${copying.told}\n`);
    else call.tell(copied, copying.told);
    const { lost, problems } = copying;
    const those = lost === 1 ? "1 message is" : `${lost} messages are`;
    return lost === 0 ? problems : [...problems, `${those} lost, and empty in the backup; all others are in it`];
  } catch (error) {
    target.abandon();
    throw error;
  }
}

async function release(call: Invocation, snapshot: string): Promise<void> {
  try {
    await call.admin.ask("backup.release", { snapshot });
  } catch (error) {
    // The server releases the snapshot after a minute anyway.
    if (!(error instanceof CommandFailed)) throw error;
  }
}

interface SparsePiece {
  readonly next: Sequence;
  readonly lost: number;
  readonly is_pinned: boolean;
  readonly busy: Millis;
  readonly bytes: Uint8Array;
}

interface Piece {
  readonly first: Sequence;
  readonly next: Sequence;
  readonly begins: Sequence;
  /** Milliseconds. */
  readonly busy: number;
  readonly bytes: Uint8Array;
}

class Copying {
  readonly #call: Invocation;
  readonly #writer: BackupWriter;
  readonly #progress: Progress;
  readonly #snapshot: string | undefined;
  #channels = 0;
  readonly problems: string[] = [];
  /** The number of messages that are missing although no operator or limit removed them. */
  lost = 0;
  #pause: Millis = 0;

  constructor(call: Invocation, writer: BackupWriter, items: readonly Item[], snapshot: string | undefined) {
    this.#snapshot = snapshot;
    this.#call = call;
    this.#writer = writer;
    const counts = items.map((item) =>
      item.kind === "channel" ? item.state?.messages ?? item.last_seq - item.first_seq + 1 : 0
    );
    this.#progress = new Progress(call, counts.reduce((sum, count) => sum + count, 0));
  }

  /** Returns the totals of what was copied. */
  async run(items: readonly Item[]): Promise<object> {
    const { clock, admin: { clusterId } } = this.#call;
    const time = new Date(Number(clock.wall() / 1_000_000n)).toISOString();
    this.#writer.add({ kind: "head", value: { cluster_id: clusterId, time } });
    for (let i = 0; i < items.length;) {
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
      }
    }
    const end = { channels: this.#channels, messages: this.#progress.done };
    this.#writer.add({ kind: "end", value: end });
    return { ...end, bytes: this.#writer.bytes };
  }

  get told(): string {
    const messages = this.#progress.done;
    return `copied: ${this.#channels} channels, ${messages} messages, ${formatBytes(this.#writer.bytes)}`;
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
    for (let from: Sequence = first_seq; from <= last_seq;) {
      const response = await this.#read<Piece>(channel, from, { exact: state !== undefined });
      if (response.gone === true) return false;
      const { first, next, begins, bytes } = response;
      this.#fill(name, Math.max(from, begins), first);
      if (next > first) this.#writer.add({ kind: "messages", value: { first, bytes } });
      this.#progress.add(state === undefined ? next - first : measure(bytes).filled);
      from = next;
    }
    return true;
  }

  async #copySparse(channel: CopiedChannel): Promise<boolean> {
    const { name, first_seq, last_seq, state, stream } = channel;
    let [left, lost, isPinned] = [state?.messages ?? 0, 0, true];
    for (let from: Sequence = first_seq; from <= last_seq && left > 0;) {
      const response = await this.#read<SparsePiece>(channel, from, { sparse: true });
      if (response.gone === true) return false;
      const { count } = measure(response.bytes);
      if (count > 0) this.#writer.add({ kind: "sparse", value: response.bytes });
      this.#progress.add(count);
      left -= count + response.lost;
      lost += response.lost;
      isPinned &&= response.is_pinned;
      from = response.next;
    }
    this.lost += lost;
    if (lost > 0) this.#call.report(`channel ${shown(name)}: ${lost} messages are lost: the server's log says why\n`);
    if (left <= 0) return true;
    const { max_msgs_per_subject: history, allow_rollup_hdrs: rollsUp } = stream as StreamConfig;
    const text = `channel ${shown(name)}: ${left} messages were removed before they were copied`;
    // A subject whose message was replaced is in the backup with neither of the two.
    if (!isPinned && (history > 0 || rollsUp)) {
      this.problems.push(`${text}, so keys may be missing: repeat with --fast`);
    } else this.#call.report(`${text}\n`);
    return true;
  }

  async #read<T extends { busy: Millis; bytes: Uint8Array }>(
    { name: channel, incarnation, last_seq }: CopiedChannel,
    from: Sequence,
    more: object,
  ): Promise<AdminReply<T>> {
    const { clock, admin } = this.#call;
    const asked = clock.now();
    const range = { channel, incarnation, last_seq, from, to: last_seq, snapshot: this.#snapshot };
    const response = await admin.ask<T>("backup.read", { ...range, ...more });
    if (response.gone !== true && this.#call.option("fast") === undefined) {
      const share = Math.min(1, response.bytes.length / FULL_PIECE);
      await this.#throttle(Math.max(response.busy, (clock.now() - asked) * share));
    }
    return response;
  }

  /** Pauses in proportion to the time that the server was busy. */
  async #throttle(busy: Millis): Promise<void> {
    this.#pause += busy * (1 / BUSY_SHARE - 1);
    if (this.#pause < PAUSE_MIN) return;
    const pause = this.#pause;
    this.#pause = 0;
    await sleep(this.#call.clock, pause);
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
