/**
 * Decides how a mirror or source continues with the consumer that it has at its origin.
 *
 * An ephemeral consumer starts after the copy's position, and the origin keeps what it skips. A durable consumer resumes
 * after its last ack. It may therefore deliver sequences up to the position, and the ack for them deletes the messages.
 * They count as copies only with evidence: see `mirror_session.ts`.
 */
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";

import { covers } from "../../../protocol/subjects/subjects.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";

import { type ConsumerRequest, failure, type OriginConsumer, type Reply, textsIn } from "./mirror_protocol.ts";
import {
  type HeldMessage,
  isOtherMessage,
  isOtherStream,
  isSameMessage,
  type OriginHistory,
} from "./origin_history.ts";

/** What an origin shows of the copied sequences. */
export type Verdict =
  /** It has the copied message at the position, or no message up to there. */
  | "verified"
  | "new stream"
  /** It has other messages under copied sequences, but may have some of the copied ones too. */
  | "reused"
  /** It ends before the position. */
  | "shorter"
  /** Nothing was compared: it lacks the message, the copy has no record of it, or there was no need. */
  | "incomparable"
  /** It has refused a check, or has a message that may be newer than the copied ones. */
  | "unverified";

export interface Lookup {
  /** When the origin stored the message; `undefined` if it lacks the message, or does not show it. */
  readonly time: Nanos | undefined;
  readonly isMissing: boolean;
  /** Set if the origin has shown its content too. */
  readonly message?: HeldMessage | undefined;
}

export interface Evidence {
  readonly history: OriginHistory;
  readonly last: Sequence;
  /** The message at the position. */
  readonly held: Lookup;
}

/** Whether the consumer may skip, or deliver, messages up to the position. */
export function overlaps({ start, isDurable, sequence }: OriginConsumer, position: Sequence): boolean {
  return start > position || (isDurable && sequence < position);
}

/** For an origin that holds messages up to the position. */
export function verdictOfInfo({ history, last, held }: Evidence, progress: CopyProgress): Verdict {
  const { position, created, atPosition } = progress;
  // A restore under a clock that is behind looks like a new stream, except for this message.
  if (isSameMessage(held.time, atPosition)) return "verified";
  if (isOtherStream(history, created)) return "new stream";
  if (last < position) return "shorter";
  if (isOtherMessage(held.time, atPosition)) return "reused";
  return held.isMissing || held.time !== undefined ? "incomparable" : "unverified";
}

/**
 * For an origin that withholds its info. A restored stream or a rebuilt mirror can have a new identity and the same
 * messages, so a message that was compared, or that the session will compare, takes precedence.
 */
export function verdictOfIdentity(
  surveyed: Verdict,
  { identity: found, isDurable, start, pending }: Pick<OriginConsumer, "identity" | "isDurable" | "start" | "pending">,
  { identity: known, position }: Pick<CopyProgress, "identity" | "position">,
): Verdict {
  const isCompared = surveyed === "verified" || (isDurable && start <= position && pending > 0);
  return !isCompared && found > 0 && known > 0 && found !== known ? "new stream" : surveyed;
}

export type Continuation =
  /** `isVerified`: the origin's messages up to the position are copies. `warns`: the copy may have skipped some. */
  | { readonly kind: "read"; readonly isVerified: boolean; readonly warns: boolean }
  | { readonly kind: "new stream" }
  /** Any message that the consumer delivers may be a new one. */
  | { readonly kind: "restored" }
  | { readonly kind: "stop"; readonly error: ApiError };

export interface Situation {
  readonly origin: StreamSource;
  readonly consumer: OriginConsumer;
  readonly progress: CopyProgress;
  /** The origin stream's configuration; empty if it was not read. */
  readonly config: Reply;
  /** The origin is known to have interest retention. */
  readonly isInterest: boolean;
}

