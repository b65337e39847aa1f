/** `jetstream`: migrates channels to another JetStream server without downtime. The implementation is loaded lazily. */
import type { ConsumerPlan, StreamPlan, Target } from "../../../interop/migrate/mod.ts";
import { sleep } from "../../../ports/clock.ts";
import type { CopiedSubscription, SubscriptionView } from "../../../protocol/administration.ts";
import { runsOf, sequencesIn } from "../../../protocol/operations/sequence_runs.ts";
import type { Millis } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";
import {
  chosenOf,
  type JetStreamModule,
  listAll,
  load,
  plannedOf,
  plannerOf,
  sourceOf,
  TO,
  TO_USAGE,
  wantedOf,
  withTarget,
} from "./migrate_places.ts";
import { bridge, endBridge } from "./migrate_bridge.ts";
import { copy, leftBehind } from "./migrate_copy.ts";
import { compareStreams, select, WHOLE } from "./migrate_streams.ts";
import { type Invocation, operatorCommand, type Verb } from "../operator_command.ts";
import { type Look, look, nameOf, seen } from "../sub.ts";
import { shown, table } from "../table.ts";

const CHANNELS = "[<channel>]…";
const ANY: readonly [number, number] = [0, Infinity];

const plan: Verb = {
  name: "plan",
  usage: `${CHANNELS} [--replicas <number>]`,
  summary: "Print an editable plan that maps channels to streams; changes nothing",
  options: { replicas: "value" },
  words: ANY,
  async run(call) {
    const jetstream = await load();
    const { channels, subscriptions } = await listAll(call);
    const found = plannerOf(jetstream, call).plan(channels, { subscriptions, wanted: wantedOf(call, channels) });
    call.tell(found, jetstream.planText(found).trimEnd());
  },
};

/** How long `verify` waits for a running copy to catch up. */
const TIMEOUT: Millis = 3_000;

const verify: Verb = {
  name: "verify",
  usage: `${CHANNELS} ${TO_USAGE} [--plan <file>] [--whole]`,
  summary: "Compare channels and streams with their copies, message by message; the exit code is 0 if they match",
  options: { ...TO, ...WHOLE, plan: "value", replicas: "value" },
  words: ANY,
  async run(call) {
    const jetstream = await load();
    const source = sourceOf(jetstream, call.admin);
    await withTarget(call, jetstream, async (target) => {
      const channels = new Map((await source.channels()).map((channel) => [channel.name, channel]));
      const found = [];
      const deps = { source, target, clock: call.clock, deadline: call.clock.now() + TIMEOUT };
      const selection = select(call, [...channels.values()]);
      for (const stream of chosenOf(jetstream, call, selection)([...channels.values()])) {
        const channel = channels.get(stream.channel);
        if (channel === undefined) throw new CommandFailed(`there is no channel ${shown(stream.channel)}`);
        found.push(await jetstream.compare(stream, channel, deps));
      }
      found.push(...await compareStreams(call, jetstream, target, selection.streams));
      for (const { channel, reason } of leftBehind(call, jetstream, [...channels.values()])) {
        const nothing = { stream: "", first: 0, last: 0, messages: 0, hash: "" };
        found.push({ channel, ...nothing, waiting: channels.get(channel)!.msgs, difference: reason });
      }
      const durables = await comparePlaces(call, target, found.map(({ channel }) => channel));
      const titles = ["CHANNEL", "STREAM", "FIRST", "LAST", "MESSAGES", "WAITING", "HASH", "RESULT"];
      const rows = found.map((one) => [
        ...[one.channel, one.stream, one.first, one.last, one.messages, one.waiting, one.hash],
        one.difference ?? "the same",
      ]);
      const places = durables.map((one) => [
        ...[one.channel, one.subscription, one.consumer, one.left_at, one.delivered, one.unacknowledged],
        one.difference ?? "goes on",
      ]);
      const placeTitles = ["CHANNEL", "DURABLE", "CONSUMER", "LEFT AT", "IS AT", "UNACKNOWLEDGED", "RESULT"];
      const text = [table(titles, rows), ...places.length === 0 ? [] : ["", table(placeTitles, places)]].join("\n");
      call.tell({ channels: found, durables }, text);
      const different = [...found, ...durables].filter(({ difference }) => difference !== undefined).length;
      if (different > 0) throw new CommandFailed(`${different} channels and durables are not as they should be`);
    });
  },
};

interface ComparedPlace {
  readonly channel: string;
  readonly subscription: string;
  readonly consumer: string;
  /** The last sequence delivered to the durable here, and the last one delivered by its consumer. */
  readonly left_at: number;
  readonly delivered: number;
  readonly unacknowledged: number;
  readonly difference: string | undefined;
}

