/** What the machine does before and after every operation on a stream, whatever the operation is. */
import { ApiErrors } from "../../protocol/jetstream/core.ts";
import { isLoading } from "../../protocol/operations/load_operations.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { ChannelContents } from "../contents/mod.ts";
import {
  checkpoint,
  checkpointIfDue,
  checkpointRemovals,
  type Context,
  countUsage,
  type State,
  type StreamChannel,
} from "../core/mod.ts";
import { limit, trim } from "./retention.ts";
import { upgradeStream } from "./streams.ts";
import { Feature, supports } from "../../protocol/features.ts";

/**
 * Returns the refusal of an operation that would change a sealed stream's messages. A loading stream is sealed, but its
 * loader removes messages, and nobody may read it yet.
 */
export function refusalBySeal(state: State, operation: Operation): Refusal | undefined {
  const isSealed = (name: string) => {
    const stream = state.channels.get(name)?.stream;
    return stream !== undefined && stream.config.sealed && supports(stream, Feature.sealedAtApply) &&
      (operation.kind === "publish" || !isLoading(stream));
  };
  const refuseIf = (changes: boolean) => changes ? refused(ApiErrors.streamSealed.description) : undefined;
  switch (operation.kind) {
    case "publish": {
      const { channel, original } = operation;
      return refuseIf(isSealed(channel) || (original?.subscriptionId === 0 && isSealed(original.channel)));
    }
    case "subscribe":
      return isLoading(state.channels.get(operation.channel)?.stream)
        ? refused(`channel "${operation.channel}" is being restored`)
        : undefined;
    case "expire":
      return refuseIf(operation.first > 0 && isSealed(operation.channel));
    case "purge":
    case "delete message":
    case "remove messages":
    case "commit acks":
    case "import acks":
      return refuseIf(isSealed(operation.channel));
    default:
      return undefined;
  }
}

/** Writes a checkpoint before an operation that changes what a replay of the preceding publishes would keep. */
export function beforeStreamChange(context: Context, channel: StreamChannel, { kind }: Operation): void {
  const { config, index } = channel.stream;
  const changesInterest = config.retention === "interest" && (kind === "set consumer" || kind === "delete consumer");
  if (kind === "set stream" || changesInterest || (kind === "delete message" && index === undefined)) {
    checkpoint(context, channel);
  }
}

export function afterStreamChange(context: Context, channel: StreamChannel, kind: Operation["kind"]): void {
  countUsage(context.state, channel.stream);
  if (context.leading && channel.stream.schedules?.size) {
    context.emit({ kind: "schedules changed", channel: channel.name });
  }
  if (kind === "publish") checkpointIfDue(context, channel);
  else if (kind === "set stream" || kind === "delete message") checkpoint(context, channel);
  else if (kind === "expire" || kind === "purge") checkpointRemovals(context, channel);
}

/** The sizes of a channel-backed stream's messages were read from the store: its limits can be enforced. */
export function measured(context: Context, channel: StreamChannel): void {
  const stream = channel.stream;
  const { contents, config } = stream;
  if (!(contents instanceof ChannelContents)) return;
  contents.unmeasuredUpTo = 0;
  if (!config.sealed) limit(contents, config);
  trim(context, channel);
  countUsage(context.state, stream);
  checkpoint(context, channel);
  upgradeStream(context, channel);
}
