/** The streams that `jetstream copy` and `verify` treat as a whole rather than as channels. */
import type { Comparison, Target, WholeCopies } from "../../../interop/migrate/mod.ts";
import type { ChannelView, SubscriptionView } from "../../../protocol/administration.ts";
import { CommandFailed } from "../../command.ts";
import { type JetStreamModule, wholeOf } from "./migrate_places.ts";
import type { Invocation } from "../operator_command.ts";
import { shown } from "../table.ts";

export const WHOLE = { whole: "flag" } as const;

export interface Selection {
  /** The channels of the streams to copy whole. */
  readonly streams: readonly ChannelView[];
  /** The named channels that are copied as channels; `undefined` if the command names nothing, and so means all. */
  readonly words: readonly string[] | undefined;
  /** Whether a channel is a stream that is not copied as a channel. */
  isWhole(channel: ChannelView): boolean;
}

/** A stream can be named by its channel, or by its own name if no channel has that. */
export function select(call: Invocation, channels: readonly ChannelView[]): Selection {
  const isWhole = ({ stream }: ChannelView) =>
    stream !== undefined && (stream.indexed || call.option("whole") !== undefined);
  if (call.words.length === 0) return { streams: channels.filter(isWhole), words: undefined, isWhole };
  const streamFor = (word: string) => {
    const found = channels.find(({ name }) => name === word) ?? channels.find(({ stream }) => stream?.name === word);
    return found !== undefined && isWhole(found) ? found : undefined;
  };
  const streams = [...new Set(call.words.flatMap((word) => streamFor(word) ?? []))];
  return { streams, words: call.words.filter((word) => streamFor(word) === undefined), isWhole };
}

export function copyStreams(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  streams: readonly ChannelView[],
): Promise<WholeCopies> {
  const tell = (text: string) => call.report(`${shown(text)}\n`);
  const names = streams.map(({ stream }) => stream!.name);
  const replicas = call.option("replicas") === undefined ? undefined : wholeOf(call, "replicas", 1);
  return withSource(call, jetstream, target, streams, {
    work: (source) => jetstream.copyWhole(names, { source, target, clock: call.clock, replicas, tell }),
    otherwise(reason) {
      for (const name of names) tell(`stream ${JSON.stringify(name)} is not copied: ${reason}`);
      return { messages: 0, failed: names };
    },
  });
}

export function compareStreams(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  streams: readonly ChannelView[],
): Promise<Comparison[]> {
  return withSource(call, jetstream, target, streams, {
    async work(source) {
      const found: Comparison[] = [];
      for (const { name, stream } of streams) {
        found.push(await jetstream.compareWhole(name, stream!.name, { source, target, clock: call.clock }));
      }
      return found;
    },
    otherwise: (difference) =>
      streams.map(({ name: channel, stream, msgs: waiting }) => {
        return { channel, stream: stream!.name, first: 0, last: 0, messages: 0, hash: "", waiting, difference };
      }),
  });
}

/** Runs `work` with the JetStream of the streaming servers, or gives `otherwise` the reason why that is not possible. */
async function withSource<T>(
  call: Invocation,
  jetstream: JetStreamModule,
  target: Target,
  streams: readonly ChannelView[],
  { work, otherwise }: { work(source: Target): Promise<T>; otherwise(reason: string): T },
): Promise<T> {
  if (streams.length === 0) return otherwise("");
  const { connectToJetStream } = await import("../../../compose/wiring/nats/migration_client.ts");
  const connection = await connectToJetStream(call.options, call.io.systemWith(call.io.files)).catch((error: Error) => {
    throw new CommandFailed(error.message);
  });
  try {
    if (connection.info!.server_id === target.connection.info!.server_id) {
      return otherwise("source and target are the same NATS server; say where the target is with --to");
    }
    let source: Target;
    try {
      source = await jetstream.Target.open(connection);
    } catch (error) {
      if (!(error instanceof jetstream.CopyFailed)) throw error;
      return otherwise(`${error.message}; start the streaming server with -js`);
    }
    return await work(source);
  } finally {
    await connection.close();
  }
}

/** Describes the consumers of streams that are copied as channels, unless they were moved. */
export function consumersLeftOut(
  channels: readonly string[],
  subscriptions: readonly SubscriptionView[],
): readonly { readonly channel: string; readonly text: string }[] {
  const left = subscriptions.filter(({ channel, consumer, is_durable, moved_to }) =>
    consumer !== undefined && is_durable && moved_to === "" && channels.includes(channel)
  );
  return [...Map.groupBy(left, ({ channel }) => channel)].map(([channel, each]) => {
    const names = each.map(({ consumer }) => shown(consumer!)).join(", ");
    return { channel, text: `channel ${shown(channel)} is copied without its consumers ${names}` };
  });
}
