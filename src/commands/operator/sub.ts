/** `sub`: lists, inspects, deletes and repositions subscriptions. */
import type { ChannelView, SubscriptionView } from "../../protocol/administration.ts";
import type { Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { type Invocation, operatorCommand, sequenceOf, type Verb } from "./operator_command.ts";
import { lines, shown, table } from "./table.ts";

const WHICH = "<channel> <number or name>";

const ls: Verb = {
  name: "ls",
  usage: "[<channel>]",
  summary: "List subscriptions with their undelivered (WAITING) and unacknowledged messages",
  words: [0, 1],
  async run(call) {
    const [channel] = call.words;
    type Listed = { subscriptions: SubscriptionView[] };
    const responses = channel === undefined
      ? await call.askPresent<Listed>("sub.ls", {})
      : [await call.admin.ask<Listed>("sub.ls", { channel })];
    const subscriptions = responses.flatMap((response) => response.subscriptions)
      .sort((a, b) => a.channel === b.channel ? a.id - b.id : a.channel < b.channel ? -1 : 1);
    const rows = subscriptions.map((each) => [
      ...[each.channel, each.id, each.client_id, each.queue_name || each.durable_name, kindOf(each)],
      ...[each.last_sent, each.condition.undelivered, each.pending_count, each.condition.state],
    ]);
    const titles = ["CHANNEL", "NUMBER", "CLIENT", "NAME", "KIND", "SENT", "WAITING", "UNACKNOWLEDGED", "STATE"];
    call.tell(subscriptions, rows.length === 0 ? "there are no subscriptions" : table(titles, rows));
  },
};

function kindOf({ is_durable, is_offline, queue_name, consumer }: SubscriptionView): string {
  const kind = [...is_durable ? ["durable"] : [], ...queue_name === "" ? [] : ["queue"]].join(" ") || "plain";
  if (consumer !== undefined) return `${kind}, JetStream`;
  return is_offline ? `${kind}, offline` : kind;
}

const info: Verb = {
  name: "info",
  usage: WHICH,
  summary: "Show a subscription's details and why it is stalled; select it by number, durable name or queue group",
  words: [2, 2],
  async run(call) {
    const { subscriptions } = await look(call);
    call.tell(subscriptions, subscriptions.map(textOf).join("\n\n"));
  },
};

function textOf({ condition: { state, reason, undelivered }, ...rest }: SubscriptionView): string {
  return lines({ ...rest, undelivered_count: undelivered, state, reason });
}

const rm: Verb = {
  name: "rm",
  usage: WHICH,
  summary: "Delete a subscription, or a whole queue group by name; its clients are not notified",
  words: [2, 2],
  async run(call) {
    const { channel, subscriptions } = await look(call);
    call.confirm(`Remove ${nameOf(subscriptions)} of channel ${shown(channel.name)}?`);
    await call.admin.ask("sub.rm", { ...seen(channel), ids: subscriptions.map(({ id }) => id) });
    const text = `${nameOf(subscriptions)} of channel ${shown(channel.name)} is removed`;
    call.tell({ removed: subscriptions.map(({ id }) => id) }, text);
  },
};

const reset: Verb = {
  name: "reset",
  usage: `${WHICH} (--sequence <number> | --time <time> | --ago <duration> | --all | --new)`,
  summary:
    "Move a subscription or its queue group to another position; repeated messages are not marked as redelivered",
  options: { "sequence": "value", "time": "value", "ago": "value", "all": "flag", "new": "flag" },
  words: [2, 2],
  async run(call) {
    const wanted = ["sequence", "time", "ago", "all", "new"].filter((name) => call.option(name) !== undefined);
    if (wanted.length !== 1) {
      throw new CommandFailed("from where? Say one of --sequence, --time, --ago, --all and --new", true);
    }
    const { channel, subscriptions, sequence_at } = await look(call);
    const sequence = startOf(call, channel, sequence_at);
    const where = sequence === undefined ? "the next message" : `message ${sequence}`;
    call.confirm(`Have ${nameOf(subscriptions)} of channel ${shown(channel.name)} go on from ${where}?`);
    const ids = [subscriptions[0]!.id];
    const response = await call.admin.ask("sub.reset", { ...seen(channel), ids, sequence });
    // A reset gives the subscription a new ID, so the reply to a retry may not contain it.
    const text = `${nameOf(subscriptions)} of channel ${shown(channel.name)} goes on from ${where}`;
    call.tell({ ...seen(channel), sequence: sequence ?? channel.last_seq + 1, ...response }, text);
  },
};

export const sub = operatorCommand("sub", "Manage the subscriptions of a running server", [ls, info, rm, reset]);

export interface Look {
  readonly channel: ChannelView;
  readonly subscriptions: readonly SubscriptionView[];
  readonly sequence_at?: Sequence;
}

/** Resolves the argument to one subscription, or to all members of one queue group. */
export async function look(call: Invocation): Promise<Look> {
  const [name, subscription] = call.words;
  const time = call.option("time");
  const age = call.seconds("ago");
  const at = { ...(time === undefined ? {} : { time }), ...(age === undefined ? {} : { age }) };
  const found = await call.admin.ask<Omit<Look, "subscriptions">>("channel.info", { channel: name, ...at });
  const { subscriptions } = await call.admin.ask<Pick<Look, "subscriptions">>("sub.info", {
    ...{ channel: name, subscription },
  });
  const groups = new Set(subscriptions.map(({ id, queue_name }) => queue_name || id));
  if (groups.size === 1) return { ...found, subscriptions };
  const each = subscriptions.map(({ id, client_id }) => `${id} of client ${shown(client_id)}`).join(", ");
  throw new CommandFailed(`${shown(subscription!)} matches several subscriptions; select one by number: ${each}`);
}

export function seen({ name, incarnation, last_seq }: ChannelView): object {
  return { channel: name, incarnation, last_seq };
}

export function nameOf([one, ...more]: readonly SubscriptionView[]): string {
  const { id, client_id, queue_name, consumer } = one!;
  if (more.length > 0) return `queue group ${shown(queue_name)}`;
  if (consumer !== undefined) return `consumer ${shown(consumer)}`;
  return `subscription ${id} of client ${shown(client_id)}`;
}

/** Returns `undefined` for the next message to be published. */
function startOf(call: Invocation, { name, last_seq }: ChannelView, at: Sequence | undefined): Sequence | undefined {
  if (call.option("new") !== undefined) return undefined;
  if (call.option("all") !== undefined) return 1;
  const sequence = call.option("sequence");
  if (sequence === undefined) return at ?? 1;
  if (sequenceOf(sequence) > last_seq + 1) {
    throw new CommandFailed(`channel ${shown(name)} has no message ${sequence} yet: the next one is ${last_seq + 1}`);
  }
  return sequenceOf(sequence);
}