/** Compares the positions of moved durables with those of their consumers. */
async function comparePlaces(call: Invocation, target: Target, channels: readonly string[]): Promise<ComparedPlace[]> {
  const { subscriptions } = await listAll(call);
  const moved = subscriptions.filter(({ channel, moved_to }) => moved_to !== "" && channels.includes(channel));
  return await Promise.all(moved.map(async ({ channel, moved_to, durable_name, queue_name, last_sent }) => {
    const [stream = "", consumer = ""] = moved_to.split(".");
    const place = await target.placeOf(stream, consumer);
    const difference = place === undefined
      ? "there is no such consumer"
      : place.delivered < last_sent
      ? "is behind: messages come again"
      : undefined;
    const { delivered, unacknowledged } = place ?? { delivered: 0, unacknowledged: 0 };
    const names = { channel, subscription: queue_name || durable_name, consumer };
    return { ...names, left_at: last_sent, delivered, unacknowledged, difference };
  }));
}

const move: Verb = {
  name: "move",
  usage: `<channel> <number or name> ${TO_USAGE} [--plan <file>] [--force | --back]`,
  summary:
    "Turn a durable or durable queue group into a consumer at the same position; its STAN clients are then refused.\n      " +
    "--force: even with connected clients, which are not notified; --back: undo, at the consumer's position",
  options: { ...TO, plan: "value", replicas: "value", force: "flag", back: "flag" },
  words: [2, 2],
  async run(call) {
    const jetstream = await load();
    const found = await look(call);
    await withTarget(call, jetstream, async (target) => {
      const moving = { call, jetstream, target, ...found };
      if (call.option("back") === undefined) await moveThere(moving);
      else await moveBack(moving);
    });
  },
};

const open: Verb = {
  name: "open",
  usage: `<channel> ${TO_USAGE} [--plan <file>] [--force]`,
  summary: "Open the stream to publishers once the channel has none; copying ends.\n      " +
    "--force: even if the channel has subscribers, which will not receive the stream's new messages",
  options: { ...TO, plan: "value", replicas: "value", force: "flag" },
  words: [1, 1],
  async run(call) {
    const jetstream = await load();
    const [name] = call.words as [string];
    const { channels, subscriptions } = await listAll(call);
    const [stream] = chosenOf(jetstream, call)(channels);
    const left = subscriptions.filter(({ channel, moved_to }) => channel === name && moved_to === "");
    if (left.length > 0 && call.option("force") === undefined) {
      const names = left.map((each) => nameOf([each])).join(", ");
      throw new CommandFailed(
        `${names} of channel ${shown(name)} would get nothing more: move them first, or add --force`,
      );
    }
    await withTarget(call, jetstream, async (target) => {
      const openness = await target.openness(stream!);
      if (openness === "closed") await openStream(call, jetstream, target, stream!);
      // A client may have published since the interruption.
      if (openness === "opening") await target.endCopy(stream!);
      await checkAllCopied(call, target, stream!);
      call.tell({ open: stream!.stream }, `stream ${stream!.stream} takes what is published to ${shown(name)}`);
    });
  },
};

/** Detects messages that were published to the channel at the last moment. */
async function checkAllCopied(call: Invocation, target: Target, { channel: name, stream }: StreamPlan): Promise<void> {
  const { channel } = await call.admin.ask<Pick<Look, "channel">>("channel.info", { channel: name });
  const last = (await target.info(stream))?.state.last_seq ?? 0;
  if (last >= channel.last_seq) return;
  const left = last + 1 === channel.last_seq ? `message ${last + 1}` : `messages ${last + 1} to ${channel.last_seq}`;
  throw new CommandFailed(`stream ${stream} is open, and ${left} of channel ${shown(name)} came too late for it`);
}

/** A channel counts as having no publishers after this long without a message. */
const QUIET: Millis = 2_000;

async function openStream(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  stream: StreamPlan,
): Promise<void> {
  const copier = copierFor(call, jetstream, target, stream);
  const copyAll = async () => {
    const { channel } = await call.admin.ask<Pick<Look, "channel">>("channel.info", { channel: stream.channel });
    await copier.copy(channel);
    return channel.last_seq;
  };
  // Clients that already publish to JetStream must retry until the stream is open.
  const rebuild = await endBridge(call, jetstream, target, stream);
  let isOpen = false;
  try {
    const last = await copyAll();
    await sleep(call.clock, QUIET);
    if (await copyAll() !== last) {
      throw new CommandFailed(`somebody publishes to channel ${shown(stream.channel)} still: nothing was changed`);
    }
    call.confirm(`Open stream ${stream.stream} to publishers, and copy nothing more?`);
    await target.admitPublishers(stream);
    isOpen = true;
    // This copies late messages. It fails if an application already publishes to the stream.
    await copyAll();
    await target.endCopy(stream);
  } finally {
    copier.close();
    if (!isOpen) await rebuild();
  }
}

function copierFor(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  stream: StreamPlan,
): InstanceType<JetStreamModule["ChannelCopier"]> {
  return new jetstream.ChannelCopier(stream, {
    source: sourceOf(jetstream, call.admin),
    target,
    clock: call.clock,
    pace: new jetstream.Pace(0),
    copied() {},
    warn: (text) => call.report(`${shown(text)}\n`),
  });
}

