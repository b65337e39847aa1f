/** Takes streams at one instant for a backup, and reads their messages of that instant later. */
import type { Clock } from "../../../ports/clock.ts";
import { assert } from "../../../protocol/assert.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import type { Channel } from "../../../streaming/mod.ts";
import type { Recorder } from "../recorder.ts";
import type { StorePin } from "./store_pins.ts";

/** A publish that is rolled back ends without a notification. */
const RECHECK_INTERVAL: Millis = 50;

export interface PinnedStream {
  readonly channel: Channel;
  /** Whether the stream had the message at that instant. */
  readonly had: (sequence: Sequence) => boolean;
  readonly pin: StorePin;
}

/**
 * Calls `take` as soon as no publish to `channels` is staged. Until then a stream's index, ids and source positions
 * include messages that its store and its last sequence do not.
 */
export function whenUnstaged<T>(
  { recorder, clock }: { readonly recorder: Recorder; readonly clock: Clock },
  channels: () => Iterable<Channel>,
  take: () => T,
): Promise<T> {
  const isUnstaged = () => Iterator.from(channels()).every(({ stream }) => !stream?.staged);
  if (isUnstaged()) return Promise.try(take);
  return new Promise((resolve) => {
    const recheck = () => clock.wakeAt(clock.now() + RECHECK_INTERVAL, () => attempt() || (cancelTimer = recheck()));
    const attempt = () => {
      if (!isUnstaged()) return false;
      cancelTimer();
      stopWaiting();
      resolve(Promise.try(take));
      return true;
    };
    let cancelTimer = recheck();
    const stopWaiting = recorder.pins.afterPublishes(attempt);
  });
}

/** The stream must be indexed. The caller releases the pin. */
export function pinStream(recorder: Recorder, channel: Channel): PinnedStream {
  const { name, last, stream } = channel;
  const store = recorder.channels.get(name);
  assert(stream?.index !== undefined && store !== undefined, "an indexed stream has a store");
  const live = stream.index.liveRecords();
  const had = (sequence: Sequence) => sequence <= last && live.has(sequence);
  const pin = recorder.pins.pin(store.messages, stream.index.first || last + 1, had, () => {
    if (recorder.channels.get(name) === store) recorder.trim(name, channel.expiredBefore, false);
  });
  return { channel, had, pin };
}
