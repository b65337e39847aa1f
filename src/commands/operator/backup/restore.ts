/** `restore`: recreates channels from a backup, under their own names or new ones. */
import type { ChannelView, CopiedSubscription } from "../../../protocol/administration.ts";
import { FileFailed } from "../../../ports/files.ts";
import { BROKER_STREAM } from "../../../protocol/mqtt_names.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";
import { contentsOf } from "./backup_contents.ts";
import { type BackupRecord, type CopiedMessages, readBackup } from "./backup_file.ts";
import { emptyMessages, measure, rowsOf } from "../copied_messages.ts";
import { interruption, type Invocation, singleCommand } from "../operator_command.ts";
import { NO_REPLY } from "../admin_client.ts";
import { Progress } from "../progress.ts";
import { agesOf, isLoaded, type Planned, planRestore } from "./restore_plan.ts";
import { RestoreLost, StreamSender } from "./restore_streams.ts";
import { shown } from "../table.ts";

/** The maximum size of one batch of messages. */
const ROW_BYTES = 512 * 1024;
/** The attempts to load the streams, each of which a leader change ends. */
const STREAM_ATTEMPTS = 3;
/** A run of pending messages takes at most this many bytes in a request. */
const RUN_BYTES = 34;

export const restore = singleCommand({
  name: "restore",
  usage: "<file> [--channels <names>] [--as <name>] [--original-times]",
  summary: "Restore channels and streams with their messages and durables from a file, or from standard input with -",
  details: [
    "  --channels a,b.*  Only these channels: comma-separated names or patterns",
    "  --as copy.*       Restore under a new name; * stands for the original name",
    "  --original-times  Take the ages from the timestamps, even if data then expires because a clock was wrong",
  ],
  options: { channels: "value", as: "value", "original-times": "flag" },
  words: [1, 1],
  async run(call) {
    const source = call.source(call.words[0]!);
    try {
      const open = () => readBackup(source.reader());
      const plan = await planRestore(call, contentsOf(open()));
      const restoring = new Restoring(call, plan, call.admin.newId());
      void call.io.interrupted().then(() => restoring.interrupt());
      await restoring.run(open);
    } finally {
      source.close();
    }
  },
});

/** A channel that is being restored. */
interface Filling {
  readonly plan: Planned;
  readonly incarnation: number;
  last: Sequence;
  /** The channel's next sequence once the command in flight succeeds. */
  next: Sequence;
  /** Another client also publishes to the channel. */
  isShared: boolean;
}

export class Restoring {
  readonly #call: Invocation;
  readonly #plan: ReadonlyMap<string, Planned>;
  readonly #progress: Progress;
  /** The server deletes the plain channels of a job that stalls before its end. */
  readonly #job: string;
  readonly #begun: Filling[] = [];
  /** The channel whose creation is in flight. It may exist although no server has replied. */
  #beginning: string | undefined;
  #sender: StreamSender | undefined;
  #durables = 0;
  #ended = 0;
  #isInterrupted = false;
  /** The broker may have begun to merge the backup's MQTT state, which is not undone. */
  #mayHaveMerged = false;

  constructor(call: Invocation, plan: ReadonlyMap<string, Planned>, job: string) {
    this.#job = job;
    this.#call = call;
    this.#plan = plan;
    const counts = [...plan.values()].map(({ first, last, state }) => state?.messages ?? last - first + 1);
    this.#progress = new Progress(call, counts.reduce((sum, count) => sum + count, 0));
  }