export function continuationOf(verdict: Verdict, situation: Situation): Continuation {
  const { origin, consumer, progress: { position } } = situation;
  if (verdict === "new stream") return { kind: "new stream" };
  const skips = consumer.start > position;
  if (verdict === "reused") {
    return skips
      ? replaced(`the origin's message ${position} is not the one that is stored here`)
      : { kind: "restored" };
  }
  if (verdict === "shorter") {
    // A mirror as the origin gets the same messages again.
    const isRestored = !skips && origin.consumer === undefined && consumer.history?.created !== 0n;
    return isRestored
      ? { kind: "restored" }
      : replaced(`the origin ends before message ${position}, which is stored here`);
  }
  if (acksOtherSubjects(situation)) {
    const problem = "nats-server 2.14 would delete the subjects of the work queue that the filter leaves out";
    const other = situation.config.retention === undefined ? "allow STREAM.INFO" : "remove the filter";
    return { kind: "stop", error: failure(`${problem}: upgrade that server to 2.15, or ${other}`) };
  }
  if (beginsTooEarly(situation)) {
    const problem = `its consumer ${consumer.name} begins before opt_start_seq, and would empty a work queue`;
    return { kind: "stop", error: failure(`${problem}: allow STREAM.INFO of the origin, then delete that consumer`) };
  }
  const isVerified = verdict === "verified";
  return { kind: "read", isVerified, warns: skips && !isVerified };
}

/** On a work queue of nats-server 2.14, an ack deletes all earlier messages, whatever the consumer's filter. */
export function acksOtherSubjects({ consumer, config, isInterest }: Situation): boolean {
  const { natsVersion, isDurable, filters } = consumer;
  if (!natsVersion.startsWith("2.14.") || !isDurable || filters.length === 0 || isInterest) return false;
  if (config.retention === undefined) return !filters.includes(">");
  const hasAnySubject = [config.sources, config.mirror, config.subject_transform].some((each) => each !== undefined);
  const subjects = hasAnySubject ? [">"] : textsIn(config.subjects);
  return !subjects.every((subject) => filters.some((filter) => covers(filter, subject)));
}

/**
 * Returns how many messages after the position count as acknowledged. nats-server treats the removal of a delivered message
 * as a cumulative ack, and deletes the earlier ones too.
 */
export function droppedCount({ isDurable, sequence, number, natsVersion }: OriginConsumer, position: Sequence): number {
  const isAffected = isDurable && number === 0 && position > 0 && natsVersion !== "";
  return isAffected ? Math.max(0, sequence - position) : 0;
}

/** A consumer that an origin of unknown retention has lost is created at its beginning. */
export function beginsTooEarly({ origin, consumer, progress, isInterest }: Situation): boolean {
  const start = progress.wasRestarted || isInterest ? 0 : origin.opt_start_seq ?? 0;
  return consumer.isDurable && consumer.start <= 1 && consumer.sequence + 1 < start && start <= progress.position;
}

function replaced(problem: string): Continuation {
  return { kind: "stop", error: failure(`${problem}: the origin stream was recreated or restored`) };
}

/**
 * Returns the start of the consumer if it is a durable one, which an existing one ignores; `undefined` to start after the
 * position. `retention` is absent if the origin withholds its info.
 *
 * A durable consumer that starts after the position would skip the messages of a replaced or restored origin. nats-server
 * also deletes what such a consumer skips, and purges an interest stream that ends before its start. Only a work queue
 * must keep the messages before the configured start.
 */
export function durableStart(
  origin: StreamSource,
  { time, wasRestarted }: CopyProgress,
  retention: unknown,
): Pick<ConsumerRequest, "origin" | "position" | "wasRestarted"> | undefined {
  if (retention === "limits") return undefined;
  // Releases before 1.5.0 recorded no time. Some left the copied messages in the queue, where they stay.
  if (retention === "workqueue") return time === 0 ? undefined : { origin, position: 0, wasRestarted };
  const { opt_start_time: _time, ...untimed } = origin;
  return { origin: retention === "interest" ? untimed : origin, position: 0, wasRestarted: true };
}
