/** `channel`: lists and inspects channels, and deletes channels or messages. */
import type { ChannelView, OfflineChannelView } from "../../protocol/administration.ts";
import { jsonOf } from "../../protocol/json/message_json.ts";
import { formatBytes } from "../../protocol/measures.ts";
import type { Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { countOf, type Invocation, operatorCommand, sequenceOf, type Verb } from "./operator_command.ts";
import { messageTable, readMessages } from "./channel_messages.ts";
import { lines, shown, table } from "./table.ts";

type AnyView = ChannelView | OfflineChannelView;

const KNOWS_OFFLINE = { offline: true };

const ls: Verb = {
  name: "ls",
  usage: "",
  summary: "List all channels",
  words: [0, 0],
  async run(call) {
    const responses = await call.askPresent<{ channels: AnyView[] }>("channel.ls", KNOWS_OFFLINE);
    const channels = responses.flatMap((response) => response.channels).sort((a, b) => a.name < b.name ? -1 : 1);
    const rows = channels.map((channel) => {
      const { name, subs_count } = channel;
      if ("offline" in channel) {
        return [name, "offline", channel.stream?.name ?? "", subs_count, formatBytes(channel.memory)];
      }
      const { msgs, bytes, first_seq, last_seq, last_time } = channel;
      return [name, msgs, formatBytes(bytes), first_seq, last_seq, subs_count, last_time];
    });
    const titles = channels.some((channel) => "offline" in channel)
      ? ["CHANNEL", "STATE", "STREAM", "SUBSCRIPTIONS", "MEMORY"]
      : ["CHANNEL", "MESSAGES", "SIZE", "FIRST", "LAST", "SUBSCRIPTIONS", "NEWEST"];
    call.tell(channels, rows.length === 0 ? "there are no channels" : table(titles, rows));
  },
};

const info: Verb = {
  name: "info",
  usage: "<channel>",
  summary: "Show a channel's details",
  words: [1, 1],
  async run(call) {
    const { channel } = await fetchInfo(call);
    const { stream, ...fields } = channel;
    call.tell(channel, lines({ ...fields, ...(stream && { stream: stream.name }) }));
  },
};

const purge: Verb = {
  name: "purge",
  usage: "<channel> (--all | --up-to <sequence> | --older-than <duration>)",
  summary: "Delete messages, e.g. --older-than 24h; keeps the channel, its sequence numbers and its subscriptions",
  options: { "all": "flag", "up-to": "value", "older-than": "value" },
  words: [1, 1],
  async run(call) {
    const { channel, sequence_at } = await look(call, ageOf(call));
    const before = sequence_at ?? endOf(call, channel);
    const { name, incarnation, first_seq, last_seq } = channel;
    if (channel.msgs === 0 || before <= first_seq) {
      return call.tell({ removed: 0 }, `channel ${shown(name)} has no such messages`);
    }
    call.confirm(`Remove messages ${first_seq} to ${before - 1} of channel ${shown(name)}?`);
    const response = await call.admin.ask<{ channel: ChannelView }>("channel.purge", {
      ...{ channel: name, incarnation, last_seq, before },
    });
    if (response.gone === true) throw new CommandFailed(`channel ${shown(name)} was removed meanwhile`);
    const removed = `messages ${first_seq} to ${before - 1} of channel ${shown(name)} are removed`;
    call.tell(response.channel, `${removed}, ${response.channel.msgs} are left`);
  },
};

const rm: Verb = {
  name: "rm",
  usage: "<channel> [--force]",
  summary: "Delete a channel with its messages and durables; --force: even with subscribers, which are not notified",
  options: { force: "flag" },
  words: [1, 1],
  async run(call) {
    const { channel } = await fetchInfo(call);
    const { name, subs_count } = channel;
    const { incarnation, last_seq, msgs }: Partial<ChannelView> = "offline" in channel ? {} : channel;
    call.confirm(`Remove channel ${shown(name)} with ${msgs ?? "all its"} messages and ${subs_count} subscriptions?`);
    const force = call.option("force") !== undefined;
    await call.admin.ask("channel.rm", { channel: name, incarnation, last_seq, force, offline: "offline" in channel });
    call.tell({ removed: name }, `channel ${shown(name)} is removed`);
  },
};

const messages: Verb = {
  name: "messages",
  usage: "<channel> [--from <sequence>] [--count <number>]",
  summary: "Print messages without subscribing: the last ten, or from a sequence; --json prints whole payloads",
  options: { from: "value", count: "value" },
  words: [1, 1],
  async run(call) {
    const { channel } = await look(call);
    const count = countOf(call.option("count") ?? "10");
    const asked = call.option("from");
    const from = asked === undefined ? Math.max(channel.last_seq - count + 1, 1) : sequenceOf(asked);
    const found = await readMessages(call, channel, Math.max(from, channel.first_seq), count);
    const none = `channel ${shown(channel.name)} has no ${
      asked === undefined ? "messages" : `message from ${from} on`
    }`;
    call.tell(found.map(jsonOf), found.length === 0 ? none : messageTable(found));
  },
};

const requeue: Verb = {
  name: "requeue",
  usage: "<channel> [--up-to <sequence>]",
  summary: "Append dead letters to their original channels or streams, where every subscription receives them",
  options: { "up-to": "value" },
  words: [1, 1],
  async run(call) {
    const { channel } = await look(call);
    const { name, incarnation, last_seq } = channel;
    const upTo = call.option("up-to") === undefined ? last_seq : endOf(call, channel) - 1;
    const counts = new Map<string, number>();
    for (let next = Math.max(channel.first_seq, 1); next <= upTo;) {
      const request = { channel: name, incarnation, last_seq, up_to: upTo };
      const response = await call.admin.ask<{ requeued: number; next: Sequence; to?: string }>(
        "channel.requeue",
        request,
      );
      if (response.gone === true) throw new CommandFailed(`channel ${shown(name)} was removed meanwhile`);
      if (response.to !== undefined) counts.set(response.to, (counts.get(response.to) ?? 0) + response.requeued);
      next = response.next;
    }
    const texts = [...counts].map(([to, count]) => `${count} to channel ${shown(to)}`);
    const text = texts.length === 0 ? `channel ${shown(name)} has no dead letters` : `put back: ${texts.join(", ")}`;
    call.tell(Object.fromEntries(counts), text);
  },
};

const verbs = [ls, info, messages, purge, requeue, rm];

export const channel = operatorCommand("channel", "Manage the channels of a running server", verbs);

/** Fetches the channel's current incarnation, so that a command cannot hit a later channel of the same name. */
async function look(call: Invocation, more: object = {}): Promise<{ channel: ChannelView; sequence_at?: Sequence }> {
  return await call.admin.ask("channel.info", { channel: call.words[0], ...more });
}

/** As {@link look}, for a command that also works while the store is offline. */
function fetchInfo(call: Invocation): Promise<{ channel: AnyView }> {
  return look(call, KNOWS_OFFLINE);
}

function ageOf(call: Invocation): { readonly age?: number } {
  const how = ["all", "up-to", "older-than"].filter((name) => call.option(name) !== undefined);
  if (how.length !== 1) throw new CommandFailed("which messages? Say one of --all, --up-to and --older-than", true);
  const age = call.seconds("older-than");
  return age === undefined ? {} : { age };
}

/** Returns the first sequence to retain. */
function endOf(call: Invocation, { name, last_seq }: ChannelView): Sequence {
  const text = call.option("up-to");
  if (text === undefined) return last_seq + 1;
  if (sequenceOf(text) > last_seq) {
    throw new CommandFailed(`channel ${shown(name)} has no message ${text}: the newest one is ${last_seq}`);
  }
  return sequenceOf(text) + 1;
}