  /** Makes the next step fail, which rolls back the partial restore. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** `open` returns the records of the backup from its beginning. */
  async run(open: () => Iterable<BackupRecord>): Promise<void> {
    try {
      const hasStreams = this.#plan.values().some(isLoaded);
      if (!this.#plan.values().every(isLoaded)) await this.#restoreChannels(open());
      for (let attempt = 1; hasStreams && !await this.#tryStreams(open(), attempt);) attempt++;
      if (!hasStreams) await this.#endJob();
    } catch (error) {
      if (!(error instanceof CommandFailed || error instanceof FileFailed)) throw error;
      const code = error instanceof CommandFailed ? error.code : 1;
      const unsure = code === NO_REPLY && this.#beginning !== undefined ? [this.#beginning] : [];
      throw new CommandFailed(
        `${error.message}; ${await this.#undone(unsure, code !== NO_REPLY || this.#sender === undefined)}`,
        false,
        code,
      );
    }
    const { done: messages } = this.#progress;
    const restored = { channels: this.#plan.size, messages, durables: this.#durables };
    const left = this.#ended === 0 ? "" : `; ${this.#ended} subscriptions were not durable, and ended with the others`;
    this.#call.tell(
      restored,
      `restored: ${restored.channels} channels, ${messages} messages, ${this.#durables} durables${left}`,
    );
  }

  async #restoreChannels(records: Iterable<BackupRecord>): Promise<void> {
    let present: Filling | undefined;
    for (const record of records) {
      if (record.kind === "messages" && present !== undefined) await this.#append(present, record.value);
      if (record.kind !== "channel" && record.kind !== "end") continue;
      if (present !== undefined) await this.#finish(present);
      const planned = record.kind === "channel" ? this.#plan.get(record.value.name) : undefined;
      present = planned === undefined || isLoaded(planned) ? undefined : await this.#begin(planned);
    }
  }

  /** Returns `false` if a leader change has interrupted the attempt and nothing is left of it. */
  async #tryStreams(records: Iterable<BackupRecord>, attempt: number): Promise<boolean> {
    const [channels, messages, durables, ended] = [
      this.#begun.length,
      this.#progress.done,
      this.#durables,
      this.#ended,
    ];
    try {
      await this.#restoreStreams(records);
      return true;
    } catch (error) {
      if (!(error instanceof RestoreLost) || attempt === STREAM_ATTEMPTS) throw error;
      if ((await this.#remove(this.#begun.slice(channels), true)).length > 0) throw error;
      this.#call.report(`${error.message}: loading the streams again\n`);
      [this.#begun.length, this.#progress.done, this.#durables, this.#ended] = [channels, messages, durables, ended];
      return false;
    }
  }

  async #restoreStreams(records: Iterable<BackupRecord>): Promise<void> {
    const { admin, clock } = this.#call;
    const sender = this.#sender = new StreamSender(admin, { job: this.#job, restore: admin.newId() }, () => {
      if (this.#isInterrupted) throw interruption();
    });
    let present: Planned | undefined;
    for (const record of records) {
      if (record.kind === "channel" || record.kind === "end") {
        if (present !== undefined) await this.#endStream(sender, present);
        const planned = record.kind === "channel" ? this.#plan.get(record.value.name) : undefined;
        present = planned !== undefined && isLoaded(planned) ? planned : undefined;
        if (present !== undefined) await sender.begin(present, clock.wall());
      } else if (present === undefined) continue;
      else if (record.kind === "ids") await sender.add(present, record);
      else if (record.kind === "sparse" || (record.kind === "messages" && record.value.first >= present.first)) {
        await sender.add(present, record);
        this.#progress.add(measure(record.kind === "sparse" ? record.value : record.value.bytes).filled);
      }
    }
    await this.#endJob();
    this.#mayHaveMerged ||= this.#plan.values().some(({ stream }) => stream?.name === BROKER_STREAM);
    await sender.finish();
    // The loader has restored the consumers. A stream refuses STAN subscriptions until it is visible.
    for (const filling of this.#begun.filter(({ plan }) => isLoaded(plan))) {
      for (const subscription of filling.plan.subscriptions) {
        if (subscription.consumer !== undefined) this.#durables += Number(subscription.is_durable);
        else if (subscription.is_durable) await this.#restoreDurable(filling, subscription);
        else this.#ended++;
      }
    }
  }

  async #endJob(): Promise<void> {
    const { admin } = this.#call;
    const plain = this.#begun.filter(({ plan }) => !isLoaded(plan)).map(({ plan }) => plan.target);
    if (plain.length === 0) return;
    await admin.askAllThatKnow("restore.job", { job: this.#job, end: true }, plain);
    const responses = await admin.askAll<{ channels: ChannelView[] }>("channel.ls", {}, plain);
    const present = new Set(responses.flatMap(({ channels }) => channels.map(({ name }) => name)));
    const missing = plain.find((name) => !present.has(name));
    if (missing !== undefined) throw new CommandFailed(`channel ${shown(missing)} was removed meanwhile`);
  }

  async #endStream(sender: StreamSender, plan: Planned): Promise<void> {
    const { channel: target, incarnation } = await sender.end(plan);
    this.#begun.push({ plan: { ...plan, target }, incarnation, last: plan.last, next: plan.last, isShared: false });
  }

  async #begin(plan: Planned): Promise<Filling> {
    if (this.#isInterrupted) throw interruption();
    const { first, last, target, method, stream } = plan;
    // A store derives a channel's last sequence from its messages.
    const after = first > last ? Math.max(0, last - 1) : first - 1;
    this.#beginning = target;
    const { incarnation } = await this.#call.admin.ask<{ incarnation: number }>("restore.channel", {
      ...{ channel: target, after, job: this.#job },
      ...(method === "replay" && { stream: JSON.stringify(stream) }),
    });
    this.#beginning = undefined;
    const filling = { plan, incarnation, last: after, next: after, isShared: false };
    this.#begun.push(filling);
    return filling;
  }

