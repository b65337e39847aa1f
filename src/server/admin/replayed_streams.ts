/**
 * Restores a stream for the `restore` command of release 1.4.0 and earlier, and in a cluster that cannot load streams yet.
 * Those requests do not say which one is the last, so the loader could never make the stream visible. The stream is created
 * at once instead, and its messages are published again.
 */
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import {
  type ApiError,
  type ConsumerConfig,
  extendedPublishOption,
  extendedSettingOf,
  randomTransformOf,
  readStoredConsumerConfig,
  readStoredStreamConfig,
  settingOfNewerRelease,
  STREAM_CHANNEL_PREFIX,
  type StreamConfig,
} from "../../protocol/jetstream/mod.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { type Channel, removesAcked } from "../../streaming/mod.ts";
import { BadAdminRequest } from "./admin_request.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { allSupport, Feature, supports, versionOf } from "../../protocol/features.ts";

/** Returns the operations that make a new channel a stream. Throws BadAdminRequest. */
export function streamCreation(deps: AdminDependencies, channel: string, given: unknown): Operation[] {
  const [outdated] = deps.journal.outdatedMembers ?? [];
  if (outdated !== undefined) {
    throw new BadAdminRequest(`node ${JSON.stringify(outdated)} is of an older release, which has no streams`);
  }
  const config = valid(readStoredStreamConfig(given));
  if (!allSupport(deps.journal, Feature.unrestrictedConfigs)) {
    refuseUntilUpgraded(settingOfNewerRelease(config, undefined));
  }
  if (!allSupport(deps.journal, Feature.publishOptions)) refuseUntilUpgraded(extendedPublishOption(config));
  if (!allSupport(deps.journal, Feature.randomTransforms)) refuseUntilUpgraded(randomTransformOf(config));
  if (isAccountChannel(channel) && !allSupport(deps.journal, Feature.accounts)) {
    refuseUntilUpgraded(`the account's stream in ${JSON.stringify(channel)}`);
  }
  // Sealing sets `discard: new`, with which a new stream would not be the channel that it was.
  const isSealedChannel = config.sealed && !channel.startsWith(STREAM_CHANNEL_PREFIX) &&
    allSupport(deps.journal, Feature.sealedAtApply);
  return [...isSealedChannel ? [unsealed(config)] : [], config].map((each) => setStream(deps, channel, each));
}

/** Returns the validated configuration of a consumer. Throws BadAdminRequest. */
export function replayedConsumer(deps: AdminDependencies, given: unknown): ConsumerConfig {
  const config = valid(readStoredConsumerConfig(given));
  // Earlier releases restore the consumers of mirrors too.
  if (!allSupport(deps.journal, Feature.consumerOptions) && config.ack_policy !== "flow_control") {
    refuseUntilUpgraded(extendedSettingOf(config));
  }
  return config;
}

/** Returns why the messages cannot be published again. A removed message has no fields. */
export function refusalToReplay(
  channel: Channel,
  messages: readonly { readonly fields: Uint8Array }[],
): string | undefined {
  const name = JSON.stringify(channel.stream?.config.name);
  if (isLoading(channel.stream)) return `stream ${name} is being loaded`;
  // The consumers come after the messages.
  const dropsAll = removesAcked(channel) && channel.stream.config.retention === "interest";
  if (!dropsAll || messages.every(({ fields }) => fields.length === 0)) return undefined;
  return `interest stream ${name} would lose its messages: ` +
    "upgrade the program that runs the restore command, and every node of a cluster";
}

/** A sealed stream refuses every message, so one log entry unseals it, appends and seals it again. */
export function despiteSeal(
  deps: AdminDependencies,
  { name, stream }: Channel,
  operations: readonly Operation[],
): readonly Operation[] {
  if (stream?.config.sealed !== true || !supports(stream, Feature.sealedAtApply)) return operations;
  return [setStream(deps, name, unsealed(stream.config)), ...operations, setStream(deps, name, stream.config)];
}

function refuseUntilUpgraded(what: string | undefined): void {
  if (what !== undefined) throw new BadAdminRequest(`${what} needs every node of the cluster to be upgraded`);
}

/** A configuration is validated before it is committed, because applying it must not throw. */
function valid<T extends object>(config: T | ApiError): T {
  if ("err_code" in config) {
    throw new BadAdminRequest(`the configuration in the backup is invalid: ${config.description}`);
  }
  return config;
}

function setStream(deps: AdminDependencies, channel: string, config: StreamConfig): Operation {
  const version = versionOf(deps.journal);
  return { kind: "set stream", channel, config: JSON.stringify(config), created: deps.clock.wall(), version };
}

/** A sealed stream may hold more than its limits allow. */
function unsealed(config: StreamConfig): StreamConfig {
  return { ...config, sealed: false, discard: "old", max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1 };
}
