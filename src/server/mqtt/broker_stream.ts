/** Finds or creates the stream that holds an account's MQTT state. */
import { RESTORES, restoresOf } from "../../protocol/mqtt_names.ts";
import { assert } from "../../protocol/assert.ts";
import { versionOf } from "../../protocol/features.ts";
import { readStreamConfig, type StreamConfig } from "../../protocol/jetstream/mod.ts";
import { isLoading, loadingName } from "../../protocol/operations/load_operations.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import { hasIndex, type IndexedChannel } from "../../streaming/mod.ts";
import { channelNameFor } from "../jetstream/mod.ts";
import { commit, commitBarrier } from "../publish/mod.ts";
import type { AccountDependencies } from "./dependencies.ts";
import { STREAM_NAME } from "./records.ts";

/** The stream cannot be used now. */
export class StreamUnusable extends Error {
  override readonly name = "StreamUnusable";
  constructor(readonly code: "refused" | "changed" | "unreadable", message: string) {
    super(message);
  }
}

/** Resolves when the entries that are in flight in a cluster have been applied. Rejects with NotCommitted. */
export async function awaitEarlierCommits(deps: AccountDependencies): Promise<void> {
  const channel = deps.machine.state.streams.get(STREAM_NAME);
  if (channel !== undefined && deps.journal.confirm !== undefined) await commitBarrier(deps, channel);
}

/** Rejects with StreamUnusable or NotCommitted. */
export async function openStream(deps: AccountDependencies): Promise<IndexedChannel> {
  const { machine: { state }, journal, clock } = deps;
  const present = state.streams.get(STREAM_NAME);
  if (present === undefined && state.streams.has(loadingName(STREAM_NAME))) {
    throw new StreamUnusable("unreadable", "it is being restored");
  }
  const [usual, restores] = [configOf(deps), restoresOf(present?.stream.config ?? {})];
  const config = restores === 0 ? usual : { ...usual, metadata: { ...usual.metadata, [RESTORES]: String(restores) } };
  // A restore gives the stream a subject, and an update may have given it limits that would remove records.
  if (present === undefined || !isSuitable(present.stream.config)) {
    const channel = present?.name ?? channelNameFor(state, config);
    const operations: Operation[] = [
      { kind: "create channel", channel },
      {
        kind: "set stream",
        channel,
        config: JSON.stringify(config),
        created: clock.wall(),
        version: versionOf(journal),
      },
    ];
    if (present !== undefined && (present.stream.config.sealed || !hasIndex(present))) {
      throw new StreamUnusable("refused", "it is sealed, or a user has created it: delete it");
    }
    const refusal = (await commit(deps, operations)).find(isRefusal);
    if (refusal !== undefined) throw new StreamUnusable("refused", refusal.text);
  }
  const channel = state.streams.get(STREAM_NAME);
  if (channel?.stream.isOffline === true) throw new StreamUnusable("unreadable", "it does not fit into the memory");
  if (channel === undefined || !hasIndex(channel) || !channel.stream.index.isComplete || isLoading(channel.stream)) {
    throw new StreamUnusable("unreadable", "its messages cannot be read yet");
  }
  return channel;
}

/** Whether nothing but the broker adds or removes records. */
export function isSuitable(config: StreamConfig): boolean {
  const { subjects, retention, max_age, max_msgs, max_bytes, max_msgs_per_subject, mirror, sources, sealed } = config;
  return subjects.length === 0 && retention === "limits" && mirror === undefined && sources === undefined && !sealed &&
    Math.max(max_age, max_msgs, max_bytes, max_msgs_per_subject) <= 0;
}

function configOf({ journal, host }: AccountDependencies): StreamConfig {
  const voters = journal.describe?.().members.filter(({ voter }) => voter).length ?? 1;
  const config = readStreamConfig(
    { name: STREAM_NAME, description: "The sessions, queues and retained messages of MQTT" },
    { replicas: Infinity },
  );
  assert(!("err_code" in config), "the configuration of the MQTT stream is valid");
  return { ...config, subjects: [], num_replicas: host.limits.streamReplicas || Math.min(3, voters) };
}
