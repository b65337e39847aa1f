/** A stream's configuration, in the terms of the JetStream API. Durations are nanoseconds, and -1 means "no limit". */
import { isChannelName, overlap } from "../../subjects/subjects.ts";
import { SECOND } from "../names.ts";
import type { PublishOptions } from "./publish_options.ts";
import type { Origins } from "./sources.ts";
import type { StreamAdditions } from "./stream_additions.ts";

export type Retention = "limits" | "interest" | "workqueue";

export interface StreamConfig extends StreamAdditions, Origins, PublishOptions {
  readonly name: string;
  readonly description?: string;
  /** At least one, unless the stream has a mirror or sources. */
  readonly subjects: readonly string[];
  readonly retention: Retention;
  readonly max_consumers: number;
  readonly max_msgs: number;
  readonly max_bytes: number;
  readonly max_age: number;
  readonly max_msgs_per_subject: number;
  readonly max_msg_size: number;
  /** At a limit, the stream removes its oldest messages or refuses the new one. */
  readonly discard: "old" | "new";
  readonly discard_new_per_subject?: boolean;
  /** As requested. All streams use the server's one store. */
  readonly storage: "file" | "memory";
  readonly num_replicas: number;
  /** Publishers get no ack. */
  readonly no_ack?: boolean;
  readonly duplicate_window: number;
  readonly allow_direct: boolean;
  readonly mirror_direct: boolean;
  readonly sealed: boolean;
  readonly deny_delete: boolean;
  readonly deny_purge: boolean;
  /** Publishers may replace all messages, or those of a subject, by a new one. */
  readonly allow_rollup_hdrs: boolean;
  /** Messages may be schedules, which make the stream publish other messages later. */
  readonly allow_msg_schedules?: true;
}

/**
 * Whether the stream is also a channel to STAN clients. Any other stream is an indexed stream, which stores a subject with
 * each message. Stored streams depend on this result, so it must never change for a configuration that was once accepted.
 */
export function isChannel(config: StreamConfig): boolean {
  const { subjects, retention, discard, allow_rollup_hdrs: rollup, subject_transform, republish } = config;
  if (config.mirror !== undefined || config.sources !== undefined || config.allow_msg_counter === true) return false;
  if (rollup || config.allow_msg_ttl === true || subject_transform !== undefined || republish !== undefined) {
    return false;
  }
  const [subject = ""] = subjects;
  const isChannelSubject = subjects.length === 1 && isChannelName(subject) &&
    !subject.startsWith(STREAM_CHANNEL_PREFIX);
  return isChannelSubject && retention === "limits" && discard === "old";
}

/** Two minutes, or `max_age` if that is shorter. */
export function defaultDuplicateWindow(maxAge: number): number {
  return Math.min(maxAge || Infinity, 120 * SECOND);
}

/**
 * Whether a sourced message is dropped if its id is in the duplicate window. A stream with subjects of its own gets a
 * window unasked, unlike on nats-server, and that one must drop nothing. A counter needs the last total of each source.
 */
export function deduplicatesSources(config: StreamConfig): boolean {
  const { sources, subjects, duplicate_window: window } = config;
  if (sources === undefined || window === 0 || config.allow_msg_counter === true) return false;
  return subjects.length === 0 || window !== defaultDuplicateWindow(config.max_age);
}

/** The name under which the stream's messages are stored. */
export function channelOf(config: StreamConfig): string {
  return isChannel(config) ? config.subjects[0]! : `${STREAM_CHANNEL_PREFIX}${config.name}`;
}

/** The prefix of the names under which indexed streams are stored. */
export const STREAM_CHANNEL_PREFIX = "$JS.";

/** Whether the stream captures some subject that matches `pattern`. */
export function takesIn({ subjects }: Pick<StreamConfig, "subjects">, pattern: string): boolean {
  return subjects.some((subject) => overlap(subject, pattern));
}

/** The message limit of the stream's channel, or 0. With one subject, both limits count the same messages. */
export function messageLimit({ max_msgs, max_msgs_per_subject }: StreamConfig): number {
  const limits = [max_msgs, max_msgs_per_subject].filter((limit) => limit > 0);
  return limits.length === 0 ? 0 : Math.min(...limits);
}