interface Moving extends Look {
  readonly call: Invocation;
  readonly jetstream: JetStreamModule;
  readonly target: Target;
}

async function moveThere({ call, jetstream, target, channel, subscriptions }: Moving): Promise<void> {
  const { clock, admin } = call;
  const { stream, consumer } = await plannedFor(call, jetstream, subscriptions);
  const copier = copierFor(call, jetstream, target, stream);
  const copy = async () => copier.copy((await admin.ask<Pick<Look, "channel">>("channel.info", seen(channel))).channel);
  try {
    // The bulk of the copy, and any failure, must come before clients are refused.
    await copy();
    const handover = new jetstream.Handover(target, clock, stream, consumer);
    await handover.rehearse(subscriptions.reduce((sum, { pending_count }) => sum + pending_count, 0));
    const names = { stream: stream.stream, consumer: consumer.consumer };
    const force = call.option("force") !== undefined;
    const { last_sent, pending } = await moved(call, { channel, subscriptions }, { ...names, force });
    await copy();
    const place = { lastSent: last_sent, pending: sequencesIn(pending) };
    await handover.make(place);
    const text = `${nameOf(subscriptions)} of channel ${shown(channel.name)} is consumer ${names.consumer} of stream ` +
      `${names.stream} now: its applications can go on there`;
    call.tell({ ...names, last_sent, pending }, text);
  } finally {
    copier.close();
  }
}

async function moveBack({ call, jetstream, target, channel, subscriptions }: Moving): Promise<void> {
  const [stream = "", consumer = ""] = subscriptions[0]!.moved_to.split(".");
  const whose = `${nameOf(subscriptions)} of channel ${shown(channel.name)}`;
  if (consumer === "") return await removeLeftOver({ call, jetstream, target, channel, subscriptions });
  const plan = { subscription: "", client: "", consumer, ackWait: 0, maxPending: 0 };
  const handover = new jetstream.Handover(target, call.clock, { channel: channel.name, stream }, plan);
  const info = await handover.find();
  const names = { stream, consumer };
  const left = await moved(call, { channel, subscriptions }, names);
  const place = info === undefined ? undefined : await handover.place(info);
  if (place === undefined) call.report(`consumer ${consumer} is not there, or was never ready\n`);
  const request = {
    ...requestFor({ channel, subscriptions }),
    ...names,
    last_sent: place?.lastSent ?? left.last_sent,
    pending: place === undefined ? left.pending : runsOf(place.pending),
  };
  await call.admin.ask("sub.return", request);
  await handover.remove();
  call.tell(request, `${whose} is served here again, after message ${request.last_sent}`);
}

/** Finishes a `--back` that was interrupted before its last step. */
async function removeLeftOver({ call, jetstream, target, channel, subscriptions }: Moving): Promise<void> {
  const whose = `${nameOf(subscriptions)} of channel ${shown(channel.name)}`;
  const { stream, consumer } = await plannedFor(call, jetstream, subscriptions);
  const handover = new jetstream.Handover(target, call.clock, stream, consumer);
  if (await handover.find() === undefined) throw new CommandFailed(`${whose} has not moved`);
  await handover.remove();
  call.tell({ removed: consumer.consumer }, `${whose} is served here; consumer ${consumer.consumer} is removed`);
}

/** Marks the subscription as moved and returns its position. Throws CommandFailed. */
async function moved(call: Invocation, of: Look, how: object): Promise<CopiedSubscription> {
  const request = { ...requestFor(of), ...how };
  const response = await call.admin.ask<{ subscription: CopiedSubscription }>("sub.move", request);
  if (response.gone === true) throw new CommandFailed("it was removed meanwhile");
  return response.subscription;
}

function requestFor({ channel, subscriptions }: Look): object {
  return { ...seen(channel), ids: subscriptions.map(({ id }) => id) };
}

/** Returns the planned stream and consumer of a subscription. Throws CommandFailed. */
async function plannedFor(
  call: Invocation,
  jetstream: JetStreamModule,
  [one]: readonly SubscriptionView[],
): Promise<{ readonly stream: StreamPlan; readonly consumer: ConsumerPlan }> {
  const { channel, client_id, durable_name, queue_name } = one!;
  const { channels, subscriptions } = await listAll(call);
  const stream = plannedOf(jetstream, call, subscriptions)(channels).find((each) => each.channel === channel);
  const consumer = stream?.consumers.find(({ subscription, client }) =>
    subscription === (queue_name || durable_name) && client === (queue_name === "" ? client_id : "")
  );
  if (stream !== undefined && consumer !== undefined) return { stream, consumer };
  throw new CommandFailed(`${nameOf([one!])} of channel ${shown(channel)} is not in the plan, or it is not durable`);
}

export const jetstream = operatorCommand(
  "jetstream",
  "Migrate channels to another JetStream server without downtime. --to gives its URL (default: the streaming\n" +
    "servers' NATS server); --to-config names a configuration file with its credentials and TLS settings",
  [
    plan,
    copy,
    move,
    verify,
    bridge,
    open,
  ],
);
