/** Decides what `restore` does with each channel of a backup, and refuses what cannot work before anything changes. */
import { type ChannelView, COPIED_HEAD, type RestoreTarget } from "../../../protocol/administration.ts";
import { STREAM_CHANNEL_PREFIX, type StreamConfig } from "../../../protocol/jetstream/mod.ts";
import { isLoading } from "../../../protocol/operations/load_operations.ts";
import { BROKER_STREAM } from "../../../protocol/mqtt_names.ts";
import { isChannelName } from "../../../protocol/subjects/subjects.ts";
import { encodeAges } from "../../../protocol/carried_ages.ts";
import { agesOfBackup, hasLifetimes } from "../../../protocol/moved_times.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";
import type { BackedUpChannel } from "./backup_contents.ts";
import { checkChoice, choiceOf, isChosen } from "../channel_choice.ts";
import type { Invocation } from "../operator_command.ts";
import { shown } from "../table.ts";

/** A channel of the backup with the name that it is restored under. */
export interface Planned extends BackedUpChannel {
  readonly target: string;
  /** A stream is replayed on servers that cannot load it. A renamed copy is plain, because two streams cannot share a name. */
  readonly method: "plain" | "load" | "replay";
}

/** Returns the plan by source channel name. Rejects with CommandFailed. */
export async function planRestore(
  call: Invocation,
  channels: readonly BackedUpChannel[],
): Promise<ReadonlyMap<string, Planned>> {
  // Only the servers that will own a restored channel have to reply, and the names do not depend on the method.
  const targets = [...planOf(call, channels, true).values()].map(({ target }) => target);
  const servers = await call.admin.askAllThatKnow<RestoreTarget>("restore.job", {}, targets);
  const plan = planOf(call, channels, servers.some(({ loads }) => loads));
  for (const planned of plan.values()) if (planned.method === "replay") checkReplayable(planned);
  const aged = plan.values().find(needsAges);
  if (aged !== undefined && !servers.every(({ ages }) => ages === true)) {
    throw new CommandFailed(
      `channel ${shown(aged.name)} was stamped by a wrong clock, and this server cannot keep its ages: upgrade and ` +
        "start every node, give a SQL store the table ChannelNotes, or accept an early expiry with --original-times",
    );
  }
  await checkRestorable(call, plan, new Set(servers.flatMap(({ unfinished }) => unfinished.map(({ name }) => name))));
  return plan;
}

/** Returns the `ages` of a request for these messages at the wall time `now`, unless the timestamps tell them. */
export function agesOf({ times }: BackedUpChannel, now: Nanos, first: Sequence, last: Sequence): { ages?: string } {
  const ages = agesOfBackup(times, now);
  return ages === undefined ? {} : { ages: encodeAges(ages, first, last) };
}

/** A plain channel has time fields only if it has a `max_age`. */
function needsAges({ times, stream }: Planned): boolean {
  return agesOfBackup(times, 0n) !== undefined && (stream === undefined || hasLifetimes(stream as StreamConfig));
}

function checkReplayable({ name, stream, state, largest }: Planned): void {
  const { retention, sealed } = stream as StreamConfig;
  const losesMessages = retention === "interest" && !sealed && largest > COPIED_HEAD;
  if (state === undefined && !losesMessages) return;
  const problem = state === undefined ? "would lose its messages on" : "cannot be loaded yet by";
  throw new CommandFailed(
    `stream ${shown(stream?.name ?? name)} ${problem} this server or a node of its cluster: ` +
      "start every node, upgrade those of an earlier release, or exclude the stream with --channels",
  );
}

function planOf(call: Invocation, channels: readonly BackedUpChannel[], loads: boolean): ReadonlyMap<string, Planned> {
  const choice = choiceOf(call.option("channels"));
  checkChoice(choice, channels.map(({ name }) => name));
  const as = call.option("as") ?? "*";
  if (as === "") throw new CommandFailed("--as needs a name, in which * may stand for the channel's own", true);
  const plan = new Map<string, Planned>();
  const targets = new Set<string>();
  for (const channel of channels) {
    if (!isChosen(channel.name, choice)) continue;
    const target = as.replaceAll("*", () => channel.name);
    if (target !== channel.name && (channel.name.startsWith(STREAM_CHANNEL_PREFIX) || channel.state?.indexed)) {
      const stream = shown(channel.stream?.name ?? channel.name);
      throw new CommandFailed(`stream ${stream} cannot be restored under another name: exclude it with --channels`);
    }
    if (!isChannelName(target)) throw new CommandFailed(`${shown(target)} is not a valid channel name`);
    if (targets.has(target)) {
      throw new CommandFailed(`several channels would become ${shown(target)}: put a * into --as for their names`);
    }
    targets.add(target);
    const method = channel.stream === undefined || target !== channel.name ? "plain" : loads ? "load" : "replay";
    plan.set(channel.name, {
      ...properties(channel),
      target,
      method,
      ...(call.option("original-times") !== undefined && { times: {} }),
    });
  }
  return plan;
}

function properties(
  { name, last, first, subscriptions, stream, state, times, largest }: BackedUpChannel,
): BackedUpChannel {
  return { name, last, first, subscriptions, stream, state, times, largest };
}

export function isLoaded({ method }: Planned): boolean {
  return method === "load";
}

/** Whether the server may replace the stream, or merge the backup into it. The server checks again. */
function givesWay({ stream: config, last_seq: last }: ChannelView, { stream }: Planned): boolean {
  if (config === undefined || isLoading({ config })) return config !== undefined;
  const first = (stream as StreamConfig).first_seq || 1;
  return config.name === stream?.name && (config.name === BROKER_STREAM || last < first);
}

/** Throws CommandFailed if a channel already exists or a message exceeds `max_payload`. */
async function checkRestorable(
  { admin, clock }: Invocation,
  plan: ReadonlyMap<string, Planned>,
  unfinished: ReadonlySet<string>,
): Promise<void> {
  const targets = [...plan.values()].map(({ target }) => target);
  const responses = await admin.askAll<{ channels: ChannelView[] }>("channel.ls", {}, targets);
  const present = new Map(responses.flatMap(({ channels }) => channels.map((channel) => [channel.name, channel])));
  // The server deletes what an interrupted restore has left.
  const isTaken = (planned: Planned) => {
    const channel = present.get(planned.target);
    return channel !== undefined && !(isLoaded(planned) ? givesWay(channel, planned) : unfinished.has(channel.name));
  };
  const taken = [...plan.values()].filter(isTaken).map(({ target }) => shown(target));
  if (taken.length > 0) {
    const those = taken.length > 5 ? `${taken.slice(0, 5).join(", ")} and ${taken.length - 5} more` : taken.join(", ");
    const remedy = [...plan.values()].filter(isTaken).some(isLoaded)
      ? "a stream is replaced only if it has never had a message. Choose others with --channels, or move the store " +
        "directory away and start the server with -restore_mode"
      : "give others with --as, or choose with --channels";
    throw new CommandFailed(`there already: ${those}; ${remedy}`);
  }
  for (const planned of plan.values().filter((each) => !isLoaded(each))) {
    const { name, largest, last, target } = planned;
    const lack = largest -
      admin.maxPayloadFor({
        channel: target,
        incarnation: Number.MAX_SAFE_INTEGER,
        last_seq: last,
        job: admin.newId(),
        ...agesOf(planned, clock.wall(), last, last),
      });
    if (lack <= 0) continue;
    throw new CommandFailed(
      `channel ${shown(name)} has a message that is too large for NATS: raise its max_payload by ${lack} bytes`,
    );
  }
}
