/** `jetstream copy`: copies whole streams once, and then copies and follows channels. */
import type { Source } from "../../../interop/migrate/mod.ts";
import type { ChannelView } from "../../../protocol/administration.ts";
import { CommandFailed } from "../../command.ts";
import {
  chosenOf,
  type JetStreamModule,
  listAll,
  load,
  sourceOf,
  TO,
  TO_USAGE,
  wholeOf,
  withTarget,
} from "./migrate_places.ts";
import { consumersLeftOut, copyStreams, select, WHOLE } from "./migrate_streams.ts";
import type { Invocation, Verb } from "../operator_command.ts";
import { shown } from "../table.ts";

const USE_WHOLE = "--whole copies a stream with its name, headers and consumers";

export const copy: Verb = {
  name: "copy",
  usage: `[<channel or stream>]… ${TO_USAGE} [--plan <file>] [--rate <number>] [--once] [--whole]`,
  summary: "Copy indexed streams once, and copy and follow channels; resumes after any interruption.\n      " +
    "--rate: maximum messages per second of channels; --once: exit after the existing messages;\n      " +
    "--whole: copy channel-backed streams like indexed ones",
  options: { ...TO, ...WHOLE, plan: "value", replicas: "value", rate: "value", once: "flag" },
  words: [0, Infinity],
  async run(call) {
    const jetstream = await load();
    const rate = wholeOf(call, "rate", 0);
    const follows = call.option("once") === undefined;
    const incomplete = new Set<string>();
    const leaveOut = (channel: string, text: string) => {
      incomplete.add(channel);
      call.report(`${text}\n`);
    };
    const source = watchHeaders(sourceOf(jetstream, call.admin), (channel) => {
      leaveOut(channel, `channel ${shown(channel)} is copied without the headers of its messages; ${USE_WHOLE}`);
    });
    await withTarget(call, jetstream, async (target) => {
      const channels = await source.channels();
      const selection = select(call, channels);
      const planned = chosenOf(jetstream, call, selection);
      const names = planned(channels).map(({ channel }) => channel);
      for (const { channel, reason } of leftBehind(call, jetstream, channels)) {
        leaveOut(channel, `channel ${shown(channel)} is not copied: ${reason}`);
      }
      if (channels.some(({ name, stream }) => stream !== undefined && names.includes(name))) {
        for (const { channel, text } of consumersLeftOut(names, (await listAll(call)).subscriptions)) {
          leaveOut(channel, `${text}; ${USE_WHOLE}`);
        }
      }
      const streams = await copyStreams(call, jetstream, target, selection.streams);
      if (follows && selection.streams.length > 0) call.report("streams that are copied whole are not followed\n");
      const copying = new jetstream.Copying({
        ...{ source, target, clock: call.clock, pace: new jetstream.Pace(rate), planned, follows },
        tell: (text) => call.report(`${shown(text)}\n`),
      });
      try {
        const copied = await copying.run();
        const messages = copied.messages + streams.messages;
        call.tell({ messages, failed: [...copied.failed, ...streams.failed] }, `copied ${messages} messages`);
        const failed = [...new Set([...copied.failed, ...streams.failed, ...incomplete])];
        if (failed.length > 0) throw new CommandFailed(`not copied: ${failed.map(shown).join(", ")}`);
      } finally {
        copying.close();
      }
    });
  },
};

/** Calls `found` once for each channel in which a message with headers is read. */
function watchHeaders(source: Source, found: (channel: string) => void): Source {
  const known = new Set<string>();
  return {
    ...source,
    async read(channel, from) {
      const row = await source.read(channel, from);
      if (!known.has(channel.name) && row.messages.some(({ hasHeaders }) => hasHeaders)) {
        known.add(channel.name);
        found(channel.name);
      }
      return row;
    },
  };
}

/** Returns the non-empty channels that a command for all channels cannot copy. A plan omits channels on purpose. */
export function leftBehind(
  call: Invocation,
  { refusalToCopy }: JetStreamModule,
  channels: readonly ChannelView[],
): readonly { readonly channel: string; readonly reason: string }[] {
  if (call.words.length > 0 || call.option("plan") !== undefined) return [];
  return channels.flatMap(({ name, msgs, stream }) => {
    const reason = stream?.indexed === true ? undefined : refusalToCopy(name);
    return reason === undefined || msgs === 0 ? [] : [{ channel: name, reason: `it cannot be a stream, as ${reason}` }];
  });
}
