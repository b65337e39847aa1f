/** Phrases that the findings share. */
import { channelLabel, streamLabel } from "../../protocol/channel_labels.ts";
import type { Channel, Stream } from "../../streaming/mod.ts";
import { natsCommand } from "../../protocol/monitoring/remedies.ts";

export { NEAR } from "../../protocol/monitoring/diagnosis.ts";

export function counted(count: number, singular: string, plural: string): string {
  return `${count} ${count === 1 ? singular : plural}`;
}

/** Names a stream, or a channel that is no stream. */
export function placeOf({ name, stream }: Channel): string {
  return stream === undefined ? channelLabel(name) : streamLabel(stream.account, stream.config.name);
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** The remedy for messages that no consumer will get again. */
export function byHand(stream: string, sequence: number): string {
  const [get, remove] = ["stream get", "stream rmm"].map((command) => natsCommand(command, [stream, sequence]));
  return `Handle each by hand: ${get}, then ${remove}, which removes it for all consumers.`;
}

/** Names the limits that a stream has, in parentheses. */
export function limitsText(stream: Stream | undefined): string {
  const keys = (["max_msgs", "max_bytes", "max_age", "max_msgs_per_subject"] as const).filter((key) =>
    (stream?.config[key] ?? 0) > 0
  );
  return keys.length === 0 ? "" : ` (${keys.join(", ")})`;
}
