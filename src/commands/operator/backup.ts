/** `backup`: writes a point-in-time copy of a running server's channels to a file. */
import { sleep } from "../../ports/clock.ts";
import type { CopiedChannel, CopiedSubscription } from "../../protocol/administration.ts";
import { formatBytes } from "../../protocol/measures.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { BackupWriter } from "./backup_file.ts";
import { checkChoice, choiceOf } from "./channel_choice.ts";
import { emptyMessages } from "./copied_messages.ts";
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
    const responses = await call.admin.askAll<{ items: (CopiedChannel | CopiedSubscription)[]; omits_accounts?: true }>(
      "backup.state",
      { channels },
      channels,
    );
    const items = responses.flatMap((response) => response.items);
    checkChoice(channels, items.flatMap((item) => item.kind === "channel" ? [item.name] : []));
    const target = call.target(path);
    let lost: number;
    try {
      const copying = new Copying(call, new BackupWriter((bytes) => target.write(bytes)), items);
      const copied = await Promise.race([copying.run(items), call.interruption()]);
      target.finish();
      lost = copying.lost;
      if (path === "-") call.report(`${copying.told}\n`);
      else call.tell(copied, copying.told);
    } catch (error) {
      target.abandon();
      throw error;
    }
    const omitsAccounts = responses.some((response) => response.omits_accounts === true);
    if (lost === 0 && !omitsAccounts) return;
    if (lost === 0) throw new CommandFailed(OTHER_ACCOUNTS, false, INCOMPLETE);
    if (omitsAccounts) call.report(`${OTHER_ACCOUNTS}\n`);
    const those = lost === 1 ? "1 message is" : `${lost} messages are`;
    throw new CommandFailed(`${those} lost, and empty in the backup; all others are in it`, false, INCOMPLETE);
  },
});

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
  #channels = 0;
  /** The number of messages that are missing although no operator or limit removed them. */
  lost = 0;
  #pause: Millis = 0;

  constructor(call: Invocation, writer: BackupWriter, items: readonly (CopiedChannel | CopiedSubscription)[]) {
    this.#call = call;
    this.#writer = writer;
    const counts = items.map((item) => item.kind === "channel" ? item.last_seq - item.first_seq + 1 : 0);
    this.#progress = new Progress(call, counts.reduce((sum, count) => sum + count, 0));
  }

  /** Returns the totals of what was copied. */
  async run(items: readonly (CopiedChannel | CopiedSubscription)[]): Promise<object> {
    const { clock, admin: { clusterId } } = this.#call;
    const time = new Date(Number(clock.wall() / 1_000_000n)).toISOString();
    this.#writer.add({ kind: "head", value: { cluster_id: clusterId, time } });
    for (let i = 0; i < items.length;) {
      const channel = items[i++] as CopiedChannel;
      this.#writer.add({ kind: "channel", value: channel });
      for (let item = items[i]; item?.kind === "subscription"; item = items[++i]) {
        this.#writer.add({ kind: "subscription", value: item });
      }
      await this.#copyMessages(channel);
    }
    const end = { channels: this.#channels, messages: this.#progress.done };
    this.#writer.add({ kind: "end", value: end });
    return { ...end, bytes: this.#writer.bytes };
  }

  get told(): string {
    const messages = this.#progress.done;
    return `copied: ${this.#channels} channels, ${messages} messages, ${formatBytes(this.#writer.bytes)}`;
  }

  async #copyMessages({ name, incarnation, first_seq, last_seq }: CopiedChannel): Promise<void> {
    const { clock } = this.#call;
    for (let from: Sequence = first_seq; from <= last_seq;) {
      const asked = clock.now();
      const response = await this.#call.admin.ask<Piece>("backup.read", {
        ...{ channel: name, incarnation, last_seq, from, to: last_seq },
      });
      const took = clock.now() - asked;
      if (response.gone === true) {
        this.#call.report(`channel ${shown(name)} was removed meanwhile: it is not in the backup\n`);
        return this.#writer.add({ kind: "removed", value: {} });
      }
      const { first, next, begins, busy, bytes } = response;
      this.#fill(name, Math.max(from, begins), first);
      if (next > first) this.#writer.add({ kind: "messages", value: { first, bytes } });
      this.#progress.add(next - first);
      from = next;
      if (this.#call.option("fast") === undefined) {
        const share = Math.min(1, bytes.length / FULL_PIECE);
        await this.#throttle(Math.max(busy, took * share));
      }
    }
    this.#channels++;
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
