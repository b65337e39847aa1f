/**
 * Tells a slow link to an origin from a lost message. Silence alone proves nothing: one message of 1 MB takes minutes at
 * 50 kbit/s, and everything else waits behind it. A link keeps the order of messages, so whatever the origin has sent
 * before its reply to a probe has arrived by then, or is lost.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { BusReply } from "../../../ports/message_bus.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { RequestThrottle } from "./request_throttle.ts";

const INTERVAL: Millis = 10_000;
/** No reply is expected later than this. A full flow control window takes 90 minutes at 50 kbit/s. */
export const REPLY_DELAY_MAX: Millis = 3 * 3_600_000;

export interface Probe {
  /** The subject in use, and then its alternatives. */
  readonly subjects: readonly string[];
  /** Sends a request that the origin refuses, so that it changes nothing. */
  send(subject: string, timeout: Millis): Promise<BusReply>;
}

export interface Probes {
  cancel(): void;
  /** Sends the next round without waiting for its time. */
  sendNow(): void;
}

export interface ProbeDependencies {
  readonly clock: Clock;
  readonly throttle: RequestThrottle;
}

/**
 * Sends the probe periodically. Calls `ended` once: at the first reply, or when the subject in use has no responders.
 * `index` is the place of that subject in the probe.
 */
export function sendProbes(
  { clock, throttle }: ProbeDependencies,
  { subjects, send }: Probe,
  ended: (index: number, roundTrip: Millis) => void,
): Probes {
  let isActive = true;
  let cancelTimer: Cancel | undefined;
  const cancel = () => {
    isActive = false;
    cancelTimer?.();
  };
  const ask = async (subject: string, index: number, timeout: Millis) => {
    const sentAt = clock.now();
    const { kind } = await send(subject, timeout);
    if (!isActive || kind === "timeout" || (kind !== "reply" && index > 0)) return;
    cancel();
    ended(index, clock.now() - sentAt);
  };
  let round = 0;
  const sendNow = () =>
    throttle.run(() => {
      if (!isActive) return false;
      cancelTimer?.();
      round++;
      // Every nth round waits 2n intervals, for n = 1, 2, 4, …, so any delay is covered with few open requests.
      const timeout = Math.min(2 * INTERVAL * (round & -round), REPLY_DELAY_MAX);
      subjects.forEach((subject, index) => void ask(subject, index, timeout));
      cancelTimer = clock.wakeAt(clock.now() + INTERVAL, sendNow);
      return true;
    });
  sendNow();
  return { cancel, sendNow };
}
