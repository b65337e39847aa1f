/** Phrases that the findings share. */
import { channelLabel, streamLabel } from "../../protocol/channel_labels.ts";
import type { Channel } from "../../streaming/mod.ts";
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
  return `Handle each by hand: ${get}, then ${remove}.`;
}
