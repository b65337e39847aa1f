/**
 * A follower unsubscribes from a stream's subject later than the leader. A publish that only the follower receives
 * meanwhile gets no "no responders" from NATS, so the follower sends that reply itself.
 */
import { type Clock, sleep } from "../../../ports/clock.ts";
import type { Journal } from "../../../ports/journal.ts";
import type { Inbound, MessageBus } from "../../../ports/message_bus.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { TakeLate } from "../../failover/mod.ts";
import { sendNoResponders } from "../statuses.ts";

/** Within this time the other followers unsubscribe too. */
const PEER_DELAY: Millis = 100;
/** Older publishes are not examined. */
const LOOK_BACK: Millis = 1_000;

export interface UncapturedDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly journal: Pick<Journal, "followerReads">;
  /** Removes and returns the undecided buffered publishes that `accepts`. Absent on a standalone server. */
  readonly withdraw?:
    | ((stream: TakeLate, since: Millis, accepts: (message: Inbound) => boolean) => Inbound[])
    | undefined;
}

/** Called when a follower has dropped a subject of the stream. `stream` identifies the publishes buffered until then. */
export async function refuseUncaptured(deps: UncapturedDependencies, stream: TakeLate): Promise<void> {
  const { bus, clock, journal, withdraw } = deps;
  if (withdraw === undefined || bus.isHeard === undefined) return;
  const since = clock.now() - LOOK_BACK;
  await sleep(clock, PEER_DELAY);
  // The leader may have accepted a publish before it unsubscribed. After the read, the log has decided those.
  if (journal.followerReads?.isAvailable !== true || !await journal.followerReads.catchUp()) return;
  const isUnheard = ({ buffer, subjectStart, subjectEnd, replyStart, replyEnd }: Inbound) =>
    replyEnd > replyStart && !bus.isHeard!(buffer.subarray(subjectStart, subjectEnd));
  for (const { buffer, subjectStart, subjectEnd, replyStart, replyEnd } of withdraw(stream, since, isUnheard)) {
    sendNoResponders(bus, buffer.slice(replyStart, replyEnd), decodeText(buffer, subjectStart, subjectEnd));
  }
}