  /** Skips messages before the channel's first sequence. */
  async #append(filling: Filling, { first, bytes }: CopiedMessages): Promise<void> {
    if (first < filling.plan.first) return;
    const { admin, clock } = this.#call;
    const agesUpTo = (last: Sequence) => agesOf(filling.plan, clock.wall(), filling.last + 1, last);
    const size = Math.min(ROW_BYTES, admin.maxPayloadFor({ ...this.#seen(filling), ...agesUpTo(filling.plan.last) }));
    for (const { count, row } of rowsOf(bytes, size)) {
      filling.next = filling.last + count;
      await this.#ask(filling, "restore.messages", agesUpTo(filling.next), row);
      filling.last = filling.next;
      this.#progress.add(count);
    }
  }

  async #finish(filling: Filling): Promise<void> {
    const { last, subscriptions } = filling.plan;
    if (filling.last < last) {
      filling.next = last;
      await this.#ask(filling, "restore.messages", {}, emptyMessages(1));
      filling.last = last;
      await this.#ask(filling, "channel.purge", { before: last + 1 });
    }
    for (const subscription of subscriptions) {
      if (subscription.is_durable) await this.#restoreDurable(filling, subscription);
      else this.#ended++;
    }
  }

  /** A long list of pending messages takes several commands, each of which leaves a position that skips nothing. */
  async #restoreDurable(filling: Filling, subscription: CopiedSubscription): Promise<void> {
    const { client_id, queue_name, consumer, pending, ...rest } = subscription;
    const durable = {
      ...rest,
      ...(client_id === "" ? {} : { client_id }),
      ...(queue_name === "" ? {} : { queue_name }),
    };
    const attached = consumer !== undefined && filling.plan.method === "replay" &&
      { consumer: consumer.name, group: consumer.group, config: JSON.stringify(consumer.config) };
    const space = pending.length === 0
      ? 0
      : this.#call.admin.maxPayloadFor({ ...durable, ...attached, ...this.#seen(filling), pending: [] });
    const most = 2 * Math.max(1, Math.floor(space / RUN_BYTES));
    for (let at = 0; at === 0 || at < pending.length; at += most) {
      const runs = pending.slice(at, at + most);
      const end = at + most < pending.length ? { last_sent: runs.at(-1) } : attached;
      await this.#ask(filling, "restore.durable", { ...durable, pending: runs, ...end });
    }
    this.#durables++;
  }

  #seen({ plan: { target }, incarnation, last }: Filling): object {
    return { channel: target, incarnation, last_seq: last, job: this.#job };
  }

  async #ask(
    filling: Filling,
    what: "restore.messages" | "restore.durable" | "channel.purge",
    more: object,
    bytes?: Uint8Array,
  ): Promise<void> {
    if (this.#isInterrupted) throw interruption();
    const response = await this.#call.admin.ask<{ shared_since?: Sequence }>(
      what,
      { ...more, ...this.#seen(filling) },
      bytes,
    );
    const name = `channel ${shown(filling.plan.target)}`;
    if (response.gone === true) {
      throw isLoaded(filling.plan) ? new RestoreLost() : new CommandFailed(`${name} was removed meanwhile`);
    }
    filling.isShared = response.shared_since !== undefined;
    if (filling.isShared) throw new CommandFailed(`somebody else publishes to ${name}`);
  }

  async #undone(unsure: readonly string[], hasReply: boolean): Promise<string> {
    try {
      if (hasReply) await this.#sender?.abort();
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      hasReply = error.code !== NO_REPLY;
    }
    const left = [...await this.#remove(this.#begun, hasReply), ...unsure];
    if (left.length === 0 && this.#mayHaveMerged) return "some MQTT messages may be restored: repeat the command";
    if (left.length === 0) return "nothing was changed";
    return `what there is of ${left.map(shown).join(", ")} stays: remove it with "channel rm"`;
  }

  /** Deletes the channels that no client uses, for as long as a server replies. Returns the names of the others. */
  async #remove(fillings: readonly Filling[], hasReply: boolean): Promise<string[]> {
    const left: string[] = [];
    for (const filling of fillings) {
      try {
        if (hasReply && await this.#isOurs(filling)) await this.#call.admin.ask("channel.rm", this.#seen(filling));
        else left.push(filling.plan.target);
      } catch (error) {
        if (!(error instanceof CommandFailed)) throw error;
        hasReply = error.code !== NO_REPLY;
        left.push(filling.plan.target);
      }
    }
    return left;
  }

  /** Returns whether no other client has published to the channel. */
  async #isOurs(filling: Filling): Promise<boolean> {
    if (filling.isShared) return false;
    const { channel } = await this.#call.admin.ask<{ channel?: ChannelView }>("channel.info", this.#seen(filling));
    return channel === undefined || channel.last_seq <= filling.next;
  }
}
