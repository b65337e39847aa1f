/** The mark on a plain channel whose restore has not ended. With it, any leader can delete what a killed `restore` has left. */
import type { MarkRestore } from "../../protocol/operations/load_operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import type { Channel, Context, RestoreMark } from "../core/mod.ts";

const KEY = "restore";

/** Only `begin` sets a mark, so a late request cannot mark a channel whose restore has ended. */
export function markRestore(context: Context, { channel: name, step, job, last, time }: MarkRestore): Outcome {
  const channel = context.state.channels.get(name);
  if (channel === undefined) return { kind: "done" };
  const before = channel.restoreMark;
  // A client may have created the channel first.
  const isNew = channel.lastTimestamp === 0n && channel.subscriptions.size === 0;
  if (step === "begin" ? !isNew : before?.job !== job) return { kind: "done" };
  const latest = before !== undefined && before.time > time ? before.time : time;
  const mark = channel.restoreMark = step === "end" ? undefined : { job, last, time: latest };
  const text = mark && JSON.stringify({ ...mark, time: String(mark.time) });
  context.emit({ kind: "metadata", channel: name, key: KEY, text });
  return { kind: "done" };
}

/** A mark precedes the messages that it covers, so a crash can leave it ahead of them. */
export function recoverRestoreMark(channel: Channel, metadata: ReadonlyMap<string, string>): void {
  const text = metadata.get(KEY);
  if (text === undefined) return;
  const { job, last, time } = JSON.parse(text) as Omit<RestoreMark, "time"> & { readonly time: string };
  channel.restoreMark = { job, last: Math.min(last, channel.last), time: BigInt(time) };
}

/** Whether the channel has only what an unfinished restore has written, and no client is subscribed. */
export function isLeftByRestore({ restoreMark: mark, last, lastTimestamp, stream, byAckInbox }: Channel): boolean {
  return mark !== undefined && last <= mark.last && lastTimestamp <= mark.time && stream === undefined &&
    byAckInbox.size === 0;
}
