/** The inputs of the `jetstream` command: the source servers, the target servers and the plan. */
import type { Options } from "../../../config/mod.ts";
import type { Source, StreamPlan, Target } from "../../../interop/migrate/mod.ts";
import type { ChannelView, SubscriptionView } from "../../../protocol/administration.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";
import type { Invocation } from "../operator_command.ts";
import { type AdminClient, NO_REPLY } from "../admin_client.ts";
import { parseArguments } from "../arguments.ts";
import { shown } from "../table.ts";

/** The lazily loaded implementation. */
export type JetStreamModule = typeof import("../../../interop/migrate/mod.ts");

/** The options that select the target. */
export const TO = { "to": "value", "to-config": "value" } as const;
export const TO_USAGE = "[--to <url>]";

export function load(): Promise<JetStreamModule> {
  return import("../../../interop/migrate/mod.ts");
}

interface Around {
  readonly channels: readonly ChannelView[];
  readonly subscriptions: readonly SubscriptionView[];
}

export async function listAll({ admin }: Invocation): Promise<Around> {
  const channels = await admin.askAll<Pick<Around, "channels">>("channel.ls", {});
  const subscriptions = await admin.askAll<Pick<Around, "subscriptions">>("sub.ls", {});
  return {
    channels: channels.flatMap((response) => response.channels),
    subscriptions: subscriptions.flatMap((response) => response.subscriptions),
  };
}

/** Returns a filter for the named channels, or for all if none is named. Throws CommandFailed for an unknown name. */
export function wantedOf({ words }: Invocation, channels: readonly ChannelView[]): (channel: string) => boolean {
  const missing = words.find((word) => !channels.some(({ name }) => name === word));
  if (missing !== undefined) throw new CommandFailed(`there is no channel ${shown(missing)}`);
  return (channel) => words.length === 0 || words.includes(channel);
}

export function plannerOf({ Planner }: JetStreamModule, call: Invocation): InstanceType<JetStreamModule["Planner"]> {
  return new Planner({ replicas: wholeOf(call, "replicas", 1) });
}

/** Returns the plan from the file, or else a planner that also covers channels created later. */
export function plannedOf(
  jetstream: JetStreamModule,
  call: Invocation,
  subscriptions: readonly SubscriptionView[] = [],
): (channels: readonly ChannelView[]) => readonly StreamPlan[] {
  const path = call.option("plan");
  if (path === undefined) {
    const planner = plannerOf(jetstream, call);
    return (channels) => planner.plan(channels, { subscriptions }).streams;
  }
  const streams = jetstream.readPlan(path, { read: call.io.read, env: call.io.environment });
  return () => streams;
}

/** Like {@link plannedOf}, restricted to the named channels, and without the streams that are copied whole. */
export function chosenOf(
  jetstream: JetStreamModule,
  call: Invocation,
  { words, isWhole }: { words: readonly string[] | undefined; isWhole(channel: ChannelView): boolean } = {
    words: call.words.length === 0 ? undefined : call.words,
    isWhole: () => false,
  },
): (channels: readonly ChannelView[]) => readonly StreamPlan[] {
  const planned = plannedOf(jetstream, call);
  let isChecked = false;
  return (channels) => {
    const whole = new Set(channels.filter(isWhole).map(({ name }) => name));
    const streams = planned(channels).filter(({ channel }) => !whole.has(channel));
    const missing = isChecked ? undefined : words?.find((word) => !streams.some(({ channel }) => channel === word));
    if (missing !== undefined) {
      throw new CommandFailed(`there is no channel ${shown(missing)}, or the plan leaves it out`);
    }
    isChecked = true;
    return words === undefined ? streams : streams.filter(({ channel }) => words.includes(channel));
  };
}

export function wholeOf(call: Invocation, name: string, otherwise: number): number {
  const text = call.option(name);
  if (text === undefined) return otherwise;
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new CommandFailed(`--${name} must be a positive integer, not ${text}`, true);
  return Number(text);
}

/** Connects to the target, and turns its refusals into CommandFailed. */
export async function withTarget(
  call: Invocation,
  jetstream: JetStreamModule,
  work: (target: Target) => Promise<void>,
): Promise<void> {
  const { connectToJetStream } = await import("../../../compose/wiring/nats/migration_client.ts");
  const { io } = call;
  const connection = await connectToJetStream(targetOptions(call), io.systemWith(io.files)).catch((error: Error) => {
    throw new CommandFailed(`${error.message}; say where JetStream is with --to`, false, NO_REPLY);
  });
  const isNamed = call.option("to") !== undefined || call.option("to-config") !== undefined;
  try {
    const target = await jetstream.Target.open(connection).catch((error: unknown) => {
      if (isNamed || !(error instanceof jetstream.CopyFailed)) throw error;
      throw new CommandFailed(`${error.message}; say where JetStream is with --to`);
    });
    await work(target);
  } catch (error) {
    if (!(error instanceof jetstream.CopyFailed)) throw error;
    throw new CommandFailed(error.message, false, error.code === "again" ? NO_REPLY : 1);
  } finally {
    await connection.close();
  }
}

/** By default the target is the streaming servers' own NATS server. */
function targetOptions(call: Invocation): Options {
  const url = call.option("to");
  const config = call.option("to-config");
  if (url === undefined && config === undefined) return call.options;
  const args = [...config === undefined ? [] : ["-c", config], ...url === undefined ? [] : ["-nats_server", url]];
  return parseArguments(args, {}, call.io).options;
}

export function sourceOf({ CopyFailed, messagesIn }: JetStreamModule, admin: AdminClient): Source {
  const told = async <T>(ask: () => Promise<T>): Promise<T> => {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      throw new CopyFailed(error.code === NO_REPLY ? "again" : "impossible", error.message, { cause: error });
    }
  };
  return {
    clusterId: admin.clusterId,
    channels: () =>
      told(async () => {
        const responses = await admin.askAll<{ channels: ChannelView[] }>("channel.ls", {});
        return responses.flatMap((response) => response.channels);
      }),
    look: ({ name, incarnation, last_seq }) =>
      told(async () => {
        const seen = { channel: name, incarnation, last_seq };
        const response = await admin.ask<{ channel: ChannelView }>("channel.info", seen);
        if (response.gone === true) throw new CommandFailed("the channel was removed");
        return response.channel;
      }),
    read: ({ name, incarnation, last_seq }, from) =>
      told(async () => {
        const range = { channel: name, incarnation, last_seq, from, to: last_seq };
        const response = await admin.ask<{ first: Sequence; next: Sequence; bytes: Uint8Array }>("backup.read", range);
        if (response.gone === true) throw new CommandFailed("the channel was removed");
        return { messages: messagesIn(response.bytes, response.first), next: response.next };
      }),
  };
}
